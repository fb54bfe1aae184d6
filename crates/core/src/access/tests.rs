use super::*;

fn at(seconds: u64) -> Moment {
    Moment(seconds * 1_000)
}

fn token(name: &str, role: Role, digest: u8) -> AccessChange {
    let principal = Principal { name: name.parse().unwrap(), role, queue: None };
    AccessChange::CreateToken { principal, digest: [digest; 32], life: Some(Span::seconds(900)) }
}

fn admit(token: &str, key: u8) -> AccessChange {
    AccessChange::Admit {
        token: token.parse().unwrap(),
        node: "n".parse().unwrap(),
        key: [key; 32],
    }
}

fn with_node() -> Access {
    let mut access = Access::default();
    assert_eq!(access.apply(&token("invite", Role::Join, 1), at(0)), Ok(true));
    assert_eq!(access.apply(&admit("invite", 7), at(0)), Ok(true));
    access
}

#[test]
fn a_token_ends_with_its_life_or_when_it_is_withdrawn() {
    let mut access = Access::default();
    assert_eq!(access.apply(&token("anna", Role::Read, 1), at(0)), Ok(true));
    assert_eq!(access.apply(&token("anna", Role::Read, 1), at(1)), Ok(false), "a repeat");
    assert!(access.apply(&token("anna", Role::Operate, 2), at(1)).is_err());
    assert!(access.apply(&token(SECRET_HOLDER, Role::Read, 3), at(1)).is_err());
    assert!(access.principal(&[1; 32], at(899)).is_some());
    assert!(
        access.principal(&[1; 32], at(900)).is_none()
            && access.principal(&[2; 32], at(1)).is_none()
    );
    access.apply(&AccessChange::RevokeToken("anna".parse().unwrap()), at(2)).unwrap();
    assert!(access.principal(&[1; 32], at(2)).is_none());
}

#[test]
fn a_join_token_admits_one_key() {
    let mut access = with_node();
    assert_eq!(access.apply(&admit("invite", 7), at(1)), Ok(false), "a repeat");
    assert!(access.apply(&admit("invite", 8), at(1)).is_err());
    access.apply(&token("anna", Role::Operate, 2), at(1)).unwrap();
    assert!(access.apply(&admit("anna", 8), at(1)).is_err());
}

#[test]
fn a_reusable_join_token_admits_nodes_until_it_is_revoked() {
    let join = |node: &str, key| AccessChange::Admit {
        token: "fleet".parse().unwrap(),
        node: node.parse().unwrap(),
        key: [key; 32],
    };
    let mut access = Access::default();
    let create = token("fleet", Role::JoinMany, 1);
    access.apply(&create, at(0)).unwrap();
    assert_eq!(crate::command::Command::ChangeAccess(create).format(), 10);
    assert_eq!(access.apply(&join("a", 7), at(1)), Ok(true));
    assert_eq!(access.apply(&join("b", 8), at(1)), Ok(true));
    assert_eq!(access.apply(&join("a", 7), at(1)), Ok(false), "a repeat");
    assert_eq!(access.apply(&join("a", 9), at(1)).unwrap_err().0, "node_id");
    assert_eq!(access.apply(&join("c", 7), at(1)).unwrap_err().0, "key");
    access.apply(&AccessChange::Revoke("a".parse().unwrap()), at(2)).unwrap();
    assert_eq!(access.apply(&join("a", 7), at(2)).unwrap_err().0, "key");
    access.apply(&AccessChange::RevokeToken("fleet".parse().unwrap()), at(3)).unwrap();
    assert_eq!(access.apply(&join("c", 9), at(3)).unwrap_err().0, "token");
    assert!(access.apply(&AccessChange::Renew([8; 32]), at(4)).is_ok(), "admitted nodes stay");
}

#[test]
fn an_identity_lasts_for_a_day_after_its_last_renewal() {
    let mut access = with_node();
    let renew = AccessChange::Renew([7; 32]);
    assert!(access.apply(&renew, at(86_399)).is_ok());
    assert!(access.apply(&renew, at(2 * 86_399)).is_ok());
    assert!(access.apply(&renew, at(2 * 86_399 + 86_400)).is_err());
    assert!(access.identities().is_empty());
}

#[test]
fn a_revoked_key_never_returns_and_the_gossip_key_changes() {
    let mut access = with_node();
    access.apply(&token("another", Role::Join, 2), at(1)).unwrap();
    assert_eq!(access.apply(&AccessChange::Revoke("n".parse().unwrap()), at(1)), Ok(true));
    for change in [AccessChange::Renew([7; 32]), admit("invite", 7), admit("another", 7)] {
        assert!(access.apply(&change, at(2)).is_err(), "{change:?}");
    }
    assert_eq!(access.generations(at(121)).accepted, 1..=1);
}

/// The longest that an agent takes to ask again is half a step.
#[test]
fn agents_that_are_half_a_step_apart_open_each_others_gossip_however_often_the_key_rotates() {
    for every in [1, 29, 59, 61, 125] {
        let mut access = Access::default();
        let mut seen = Vec::new();
        for second in 0..600 {
            if second % every == 0 && second < 400 {
                access.apply(&AccessChange::RotateGossipKey, at(second)).unwrap();
            }
            assert!(access.rotations.len() <= 4);
            seen.push(access.generations(at(second)));
        }
        for (old, new) in seen.iter().zip(&seen[30..]) {
            assert!(
                old.accepted.contains(&new.sealing) && new.accepted.contains(&old.sealing),
                "{every}"
            );
        }
        assert!(
            seen[599].accepted.start()
                > seen[398 - 399 % usize::try_from(every).unwrap()].accepted.end()
        );
    }
}
