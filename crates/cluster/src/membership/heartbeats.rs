//! Membership by heartbeats over HTTP.
//!
//! Each member sends heartbeats to the replicas, which are the few agents with a copy of the log. So a replica hears every
//! member itself, and every member hears the replicas. One reply in each round brings the list of a replica, from which
//! the other members know each other.
//!
//! Example: the client c dies after its heartbeat at 0 s. The replicas call it failed at 60 s, and other clients read that
//! in a list by 75 s.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::id::NodeId;

use super::codec::Entry;
use super::codec::MEMBERS_MAX;
use super::identity::Identity;
use super::profile::Profile;
use super::roster::{Link, Sighting, State};
use super::step::Event;

/// The last news of one member.
#[derive(Debug)]
struct Heard {
    identity: Identity,
    is_behind_nat: bool,
    is_alive: bool,
    /// Whether the member spoke itself. Otherwise the news is from a list.
    is_direct: bool,
    at: Duration,
}

impl Heard {
    fn sighting(&self) -> Sighting<'_> {
        let state = if self.is_alive { State::Alive } else { State::Failed };
        (&self.identity, state, if self.is_behind_nat { Link::Relay } else { Link::Heartbeats })
    }
}

/// The members that heartbeats have told of.
#[derive(Debug, Default)]
pub(super) struct Heartbeats {
    members: BTreeMap<NodeId, Heard>,
}

impl Heartbeats {
    pub(super) fn sightings(&self) -> impl Iterator<Item = Sighting<'_>> {
        self.members.values().map(Heard::sighting)
    }

    /// The members that spoke themselves. Only they go into lists, or two replicas could keep a dead member alive.
    pub(super) fn direct_sightings(&self) -> impl Iterator<Item = Sighting<'_>> {
        self.members.values().filter(|heard| heard.is_direct).map(Heard::sighting)
    }

    /// The addresses of living replicas that have not spoken themselves since that time.
    pub(super) fn replicas_silent_since(&self, time: Duration) -> impl Iterator<Item = String> {
        let replicas = self
            .members
            .values()
            .filter(|heard| heard.is_alive && heard.identity.raft_address().is_some());
        replicas
            .filter(move |heard| !heard.is_direct || heard.at < time)
            .map(|heard| heard.identity.http_address().into())
    }

    /// Records news of a member. Returns the change of its state, if there is one.
    pub(super) fn hear(
        &mut self,
        at: Duration,
        (member, is_behind_nat): (Entry, bool),
        is_direct: bool,
    ) -> Option<Event> {
        let identity = member.id().clone();
        let is_alive = member.state() != foca::State::Down;
        let was_alive = match self.members.get(identity.node_id()) {
            None if self.members.len() >= MEMBERS_MAX => return None,
            None => false,
            // A node whose clock went back can return under an earlier generation.
            Some(held) if is_direct && !held.is_alive => false,
            Some(held) if (&identity, is_direct) < (&held.identity, held.is_direct) => return None,
            Some(held) => held.is_alive,
        };
        if !was_alive && !is_alive {
            return None;
        }
        let heard = Heard { identity: identity.clone(), is_behind_nat, is_alive, is_direct, at };
        self.members.insert(identity.node_id().clone(), heard);
        (was_alive != is_alive).then_some(if is_alive {
            Event::Up(identity)
        } else {
            Event::Down(identity)
        })
    }

    /// SWIM ends, and has seen this member last. Its word replaces a failure that heartbeats found while none were sent.
    pub(super) fn take_over(&mut self, at: Duration, sighting: Sighting<'_>) {
        if self.members.get(sighting.0.node_id()).is_some_and(|heard| !heard.is_alive)
            && sighting.1 != State::Failed
        {
            self.members.remove(sighting.0.node_id());
        }
        self.hear(at, entry(sighting), false);
    }

    /// SWIM has found a failure. The member counts as failed here too, until its next heartbeat.
    pub(super) fn fail(&mut self, member: &Identity) {
        if let Some(heard) =
            self.members.get_mut(member.node_id()).filter(|heard| heard.identity <= *member)
        {
            heard.is_alive = false;
        }
    }

    /// Fails the members that were silent for `timeout`, and forgets those that failed long ago.
    pub(super) fn expire(&mut self, now: Duration, timeout: Duration) -> Vec<Event> {
        let mut events = Vec::new();
        self.members.retain(|_, heard| {
            let silence = now.saturating_sub(heard.at);
            if silence >= timeout && core::mem::take(&mut heard.is_alive) {
                events.push(Event::Down(heard.identity.clone()));
            }
            silence < Profile::FAILED_REMEMBERED
        });
        events
    }
}

/// A member as a heartbeat names it.
pub(super) fn entry((identity, state, link): Sighting<'_>) -> (Entry, bool) {
    let entry = if state == State::Failed { Entry::down } else { Entry::alive };
    (entry(identity.clone()), link == Link::Relay)
}
