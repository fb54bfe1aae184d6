//! The members of the cluster and their failures, as a value without I/O.
//!
//! [`Membership::step`] gets the time and one [`Input`], and returns [`Effects`]: datagrams and calls to send, timers to
//! set, events. It has no socket and no clock, so that the agent and a simulated cluster run the same code.
//!
//! There are two detectors, and the [`Mode`] says which of them a member uses: `swim` finds a failure within seconds, and
//! `heartbeats` need only outgoing connections. Every member replies to heartbeats, so the modes can be mixed. The
//! [`roster`] combines the two. If SWIM breaks, heartbeats stand in until it has started again.
//!
//! The tests of whole clusters are in `tests/sim/src/swim`.

mod call;
pub mod codec;
mod heartbeats;
pub mod identity;
mod lifeguard;
mod lists;
pub mod profile;
pub mod roster;
mod step;
mod swim;
pub mod timers;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use call::Call;
use codec::Entry;
pub use codec::{MEMBERS_MAX, PACKET_BYTES_MAX};
use heartbeats::Heartbeats;
pub use identity::{Identity, IdentityError};
pub use lifeguard::SwimFigures;
pub use profile::{Mode, Profile, ProfileError, Wishes};
use ringrift_core::id::NodeId;
use roster::Sighting;
pub use roster::{Link, Member, State};
pub use step::{Effects, Event, Fault, Input};
use swim::Swim;
pub use timers::{Timer, Timers};

/// Time between two [`Input::Tick`].
pub const TICK: Duration = Duration::from_secs(1);
/// Addresses of replicas or contacts that are called in one round. A cluster has at most seven replicas.
const CALLED_MAX: usize = 16;
/// Members that become contacts in each round, since the agent that took this one in may go for good.
const CONTACTS_RENEWED: usize = 3;
/// A heartbeat without a reply is sent once more after this time. With 1 % of packets lost, 4 % of calls are, and three
/// lost rounds in a row would fail a member every few days.
const REPEAT_AFTER: Duration = Duration::from_secs(3);
/// Time between two calls to the contacts of a member that knows no other.
const LONELY_PAUSE: Duration = Duration::from_secs(3);
/// Probe periods without a probe after which SWIM is broken. A member that doubts itself pauses for nine at most.
const IDLE_PERIODS_MAX: u32 = 75;
/// Shortest time between two restarts of SWIM. Each is news for all members.
const RESTART_PAUSE: Duration = Duration::from_secs(300);
/// The fallback ends when it was not needed for so long.
const FALLBACK_HOLD: Duration = Duration::from_secs(30);

/// The state of the detectors.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Health {
    /// The detectors that this member uses now.
    pub mode: Mode,
    /// `None` while SWIM does not run.
    pub swim: Option<SwimFigures>,
    /// How often SWIM was broken and started again.
    pub recoveries: u32,
    /// Whether SWIM should run, and heartbeats stand in for it: for all members, or for some.
    pub is_fallback: bool,
    /// Whether this member sends heartbeats.
    pub sends_heartbeats: bool,
    /// Heartbeats that it sent.
    pub heartbeats_sent: u64,
    /// Heartbeats that it received, replies included.
    pub heartbeats_received: u64,
}

/// The heartbeat of a simulated member, which wants no list in return.
///
/// # Errors
/// When it cannot be encoded.
pub fn heartbeat_of(member: &Identity) -> Result<Vec<u8>, Fault> {
    let members = vec![heartbeats::entry((member, State::Alive, Link::Heartbeats))];
    Ok(Call::Heartbeat { has_list: false, members }.encode()?)
}

/// One member's view of the cluster.
pub struct Membership {
    own: Identity,
    profile: Profile,
    seed: u64,
    has_left: bool,
    swim: Option<Swim>,
    heartbeats: Heartbeats,
    health: Health,
    /// HTTP addresses through which this member finds the cluster again, the newest first.
    contacts: VecDeque<String>,
    ticked_at: Duration,
    /// The time for which this member has run. A process that stood still must not count that as silence of the others.
    /// The times below are by this clock.
    awake: Duration,
    heartbeat_at: Duration,
    /// The start of the last round, until its lost heartbeats were sent again.
    round_at: Option<Duration>,
    rounds: usize,
    lonely_call_at: Duration,
    /// The number of probes, and when it last grew.
    probed: (u64, Duration),
    is_swim_broken: bool,
    /// Whether this is a client whose SWIM knows no working replica. Theirs may be broken or switched off.
    lacks_replica: bool,
    restart_at: Duration,
    /// Whether the last tick needed the fallback. A single one does not count: a newcomer's heartbeat may be first.
    needed_fallback: bool,
    fallback_until: Duration,
}

impl fmt::Debug for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Membership")
            .field("own", &self.own)
            .field("health", &self.health())
            .finish_non_exhaustive()
    }
}

impl Membership {
    /// A member that knows no others yet. `seed` determines which members it probes and gossips with.
    #[must_use]
    pub fn new(own: Identity, profile: Profile, seed: u64) -> Self {
        Self {
            own,
            profile,
            seed,
            has_left: false,
            swim: None,
            heartbeats: Heartbeats::default(),
            health: Health::default(),
            contacts: VecDeque::new(),
            ticked_at: Duration::ZERO,
            awake: Duration::ZERO,
            heartbeat_at: Duration::ZERO,
            round_at: None,
            rounds: 0,
            lonely_call_at: Duration::ZERO,
            probed: (0, Duration::ZERO),
            is_swim_broken: false,
            lacks_replica: false,
            restart_at: Duration::ZERO,
            needed_fallback: false,
            fallback_until: Duration::ZERO,
        }
    }

    /// Handles one input at the time `now`, which must never decrease. Returns the actions to take.
    pub fn step(&mut self, now: Duration, input: Input<'_>) -> Effects {
        let mut effects = Effects::default();
        if self.has_left {
            return effects;
        }
        effects.fault = self.handle(now, input, &mut effects).err();
        for event in &effects.events {
            match (event, &self.swim) {
                (Event::Down(member), _) => self.heartbeats.fail(member),
                (Event::Renewed { .. }, Some(swim)) => self.own = swim.identity().clone(),
                _ => {}
            }
        }
        effects
    }

    /// This member. Its generation grows when it is wrongly declared failed.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.own
    }

    /// Other members that work according to SWIM.
    #[must_use]
    pub fn others(&self) -> usize {
        self.swim.as_ref().map_or(0, Swim::others)
    }

    /// Whether it has no news to spread, and its last probe has a reply.
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.swim.as_ref().is_some_and(Swim::is_quiet)
    }

    /// Whether the shell should open a socket now, and then give [`Input::StartSwim`].
    #[must_use]
    pub fn wants_swim(&self) -> bool {
        self.profile.has_swim() && self.swim.is_none() && self.awake >= self.restart_at
    }

    /// The state of the detectors.
    #[must_use]
    pub fn health(&self) -> Health {
        Health {
            mode: self.profile.mode,
            swim: self.swim.as_ref().map(Swim::figures),
            is_fallback: self.is_swim_broken || self.awake < self.fallback_until,
            sends_heartbeats: self.sends_heartbeats(),
            ..self.health
        }
    }

    /// Everybody that is known, this member included, sorted by node; one entry for each node.
    #[must_use]
    pub fn roster(&self) -> Vec<Member> {
        roster::of(self.own_sighting(), self.sightings())
    }

    /// Changes whenever [`Membership::roster`] would; cheap, so that it can be asked often.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        roster::fingerprint(self.sightings().chain([self.own_sighting()]))
    }

    fn own_sighting(&self) -> Sighting<'_> {
        let link = match self.swim {
            Some(_) => Link::Udp,
            None if self.profile.mode == Mode::BehindNat => Link::Relay,
            None => Link::Heartbeats,
        };
        (&self.own, if self.has_left { State::Failed } else { State::Alive }, link)
    }

    fn sightings(&self) -> impl Iterator<Item = Sighting<'_>> {
        self.swim.iter().flat_map(Swim::sightings).chain(self.heartbeats.sightings())
    }

    /// The other agents with a copy of the log.
    fn replicas(&self) -> BTreeMap<&NodeId, Sighting<'_>> {
        let mut replicas =
            roster::best(self.sightings().filter(|(member, ..)| member.raft_address().is_some()));
        replicas.remove(self.own.node_id());
        replicas
    }

    fn sends_heartbeats(&self) -> bool {
        self.profile.mode != Mode::Swim || self.is_swim_broken || self.lacks_replica
    }

    fn handle(&mut self, now: Duration, input: Input<'_>, out: &mut Effects) -> Result<(), Fault> {
        match (input, &mut self.swim) {
            (Input::StartSwim(members), _) => self.start_swim(now, members, out)?,
            (Input::StopSwim, _) => self.stop_swim(),
            (Input::Switch(mode), _) => self.switch(mode),
            (Input::Tick, _) => self.tick(now, out)?,
            (Input::Called(message), _) => self.called(now, Call::decode(message)?, out)?,
            (Input::Replied(_, []), _) => {}
            (Input::Replied(address, message), _) => {
                self.replied(now, address, Call::decode(message)?, out)?
            }
            (Input::Meet(address), _) => {
                self.remember(address.into());
                self.lonely_call_at = self.awake + LONELY_PAUSE;
                self.meet(address, out)?;
            }
            (Input::Leave, swim) => {
                self.has_left = true;
                swim.iter_mut().try_for_each(|swim| swim.leave(now, out))?;
                self.send_round(out)?;
            }
            (Input::Datagram(packet), Some(swim)) => swim.receive(now, packet, false, out)?,
            (Input::Due(timer), Some(swim)) => swim.fire(now, timer, out)?,
            (Input::Join(address), Some(swim)) => swim.announce(now, address, out)?,
            (Input::Refused(address), Some(swim)) => swim.note_refusal(address),
            (Input::Datagram(_) | Input::Due(_) | Input::Join(_) | Input::Refused(_), None) => {}
        }
        Ok(())
    }

    fn start_swim(
        &mut self,
        now: Duration,
        members: &[Identity],
        out: &mut Effects,
    ) -> Result<(), Fault> {
        if core::mem::take(&mut self.is_swim_broken) {
            self.own = self.own.next_generation();
            self.health.recoveries = self.health.recoveries.saturating_add(1);
            self.restart_at = self.awake + RESTART_PAUSE;
            self.fallback_until = self.awake + FALLBACK_HOLD;
            self.lonely_call_at = self.awake;
            self.remember_members();
        }
        self.probed = (0, self.awake);
        self.swim
            .insert(Swim::new(self.own.clone(), self.profile, self.seed))
            .know(now, members, out)
    }

    /// Heartbeats take over the members, so that the roster has no gap.
    fn stop_swim(&mut self) {
        for sighting in self.swim.take().iter().flat_map(Swim::sightings) {
            self.heartbeats.take_over(self.awake, sighting);
        }
        self.is_swim_broken = self.profile.has_swim();
    }

    /// A member behind NAT keeps its mode. SWIM ends without a farewell, since this member goes on.
    fn switch(&mut self, mode: Mode) {
        if self.profile.mode == Mode::BehindNat || self.profile.mode == mode {
            return;
        }
        let had_swim = self.profile.has_swim();
        self.profile.mode = mode;
        self.remember_members();
        self.heartbeat_at = self.awake;
        if !self.profile.has_swim() {
            self.stop_swim();
            self.lacks_replica = false;
            self.fallback_until = Duration::ZERO;
        } else if !had_swim {
            // Others may remember that the SWIM of this generation has failed.
            self.own = self.own.next_generation();
            self.restart_at = self.awake;
            self.lonely_call_at = self.awake;
        }
    }

    /// Adds some living members to the contacts, the replicas first.
    fn remember_members(&mut self) {
        let living = self
            .sightings()
            .filter(|(_, state, link)| *state == State::Alive && *link != Link::Relay);
        let living =
            living.map(|(member, ..)| (member.raft_address().is_none(), member.http_address()));
        let first = BTreeSet::from_iter(living).into_iter().take(CONTACTS_RENEWED);
        let addresses: Vec<String> = first.map(|(_, address)| address.into()).collect();
        addresses.into_iter().for_each(|address| self.remember(address));
    }

    fn remember(&mut self, address: String) {
        self.contacts.retain(|known| *known != address);
        self.contacts.push_front(address);
        self.contacts.truncate(CALLED_MAX);
    }

    fn meet(&mut self, address: &str, out: &mut Effects) -> Result<(), Fault> {
        self.swim.iter().try_for_each(|swim| swim.compare_with(address, out))?;
        self.send_heartbeat(address.into(), true, out)
    }

    fn tick(&mut self, now: Duration, out: &mut Effects) -> Result<(), Fault> {
        self.awake +=
            now.saturating_sub(core::mem::replace(&mut self.ticked_at, now)).min(2 * TICK);
        let expired = self.heartbeats.expire(self.awake, self.profile.peer_timeout);
        self.tell(expired, out);
        self.check_swim();
        self.check_fallback();
        if self.awake >= self.heartbeat_at && self.sends_heartbeats() {
            // A tick may come a little early or late.
            self.heartbeat_at = self.awake + self.profile.heartbeat_interval - TICK / 2;
            self.round_at = Some(self.awake);
            self.remember_members();
            self.send_round(out)?;
        }
        if let Some(round_at) = self.round_at.take_if(|at| self.awake >= *at + REPEAT_AFTER) {
            let silent: Vec<String> =
                self.heartbeats.replicas_silent_since(round_at).take(CALLED_MAX).collect();
            silent.into_iter().try_for_each(|address| self.send_heartbeat(address, true, out))?;
        }
        if self.awake >= self.lonely_call_at && self.is_lonely() {
            self.lonely_call_at = self.awake + LONELY_PAUSE;
            self.contacts.clone().iter().try_for_each(|address| self.meet(address, out))?;
        }
        self.swim.iter_mut().try_for_each(|swim| swim.compare_if_due(now, out))
    }

    fn is_lonely(&self) -> bool {
        match &self.swim {
            Some(swim) => swim.others() == 0,
            None => self.replicas().values().all(|(_, state, _)| *state == State::Failed),
        }
    }

    /// Stops SWIM if it knows members and does not probe them.
    fn check_swim(&mut self) {
        let Some(swim) = &self.swim else { return };
        self.lacks_replica = self.own.raft_address().is_none()
            && !self.contacts.is_empty()
            && !swim.sightings().any(|(member, state, _)| {
                state != State::Failed && member.raft_address().is_some()
            });
        if swim.others() == 0 || swim.figures().probes != self.probed.0 {
            self.probed = (swim.figures().probes, self.awake);
        } else if self.awake > self.probed.1 + self.profile.probe_period * IDLE_PERIODS_MAX {
            self.stop_swim();
        }
    }

    fn check_fallback(&mut self) {
        let by_heartbeats =
            |(_, state, link): Sighting<'_>| state == State::Alive && link == Link::Heartbeats;
        let is_needed = self.swim.is_some()
            && self.heartbeats.sightings().any(by_heartbeats)
            && roster::best(self.sightings()).into_values().any(by_heartbeats);
        if core::mem::replace(&mut self.needed_fallback, is_needed) && is_needed {
            self.fallback_until = self.awake + FALLBACK_HOLD;
        }
    }

    /// Sends a heartbeat to each replica. The working ones take turns to return their list.
    fn send_round(&mut self, out: &mut Effects) -> Result<(), Fault> {
        let replicas = self.replicas().into_values();
        let mut replicas: Vec<(bool, String)> = replicas
            .map(|(member, state, _)| (state == State::Failed, member.http_address().into()))
            .collect();
        replicas.sort();
        replicas.truncate(CALLED_MAX);
        self.rounds = self.rounds.wrapping_add(1);
        let lister =
            self.rounds % replicas.iter().filter(|(is_failed, _)| !is_failed).count().max(1);
        for (at, (_, address)) in replicas.into_iter().enumerate() {
            // Members that run SWIM may know each other by heartbeats only, if they joined through one that does not.
            if at == lister && self.needed_fallback {
                self.swim.iter().try_for_each(|swim| swim.compare_with(&address, out))?;
            }
            self.send_heartbeat(address, at == lister, out)?;
        }
        Ok(())
    }

    fn send_heartbeat(
        &mut self,
        address: String,
        has_list: bool,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        if self.sends_heartbeats() {
            self.health.heartbeats_sent += 1;
            let members = vec![heartbeats::entry(self.own_sighting())];
            out.calls.push((address, Call::Heartbeat { has_list, members }.encode()?));
        }
        Ok(())
    }

    /// Records the sender of a heartbeat, and its list. A replica that is new gets a heartbeat at once.
    fn hear(&mut self, members: Vec<(Entry, bool)>, out: &mut Effects) -> Result<(), Fault> {
        self.health.heartbeats_received += 1;
        let mut changes = Vec::new();
        for (at, member) in members.into_iter().enumerate() {
            let identity = member.0.id().clone();
            if identity.node_id() == self.own.node_id() {
                continue;
            }
            let is_replica = identity.raft_address().is_some();
            // Two clients meet only once, so they must go by the lists.
            let is_direct = at == 0 && (is_replica || self.own.raft_address().is_some());
            let change = self.heartbeats.hear(self.awake, member, is_direct);
            if at > 0 && is_replica && matches!(change, Some(Event::Up(_))) {
                self.send_heartbeat(identity.http_address().into(), true, out)?;
            }
            changes.extend(change);
        }
        self.tell(changes, out);
        Ok(())
    }

    /// Passes on the changes that heartbeats found, except for members that work according to SWIM.
    fn tell(&self, mut changes: Vec<Event>, out: &mut Effects) {
        if !changes.is_empty()
            && let Some(swim) = &self.swim
        {
            let working =
                roster::best(swim.sightings().filter(|(_, state, _)| *state != State::Failed));
            changes.retain(|change| {
                let (Event::Up(member) | Event::Down(member)) = change else { return true };
                !working.contains_key(member.node_id())
            });
        }
        out.events.extend(changes);
    }

    fn called(&mut self, now: Duration, call: Call<'_>, out: &mut Effects) -> Result<(), Fault> {
        match (call, &mut self.swim) {
            (Call::Heartbeat { has_list, members }, _) => {
                self.hear(members, out)?;
                let mut members = vec![heartbeats::entry(self.own_sighting())];
                if has_list {
                    let known = self
                        .swim
                        .iter()
                        .flat_map(Swim::sightings)
                        .chain(self.heartbeats.direct_sightings());
                    members.extend(roster::best(known).into_values().map(heartbeats::entry));
                }
                out.reply = Call::Heartbeat { has_list, members }.encode()?;
            }
            (Call::Packet(packet), Some(swim)) => swim.reply_to(now, packet, out)?,
            (Call::Compare(other), Some(swim)) => {
                if let Some((digests, members)) = swim.difference(&other) {
                    out.reply = Call::Difference(digests, members).encode()?;
                }
            }
            (Call::Push(members), Some(swim)) => swim.merge(now, members, out)?,
            (Call::Difference(..), _)
            | (Call::Packet(_) | Call::Compare(_) | Call::Push(_), None) => {}
        }
        Ok(())
    }

    fn replied(
        &mut self,
        now: Duration,
        address: &str,
        reply: Call<'_>,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        match (reply, &mut self.swim) {
            (Call::Heartbeat { has_list: _, members }, _) => self.hear(members, out)?,
            (Call::Packet(packet), Some(swim)) => swim.receive(now, packet, true, out)?,
            (Call::Difference(other, members), Some(swim)) => {
                swim.merge(now, members, out)?;
                if let Some((_, members)) = swim.difference(&other) {
                    out.calls.push((address.into(), Call::Push(members).encode()?));
                }
            }
            (Call::Compare(_) | Call::Push(_), _)
            | (Call::Packet(_) | Call::Difference(..), None) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(number: u8) -> Membership {
        let name = format!("n{number}").parse().unwrap();
        let swim = ([10, 0, 0, number], 7947).into();
        let own =
            Identity::new(name, 1, swim, format!("h{number}:1"), Some(format!("h{number}:2")))
                .unwrap();
        let mut member = Membership::new(
            own,
            Profile::new(Wishes { mode: Mode::Hybrid, ..Wishes::default() }).unwrap(),
            1,
        );
        member.step(Duration::ZERO, Input::StartSwim(&[]));
        member
    }

    #[test]
    fn fuzzed_packets_and_calls_leave_a_member_running() {
        let mut one = member(1);
        let mut other = member(2);
        let now = Duration::ZERO;
        let mut packets = one.step(now, Input::Join(other.identity().swim_address())).datagrams;
        packets.extend(other.step(now, Input::Datagram(&packets[0].1)).datagrams);
        let packets: Vec<_> = packets.into_iter().map(|(_, packet)| packet).collect();
        let mut calls: Vec<_> =
            one.step(now, Input::Meet("h2:1")).calls.into_iter().map(|it| it.1).collect();
        calls.extend(calls.clone().iter().map(|call| other.step(now, Input::Called(call)).reply));
        calls.retain(|call| !call.is_empty());
        ringrift_support::fuzz::check(&packets, 20_000, |bytes| {
            other.step(now, Input::Datagram(bytes));
            member(3).step(now, Input::Datagram(bytes)).fault.is_none()
        });
        ringrift_support::fuzz::check(&calls, 20_000, |bytes| {
            let mut fresh = member(3);
            fresh.step(now, Input::Replied("h1:1", bytes));
            fresh.step(now, Input::Called(bytes)).fault.is_none()
        });
    }
}
