//! A voter comes back with a disk that has forgotten what it promised.

use std::path::Path;

use ringrift_consensus::{MembershipError, Part, ProposeError, Timing};

use crate::consensus::harness::*;

/// These tests need no election. Their leader often has only one follower, so with the usual times a loaded machine causes one.
const CALM: Timing = Timing { heartbeat_ms: 100, election_min_ms: 5_000, election_max_ms: 7_000 };

/// Copies the files that a backup of the machine would contain.
fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in std::fs::read_dir(from).unwrap() {
        let file = file.unwrap();
        let target = to.join(file.file_name());
        if file.file_type().unwrap().is_dir() {
            copy(&file.path(), &target);
        } else {
            std::fs::copy(file.path(), target).unwrap();
        }
    }
}

async fn write(agents: &[Agent], name: &str, count: usize) {
    for number in 0..count {
        propose_until_accepted(agents, &format!("{name} {number}")).await;
    }
}

fn voters(agent: &Agent) -> Vec<String> {
    let voters = agent.consensus.status().voters;
    let mut names: Vec<_> = voters.iter().map(|it| it.node_id.to_string()).collect();
    names.sort();
    names
}

/// Stops a voter, lets `spoil` do something to its raft folder, and starts it again.
async fn spoiled(voter: Agent, spoil: impl FnOnce(&Path)) -> Agent {
    let Agent { name, directory, consensus } = voter;
    let listen = consensus.raft_listen_address();
    consensus.halt().await;
    spoil(&directory.path().join("raft"));
    let consensus = open_with(&name, directory.path(), listen, CALM).await;
    Agent { name, directory, consensus }
}

/// Writes an entry while `b` is down, so that the leader needs the confirmation of `c`.
///
/// It is not enough that `c` has an entry. It applies entries that `a` and `b` have committed before it confirms them, and
/// an entry that it never confirmed is no lost promise.
async fn have_c_confirm_all(agents: &mut Vec<Agent>) {
    // Followers do not remember the entries of a leader, and a loaded machine may have elected `c`.
    move_leadership(agents, "a").await;
    let Agent { name, directory, consensus } = agents.remove(1);
    let listen = consensus.raft_listen_address();
    consensus.halt().await;
    let (_, last) = propose_until_accepted(agents, "without b").await;
    let consensus = open_with(&name, directory.path(), listen, CALM).await;
    agents.insert(1, Agent { name, directory, consensus });
    eventually("all have it", || agents.iter().all(|agent| has(agent, last))).await;
}

/// The voter after it has given up its old raft id. The other members say at its start what it has lost. If they do
/// not reply within a second, the first call of one of them says it: consensus stops, as for a supervisor that
/// restarts the agent.
async fn without_its_old_id(voter: Agent) -> Agent {
    if voter.consensus.is_returning() {
        return voter;
    }
    eventually("the loss is found", || voter.consensus.status().stopped.is_some()).await;
    spoiled(voter, |_raft| {}).await
}

/// Takes a voter in that has joined again, and holds it to everything that a voter does.
async fn is_a_full_voter_again(mut agents: Vec<Agent>, returned: Agent) {
    let returned = without_its_old_id(returned).await;
    assert!(returned.consensus.is_returning(), "it takes no part under its old raft id");
    let joined = async {
        loop {
            let leader = leader_of(&agents).await;
            match leader.consensus.add_member(returned.member()).await {
                Ok(part) => return part,
                // Its last word is not a second old.
                Err(MembershipError::Doubled { .. }) => tokio::time::sleep(POLL).await,
                // On a loaded machine the leader may fail to confirm that it leads. A real agent asks again too.
                Err(MembershipError::Propose(
                    ProposeError::NotLeader { .. } | ProposeError::Timeout,
                )) => {}
                Err(error) => panic!("{error}"),
            }
        }
    };
    assert_eq!(tokio::time::timeout(TIMEOUT, joined).await.unwrap(), Part::Voter);
    eventually("one raft id has taken the place of the other", || {
        voters(&returned) == ["a", "b", "c"] && !returned.consensus.is_returning()
    })
    .await;
    let (_, last) = propose_until_accepted(&agents, "with the returned one").await;
    eventually("it lacks nothing", || has(&returned, last)).await;

    // One of the others dies: the returned one is needed from now on.
    let gone = agents.remove(1);
    gone.consensus.halt().await;
    agents.push(returned);
    let (_, id) = propose_until_accepted(&agents, "without one of the others").await;
    eventually("both have it", || agents.iter().all(|agent| has(agent, id))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_with_an_older_copy_of_its_disk_joins_again_by_itself() {
    let mut agents = cluster_with(&["a", "b", "c"], CALM).await;
    write(&agents, "before", 20).await;
    let copied = tempfile::tempdir().unwrap();
    let voter = agents.pop().unwrap();
    let voter = spoiled(voter, |raft| copy(raft, copied.path())).await;
    assert!(!voter.consensus.is_returning(), "nothing was lost");
    agents.push(voter);
    write(&agents, "after", 50).await;
    have_c_confirm_all(&mut agents).await;

    let voter = agents.pop().unwrap();
    let returned = spoiled(voter, |raft| {
        std::fs::remove_dir_all(raft).unwrap();
        copy(copied.path(), raft);
    });
    let returned = returned.await;
    is_a_full_voter_again(agents, returned).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_voters_cannot_be_replaced_and_is_sent_again_what_it_lacks() {
    let mut agents = cluster_with(&["a", "b"], CALM).await;
    write(&agents, "before", 20).await;
    let copied = tempfile::tempdir().unwrap();
    let voter = agents.pop().unwrap();
    let voter = spoiled(voter, |raft| copy(raft, copied.path())).await;
    agents.push(voter);
    write(&agents, "after", 50).await;
    let voter = agents.pop().unwrap();
    let returned = spoiled(voter, |raft| {
        std::fs::remove_dir_all(raft).unwrap();
        copy(copied.path(), raft);
    });
    let returned = returned.await;
    assert!(!returned.consensus.is_returning());
    agents.push(returned);
    let (_, last) = propose_until_accepted(&agents, "last").await;
    eventually("both have all of it", || agents.iter().all(|agent| has(agent, last))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_whose_log_was_cut_in_half_joins_again_by_itself() {
    let mut agents = cluster_with(&["a", "b", "c"], CALM).await;
    write(&agents, "k", 50).await;
    have_c_confirm_all(&mut agents).await;
    let voter = agents.pop().unwrap();
    let returned = spoiled(voter, |raft| {
        let files = std::fs::read_dir(raft.join("log")).unwrap();
        let segments = files.map(|file| file.unwrap().path());
        let segment = segments.filter(|it| it.extension().is_some_and(|it| it == "segment")).max();
        let file = std::fs::File::options().write(true).open(segment.unwrap()).unwrap();
        file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    });
    let returned = returned.await;
    is_a_full_voter_again(agents, returned).await;
}
