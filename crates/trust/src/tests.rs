use std::io;
use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::identity::{digest_of_key, new_key, public_key};
use super::tls::{Callers, agent_name, is_other_secret};
use super::*;

fn secrets(text: &str) -> Secrets {
    Secrets::parse(text).unwrap()
}

fn agent(text: &str) -> Trust {
    Trust::new(secrets(text), &["gpu-7".to_owned(), "10.0.0.7".to_owned()]).unwrap()
}

/// Lets both sides send one byte after the handshake. Returns the results of reading it.
async fn talk(called: &Trust, caller: &Trust, callers: Callers) -> [io::Result<u8>; 2] {
    let (near, far) = duplex(64 * 1024);
    let acceptor = TlsAcceptor::from(called.server(callers).unwrap());
    let connector = TlsConnector::from(caller.client().unwrap());
    let accept = async {
        let mut stream: server::TlsStream<DuplexStream> = acceptor.accept(near).await?;
        stream.write_u8(1).await?;
        stream.flush().await?;
        stream.read_u8().await
    };
    let connect = async {
        let mut stream: client::TlsStream<DuplexStream> =
            connector.connect(agent_name(), far).await?;
        stream.write_u8(2).await?;
        stream.flush().await?;
        stream.read_u8().await
    };
    let (accepted, connected) = tokio::join!(accept, connect);
    [accepted, connected]
}

async fn know_each_other(one: &Trust, other: &Trust) -> bool {
    let outcomes = talk(one, other, Callers::Agents).await;
    for outcome in &outcomes {
        assert!(outcome.as_ref().err().is_none_or(is_other_secret), "{outcomes:?}");
    }
    outcomes.iter().all(io::Result::is_ok)
}

#[tokio::test]
async fn agents_with_one_secret_talk_and_others_are_told_why_not() {
    let one = agent("blue");
    let other = agent("green");
    assert!(know_each_other(&one, &agent("blue")).await);
    let outcomes = talk(&one, &other, Callers::Agents).await;
    for outcome in outcomes {
        assert!(is_other_secret(&outcome.unwrap_err()));
    }
}

#[tokio::test]
async fn a_secret_is_changed_agent_by_agent() {
    let first = agent("old");
    let second = agent("old");
    // Both take the new one, then both use it, then both forget the old one.
    for step in ["old\nnew", "new\nold", "new"] {
        for changed in [&first, &second] {
            assert!(changed.replace(secrets(step)).unwrap());
            assert!(!changed.replace(secrets(step)).unwrap(), "nothing new");
            assert!(know_each_other(&first, &second).await, "{step:?}");
            assert!(know_each_other(&second, &first).await, "{step:?}");
        }
    }
    assert!(!know_each_other(&first, &agent("old")).await);
}

#[tokio::test]
async fn people_need_no_certificate_where_they_may_call() {
    let person = Trust::new(secrets("blue"), &[]).unwrap();
    assert!(talk(&agent("blue"), &person, Callers::Anybody).await.iter().all(io::Result::is_ok));
    assert!(!know_each_other(&agent("blue"), &person).await);
}

#[test]
fn keys_follow_from_the_secrets_alone() {
    let both = agent("new\nold").gossip_keys();
    assert_eq!(both, [agent("new").gossip_keys(), agent("old").gossip_keys()].concat());
    assert_ne!(both[0], both[1]);
    assert_eq!(agent("new\nold").authorities_pem().matches("BEGIN CERTIFICATE").count(), 2);
}

/// Start-up commands at providers contain it, so it must not change with a release.
#[test]
fn the_key_that_curl_pins_follows_from_the_secret_alone() {
    let pinned = "sha256//hfqM1PIHJ3GFou2tY3mkxpjDCxWQYv/mZQ83ADdqx/Y=";
    assert_eq!(agent("blue").key_for_curl().as_deref(), Some(pinned));
    assert_eq!(agent("blue\ngreen").key_for_curl().as_deref(), Some(pinned));
    assert_ne!(agent("green").key_for_curl().as_deref(), Some(pinned));
}

#[test]
fn a_signature_holds_while_its_secret_is_in_force() {
    let signature = agent("old").sign("login");
    assert_eq!(signature.len(), 64);
    assert!(agent("new\nold").has_signed("login", &signature));
    assert!(!agent("new").has_signed("login", &signature));
    assert!(!agent("old").has_signed("logins", &signature));
    assert!(
        !agent("old").has_signed("login", "")
            && !agent("old").has_signed("login", &signature[..63])
    );
}

#[test]
fn a_token_file_holds_one_secret_or_two() {
    let two = secrets("  new-secret \n\nold\n");
    assert_eq!(two.token(), "new-secret");
    assert!(two.accept(b"new-secret") && two.accept(b"old"));
    assert!(!two.accept(b"") && !two.accept(b"new") && !two.accept(b"new-secret2"));
    assert_eq!(Secrets::parse(" \n"), Err(SecretError::Count(0)));
    assert_eq!(Secrets::parse("a\nb\nc"), Err(SecretError::Count(3)));
    assert_eq!(Secrets::parse("a\nb c"), Err(SecretError::Line { line: 2 }));
    let drawn = Secrets::of_chance(&[0xab; 32]);
    assert_eq!(drawn.token(), "ab".repeat(32));
    assert_eq!(Secrets::parse(drawn.token()).as_ref(), Ok(&drawn));
}

#[test]
fn the_default_directory_is_an_absolute_one() {
    let path = |state: Option<&str>, home: Option<&str>| {
        let found = secret::default_directory(state.map(Into::into), home.map(Into::into));
        found.map(|path| path.display().to_string())
    };
    assert_eq!(path(Some("/s"), Some("/h")).as_deref(), Some("/s/ringrift"));
    assert_eq!(path(Some(""), Some("/h")).as_deref(), Some("/h/.local/state/ringrift"));
    assert_eq!(path(None, Some("h")), None);
}

/// A handshake may fail in the library that reads the certificate, before ours looks at it.
#[test]
fn clones_see_a_change() {
    let trust = agent("old");
    let clone = trust.clone();
    assert!(trust.replace(secrets("new")).unwrap());
    assert!(Arc::ptr_eq(&trust.now(), &clone.now()));
}

/// A node whose certificate ends at this Unix time, and the digest of its key.
fn node(of: &Trust, until: u64) -> (Trust, [u8; 32]) {
    let key = new_key().unwrap();
    let public = public_key(&key).unwrap();
    let (certificate, pin) = of.certify_node(&public, Duration::from_secs(until)).unwrap();
    let credentials =
        Credentials { key, certificate, authorities: vec![pin], gossip_keys: Vec::new() };
    (Trust::of_node(credentials, &[1; 32]).unwrap(), digest_of_key(&public))
}

async fn gets_in(called: &Trust, caller: &Trust) -> bool {
    talk(called, caller, Callers::Anybody).await.iter().all(io::Result::is_ok)
}

const YEAR_2100: u64 = 4_102_444_800;

#[tokio::test]
async fn a_node_calls_agents_but_not_their_log_and_stands_in_for_none() {
    let holder = agent("blue");
    let (node, key) = node(&holder, YEAR_2100);
    assert_eq!(node.own_node_key(), Some(key));
    assert!(gets_in(&holder, &node).await && gets_in(&node, &node).await);
    assert!(talk(&holder, &node, Callers::Agents).await[0].is_err(), "the Raft port refuses it");
    assert!(!gets_in(&node, &holder).await, "a request for the leader does not go there");
    assert!(!gets_in(&agent("green"), &node).await);
}

#[tokio::test]
async fn an_identity_ends_with_its_certificate_or_its_revocation() {
    let holder = agent("blue");
    assert!(!gets_in(&holder, &node(&holder, 1_700_000_000).0).await);
    let (revoked, key) = node(&holder, YEAR_2100);
    let (other, _) = node(&holder, YEAR_2100);
    holder.set_standing(Standing { revoked: [key].into(), ..Standing::default() }).unwrap();
    assert!(!gets_in(&holder, &revoked).await && gets_in(&holder, &other).await);
}

#[tokio::test]
async fn a_token_knows_the_agents_of_its_cluster_and_is_no_secret() {
    let token = agent("blue").pins()[0].token(&[7; 24]);
    let person = Trust::new(secrets(&token), &[]).unwrap();
    assert!(gets_in(&agent("blue"), &person).await && !gets_in(&agent("green"), &person).await);
    assert!(person.gossip_keys().is_empty());
    assert!(Trust::new(secrets(&token), &["gpu-7".to_owned()]).is_err());
}

#[test]
fn each_generation_has_another_gossip_key() {
    let trust = agent("blue");
    let first = agent("blue").gossip_keys()[0];
    trust.set_standing(Standing { generations: vec![1, 0, 2], ..Standing::default() }).unwrap();
    let keys = trust.gossip_keys();
    assert_eq!((keys[1], BTreeSet::from_iter(&keys).len()), (first, 3));
}

#[test]
fn fuzzed_tokens_and_certificates_are_read_or_refused() {
    let holder = agent("blue");
    ringrift_support::fuzz::check(&[holder.pins()[0].token(&[7; 24])], 50_000, |bytes| {
        let text = String::from_utf8_lossy(bytes);
        Pin::of_token(&text).is_some() & Secrets::parse(&text).is_ok()
    });
    let key = public_key(&new_key().unwrap()).unwrap();
    let (certificate, _) = holder.certify_node(&key, Duration::from_secs(YEAR_2100)).unwrap();
    ringrift_support::fuzz::check(&[certificate], 50_000, |bytes| {
        identity::key_of_node(&bytes.into()).is_some()
    });
}
