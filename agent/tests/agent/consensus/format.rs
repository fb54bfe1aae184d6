//! A cluster goes over to a new format when all of its members know it.

use ringrift_consensus::{MembershipError, NextFormat};
use ringrift_core::command::FORMAT;
use ringrift_core::machine::Machine;

use super::harness::{Agent, POLL, TIMEOUT, anywhere, cluster, eventually, leader_of, try_open};

const NEXT: u16 = FORMAT + 1;

#[tokio::test(flavor = "multi_thread")]
async fn the_format_rises_with_the_last_upgrade_and_the_old_version_stays_out_from_then_on() {
    let mut agents = cluster(&["a", "b", "c"]).await;
    for _ in 0..2 {
        let upgraded = agents.remove(0).upgraded(NEXT).await;
        agents.push(upgraded);
    }
    let leader = leader_of(&agents).await;
    let old = match leader.name.as_str() {
        "c" => NextFormat::None,
        _ => NextFormat::Old("c".parse().unwrap()),
    };
    assert_eq!(leader.consensus.next_format().await, old);
    assert_eq!(leader.consensus.raise_format().await, Ok(old));
    assert!(agents.iter().all(|agent| agent.consensus.read(Machine::format) == FORMAT));

    let upgraded = agents.remove(0).upgraded(NEXT).await;
    agents.push(upgraded);
    let raised = async {
        // A member may not have its port yet.
        let raised = Ok(NextFormat::Known(NEXT));
        while leader_of(&agents).await.consensus.raise_format().await != raised {
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::time::timeout(TIMEOUT, raised).await.expect("raised in time");
    let knows = |agent: &Agent| agent.consensus.read(Machine::format) == NEXT;
    eventually("all members use the new format", || agents.iter().all(knows)).await;

    let old = Agent::fresh("d").await;
    let refused = leader_of(&agents).await.consensus.add_member(old.member()).await.unwrap_err();
    assert!(matches!(refused, MembershipError::Outdated { .. }), "{refused:?}");

    // A snapshot names its format.
    let Agent { name, directory, consensus } = agents.remove(0);
    consensus.compact().await.unwrap();
    consensus.halt().await;
    let anywhere = anywhere();
    let refused = try_open(&name, directory.path(), anywhere, FORMAT).await.err().unwrap();
    assert!(refused.to_string().contains("written by another version"), "{refused}");
}
