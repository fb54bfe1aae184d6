//! Nodes that are gone: what they hold need not wait for its leases, and what they have is no room.
//!
//! SWIM says that a node has failed; that is a hint and moves nothing by itself. The leader looks for
//! itself, by a connection to the node's HTTP port. Only when that is refused or meets silence too,
//! the node's claims are to end. Should it live after all, its results are refused by their tokens.
//!
//! A refused connection means that the machine lives and its agent does not. If agents are started again, the next one
//! goes on with the node's programs, so the leader waits for that node's `--restarts-within`.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use futures::StreamExt as _;
use ringrift_consensus::duty::leads;
use ringrift_consensus::{Committed, Consensus};
use ringrift_core::command::{Command, Reply};
use ringrift_core::id::NodeId;
use ringrift_core::limits::{EVICTION_GRACE, RESTARTS_WITHIN_MAX};
use ringrift_core::queue::resources::Capacity;
use ringrift_net::gossip::{Gossip, Link, Member, State};
use tokio::net::TcpStream;
use tokio::sync::watch;

/// Nodes that are looked at at once. A rack that lost its power is dozens.
const CHECKS_AT_ONCE_MAX: usize = 16;
/// A node that lives answers within a round trip; a machine that vanished answers nothing.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause before a node that could not be judged is looked at again.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The result of connecting to a node's HTTP port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    /// Somebody answers there.
    Answered,
    /// The machine replies, but no process listens there.
    Refused,
    /// There was no reply.
    Gone,
    /// This machine could not even try.
    Unknown,
}

/// A node that SWIM gave up, to be looked at.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Suspect {
    node_id: NodeId,
    generation: u64,
    /// `None` for a node behind NAT, where the leader cannot look.
    http_address: Option<String>,
}

/// Which nodes were dealt with, each in one life: a node that starts again has a later generation.
#[derive(Debug, Default)]
struct Departures {
    settled: BTreeMap<NodeId, u64>,
    /// Looks that were refused, by node and life.
    refused: BTreeMap<(NodeId, u64), u32>,
}

impl Departures {
    /// The nodes to look at: failed, not dealt with in this life, and of some weight: they hold
    /// something, or count as room. Forgets
    /// nodes that gossip has forgotten.
    fn suspects(&mut self, members: &[Member], holds: impl Fn(&Member) -> bool) -> Vec<Suspect> {
        // A member that sends heartbeats comes back under the same generation.
        let failed = members.iter().filter(|member| member.state == State::Failed);
        let lives = BTreeMap::from_iter(failed.clone().map(|it| (&it.node_id, it.generation)));
        self.settled.retain(|node_id, _| lives.contains_key(node_id));
        self.refused.retain(|(node_id, generation), _| lives.get(node_id) == Some(generation));
        let fresh = |member: &&Member| {
            self.settled.get(&member.node_id).is_none_or(|settled| *settled < member.generation)
        };
        failed
            .filter(fresh)
            .filter(|member| holds(member))
            .map(|member| Suspect {
                node_id: member.node_id.clone(),
                generation: member.generation,
                http_address: (member.link != Link::Relay).then(|| member.http_address.clone()),
            })
            .collect()
    }

    /// Whether the node may still get its next agent. Looks are [`CHECK_INTERVAL`] apart.
    fn may_return(&mut self, suspect: &Suspect, check: Check, restarts_within: Duration) -> bool {
        if check != Check::Refused {
            return false;
        }
        let looks = self.refused.entry((suspect.node_id.clone(), suspect.generation)).or_default();
        *looks = looks.saturating_add(1);
        CHECK_INTERVAL.saturating_mul(*looks) <= restarts_within
    }

    /// Whether what the suspect holds is to end: nobody answered, and nobody heard of it meanwhile.
    fn is_gone(suspect: &Suspect, check: Check, members: &[Member]) -> bool {
        let still_failed = members.iter().any(|member| {
            member.node_id == suspect.node_id
                && member.generation == suspect.generation
                && member.state == State::Failed
        });
        matches!(check, Check::Refused | Check::Gone) && still_failed
    }

    /// The claims of the suspect's life were ended.
    fn settle(&mut self, suspect: Suspect) {
        self.settled.insert(suspect.node_id, suspect.generation);
    }
}

/// Ends the claims of nodes that are gone, while this agent leads. Returns when consensus or gossip
/// has stopped.
pub(super) async fn expire_claims(consensus: &Consensus, gossip: &Gossip) {
    let mut changes = gossip.changes();
    while leads(consensus).await {
        let mut departures = Departures::default();
        let leadership = consensus.leadership();
        while leadership.borrow().is_leader {
            changes.borrow_and_update();
            let open = look(consensus, gossip, &mut departures).await;
            if !wait(&mut changes, open).await {
                return;
            }
        }
    }
}

/// Looks once at everybody who is suspected. Answers whether some of them are still open.
async fn look(consensus: &Consensus, gossip: &Gossip, departures: &mut Departures) -> bool {
    let members = gossip.members();
    let suspects = consensus.read(|machine| {
        departures.suspects(&members, |Member { node_id, link, .. }| {
            is_worth_a_look(
                *link,
                machine.held_by(node_id).next().is_some(),
                machine.is_counted_on(node_id),
            )
        })
    });
    let mut checks = futures::stream::iter(suspects)
        .map(|suspect| async {
            let check = match &suspect.http_address {
                Some(address) => check(address).await,
                // It may have left to start again.
                None => Check::Refused,
            };
            (suspect, check)
        })
        .buffer_unordered(CHECKS_AT_ONCE_MAX);
    let mut open = false;
    while let Some((suspect, check)) = checks.next().await {
        let restarts_within = consensus.read(|machine| {
            let wait = tasks_outlive(machine.capacity(&suspect.node_id));
            let has_orphans = !wait.is_zero() && machine.held_by(&suspect.node_id).next().is_some();
            // Tasks that no agent adopts use the rest of their leases as their grace.
            wait + Duration::from_millis(if has_orphans { EVICTION_GRACE.0 } else { 0 })
        });
        let may_return = departures.may_return(&suspect, check, restarts_within);
        if may_return
            || !Departures::is_gone(&suspect, check, gossip.member(&suspect.node_id).as_slice())
        {
            open = true;
            continue;
        }
        let command = Command::ExpireNode { node: suspect.node_id.clone() };
        match consensus.propose(vec![command]).await {
            Ok(Committed { position: _, replies }) => {
                let expired = match replies.first() {
                    Some(Ok(Reply::Ticked { expired })) => *expired,
                    _ => 0,
                };
                tracing::info!(node_id = %suspect.node_id, expired, "a node is lost; its claims were ended");
                departures.settle(suspect);
            }
            Err(error) => {
                tracing::debug!(node_id = %suspect.node_id, %error, "cannot end the claims of a node");
                open = true;
            }
        }
    }
    open
}

/// How long the tasks of a node may run without its agent. If the node has not said, only the limit is safe.
fn tasks_outlive(capacity: Option<&Capacity>) -> Duration {
    let reported = capacity.and_then(|it| it.restarts_within);
    Duration::from_millis(reported.unwrap_or(RESTARTS_WITHIN_MAX).0)
}

/// Heartbeats say only that the leader does not hear a node. If the node still has claims by then, it renews them through
/// another voter, or they are about to end anyway.
fn is_worth_a_look(link: Link, has_claims: bool, has_capacity: bool) -> bool {
    match link {
        Link::Udp | Link::Tcp => has_claims || has_capacity,
        Link::Heartbeats | Link::Relay => !has_claims && has_capacity,
    }
}

/// Waits for news of the members, a short time only while something is open. False when gossip ended.
async fn wait(changes: &mut watch::Receiver<u64>, open: bool) -> bool {
    if !open {
        // Claims that a failed node holds are older than its failure, so only news matter; but a
        // claim that was on its way is found by the next look.
        let news = tokio::time::timeout(CHECK_INTERVAL * 10, changes.changed()).await;
        return !matches!(news, Ok(Err(_)));
    }
    tokio::time::sleep(CHECK_INTERVAL).await;
    changes.has_changed().is_ok()
}

async fn check(http_address: &str) -> Check {
    match tokio::time::timeout(CHECK_TIMEOUT, TcpStream::connect(http_address)).await {
        Ok(Ok(_connected)) => Check::Answered,
        Err(_elapsed) => Check::Gone,
        Ok(Err(error)) => match error.kind() {
            io::ErrorKind::ConnectionRefused => Check::Refused,
            io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable => Check::Gone,
            // No network here, no descriptors, a name that does not resolve: that is this machine's.
            _ => Check::Unknown,
        },
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use ringrift_core::time::Span;
    use tokio::net::TcpListener;

    use super::*;

    fn member(name: &str, generation: u64, state: State) -> Member {
        Member {
            node_id: name.parse().unwrap(),
            state,
            generation,
            link: Link::Udp,
            swim_address: SocketAddr::from(([127, 0, 0, 1], 1)),
            http_address: format!("{name}.invalid:8770"),
            raft_address: None,
        }
    }

    fn names(suspects: &[Suspect]) -> Vec<&str> {
        suspects.iter().map(|suspect| suspect.node_id.as_str()).collect()
    }

    #[test]
    fn who_failed_and_holds_something_is_looked_at() {
        let members = [
            member("alive", 1, State::Alive),
            member("failed", 1, State::Failed),
            member("idle", 1, State::Failed),
            member("suspected", 1, State::Suspected),
        ];
        let holds = |member: &Member| member.node_id.as_str() != "idle";
        let mut departures = Departures::default();
        assert_eq!(names(&departures.suspects(&members, holds)), ["failed"]);
    }

    #[test]
    fn a_life_is_settled_once() {
        let failed = [member("a", 1, State::Failed)];
        let mut departures = Departures::default();
        let suspect = departures.suspects(&failed, |_| true).pop().unwrap();
        assert_eq!(departures.suspects(&failed, |_| true).len(), 1, "not before it is settled");
        departures.settle(suspect);
        assert!(departures.suspects(&failed, |_| true).is_empty());
        let again = [member("a", 2, State::Failed)];
        assert_eq!(names(&departures.suspects(&again, |_| true)), ["a"], "it came back and failed");
        departures.suspects(&[], |_| true);
        assert!(departures.settled.is_empty(), "what gossip forgets is forgotten");
    }

    #[test]
    fn only_who_is_silent_to_the_leader_too_is_gone() {
        let suspect =
            Departures::default().suspects(&[member("a", 3, State::Failed)], |_| true).remove(0);
        let gone = |check, member| Departures::is_gone(&suspect, check, &[member]);
        assert!(gone(Check::Gone, member("a", 3, State::Failed)));
        assert!(gone(Check::Refused, member("a", 3, State::Failed)));
        assert!(!gone(Check::Answered, member("a", 3, State::Failed)));
        assert!(!gone(Check::Unknown, member("a", 3, State::Failed)));
        assert!(!gone(Check::Gone, member("a", 4, State::Alive)), "it refuted meanwhile");
        assert!(!gone(Check::Gone, member("a", 4, State::Failed)), "another life");
        assert!(!Departures::is_gone(&suspect, Check::Gone, &[]));
    }

    #[test]
    fn an_agent_whose_machine_lives_gets_time_to_return() {
        let mut departures = Departures::default();
        let failed = [member("a", 3, State::Failed)];
        let suspect = departures.suspects(&failed, |_| true).remove(0);
        let mut may_return =
            |check, seconds| departures.may_return(&suspect, check, Duration::from_secs(seconds));
        assert!(!may_return(Check::Gone, 20), "the machine is gone too");
        assert!((0..20).all(|_| may_return(Check::Refused, 20)));
        assert!(!may_return(Check::Refused, 20));
        departures.suspects(&[member("a", 4, State::Failed)], |_| true);
        assert!(departures.refused.is_empty());
    }

    #[test]
    fn a_node_gets_its_own_time_to_return_or_else_the_longest() {
        let of = |restarts_within| {
            tasks_outlive(Some(&Capacity { restarts_within, ..Capacity::default() }))
        };
        let times = [of(Some(Span(0))), of(Some(Span(7_000))), of(None), tasks_outlive(None)];
        assert_eq!(times, [0, 7, 15, 15].map(Duration::from_secs));
    }

    #[tokio::test]
    async fn a_closed_port_is_gone_and_an_open_one_is_not() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        assert_eq!(check(&address).await, Check::Answered);
        drop(listener);
        assert_eq!(check(&address).await, Check::Refused);
        assert_eq!(check("no address").await, Check::Unknown);
    }

    #[test]
    fn a_sender_of_heartbeats_keeps_its_claims_and_can_fail_twice_in_one_life() {
        assert!(
            !is_worth_a_look(Link::Relay, true, true) && is_worth_a_look(Link::Relay, false, true)
        );
        let mut departures = Departures::default();
        let failed = [member("a", 1, State::Failed)];
        let suspect = departures.suspects(&failed, |_| true).remove(0);
        departures.settle(suspect);
        departures.suspects(&[member("a", 1, State::Alive)], |_| true);
        assert_eq!(names(&departures.suspects(&failed, |_| true)), ["a"]);
    }
}
