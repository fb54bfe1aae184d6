//! SWIM by the crate `foca`, with [Lifeguard](super::lifeguard) and the [comparison of lists](super::lists) around it.
//!
//! A member whose process was paused does not blame others for the silence. If the timer of a probe or a suspicion comes
//! late, it waits once more, since the reply may lie unread in the socket, or was lost when that overflowed.

use alloc::vec::Vec;
use core::iter;
use core::net::SocketAddr;
use core::time::Duration;

use foca::{Codec as _, Foca, NoCustomBroadcast};
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::call::{Call, Entry};
use super::codec::{self, Codec, MEMBERS_MAX};
use super::identity::Identity;
use super::lifeguard::{Lifeguard, Runtime, SwimFigures, UNCONFIRMED_FACTOR};
use super::lists::{self, News};
use super::profile::Profile;
use super::roster::{self, Link, Sighting};
use super::step::{Effects, Event, Fault};
use super::timers::Timer;

/// News of a comparison that is passed on by gossip. With more, this member was behind and the others know it already.
const NEWS_SPREAD_MAX: usize = 16;
/// Open suspicions beyond which a comparison raises no more. Each costs a packet and a call in each probe period.
const SUSPICIONS_MAX: usize = 16;

type Engine = Foca<Identity, Codec, Xoshiro256PlusPlus, NoCustomBroadcast>;

/// A running detector.
pub(super) struct Swim {
    foca: Engine,
    profile: Profile,
    guard: Lifeguard,
    chance: Xoshiro256PlusPlus,
    /// The time of the next comparison; `None` until another member is known.
    compare_at: Option<Duration>,
}

impl Swim {
    pub(super) fn new(identity: Identity, profile: Profile, seed: u64) -> Self {
        let mut chance = Xoshiro256PlusPlus::seed_from_u64(seed);
        let foca =
            Foca::new(identity, profile.config(), Xoshiro256PlusPlus::from_rng(&mut chance), Codec);
        Self { foca, profile, guard: Lifeguard::default(), chance, compare_at: None }
    }

    pub(super) fn identity(&self) -> &Identity {
        self.foca.identity()
    }

    /// Other members that are not failed.
    pub(super) fn others(&self) -> usize {
        self.foca.num_members()
    }

    pub(super) fn figures(&self) -> SwimFigures {
        self.guard.figures
    }

    pub(super) fn sightings(&self) -> impl Iterator<Item = Sighting<'_>> {
        self.foca.iter_membership_state().map(|member| {
            let link = if self.guard.is_udp_blocked(member.id()) { Link::Tcp } else { Link::Udp };
            (member.id(), roster::state_of(member), link)
        })
    }

    /// Lets foca act.
    fn drive(
        &mut self,
        now: Duration,
        out: &mut Effects,
        act: impl FnOnce(&mut Engine, &mut Runtime<'_>) -> Result<(), foca::Error>,
    ) -> Result<(), Fault> {
        let before = out.events.len();
        let mut runtime = Runtime { now, is_tcp: false, guard: &mut self.guard, out };
        act(&mut self.foca, &mut runtime)?;
        // After a new generation foca does not probe until it has applied news, even if there is none.
        self.foca.apply_many(iter::empty(), false, &mut runtime)?;
        // A failure does not wait for the next round of gossip. It is not sent more often for that, only sooner.
        if runtime.out.events[before..].iter().any(|event| matches!(event, Event::Down(_))) {
            self.foca.gossip(runtime)?;
        }
        Ok(())
    }

    pub(super) fn know(
        &mut self,
        now: Duration,
        members: &[Identity],
        out: &mut Effects,
    ) -> Result<(), Fault> {
        let members = members.iter().take(MEMBERS_MAX).cloned().map(Entry::alive);
        self.drive(now, out, |foca, runtime| foca.apply_many(members, false, runtime))
    }

    pub(super) fn receive(
        &mut self,
        now: Duration,
        packet: &[u8],
        is_tcp: bool,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        let known = self.foca.iter_membership_state().len();
        if known.saturating_add(codec::PACKET_MEMBERS_MAX) > MEMBERS_MAX {
            self.check_names_known(packet)?;
        }
        let readdressed = codec::readdress_announce(packet, self.identity())?;
        self.drive(now, out, |foca, runtime| {
            runtime.is_tcp = is_tcp;
            foca.handle_data(readdressed.as_deref().unwrap_or(packet), runtime)
        })
    }

    /// Handles a packet that came by TCP. The reply takes the same way.
    pub(super) fn reply_to(
        &mut self,
        now: Duration,
        packet: &[u8],
        out: &mut Effects,
    ) -> Result<(), Fault> {
        let sender = Codec.decode_header(packet)?.src.swim_address();
        self.receive(now, packet, true, out)?;
        let to_sender = out.datagrams.iter().enumerate().filter(|(_, (to, _))| *to == sender);
        // Gossip may go to the sender too, but that waits for the acknowledgement.
        if let Some((at, _)) = to_sender.max_by_key(|(_, (_, packet))| codec::is_ack(packet)) {
            out.reply = Call::Packet(&out.datagrams.remove(at).1).encode()?;
        }
        Ok(())
    }

    pub(super) fn note_refusal(&mut self, address: &str) {
        self.guard.note_refusal(address);
    }

    fn check_names_known(&self, packet: &[u8]) -> Result<(), Fault> {
        let named = codec::addresses_in(packet)?;
        let known = |address: &SocketAddr| {
            let same = |member: &foca::Member<Identity>| member.id().swim_address() == *address;
            self.foca.iter_membership_state().any(same)
        };
        if named.iter().all(known) { Ok(()) } else { Err(Fault::Full) }
    }

    pub(super) fn fire(
        &mut self,
        now: Duration,
        timer: Timer,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        if let Some(wait) = self.grace(now, &timer) {
            out.timers.push(Timer { due: now.saturating_add(wait), graced: true, ..timer });
            return Ok(());
        }
        match &timer.event {
            foca::Timer::SendIndirectProbe { .. } => self.guard.repeat_probe(out)?,
            // After a refutation foca would leave the member alone too, yet tell it that it is down. The member would
            // needlessly come back under a new generation.
            foca::Timer::ChangeSuspectToDown { member_id, incarnation, token: _ } => {
                let suspected = Entry::new(member_id.clone(), *incarnation, foca::State::Suspect);
                if !self.foca.iter_members().any(|member| *member == suspected) {
                    return Ok(());
                }
            }
            _ => {}
        }
        let is_probe = matches!(timer.event, foca::Timer::ProbeRandomMember(_));
        self.drive(now, out, |foca, runtime| foca.handle_timer(timer.event, runtime))?;
        if is_probe { self.tell_suspects(out) } else { Ok(()) }
    }

    /// How much longer to wait before this timer is believed.
    fn grace(&mut self, now: Duration, timer: &Timer) -> Option<Duration> {
        let is_late = now.saturating_sub(timer.due) > self.profile.direct_wait();
        match &timer.event {
            _ if timer.graced => None,
            foca::Timer::ProbeRandomMember(_) if is_late => {
                self.guard.doubt_more();
                Some(self.profile.direct_wait())
            }
            foca::Timer::ChangeSuspectToDown { member_id, .. } => {
                let was_heard =
                    self.guard.suspicions.get(&member_id.key()).is_some_and(|it| it.was_heard);
                (is_late || was_heard).then_some(self.profile.suspicion)
            }
            _ => None,
        }
    }

    fn tell_suspects(&mut self, out: &mut Effects) -> Result<(), Fault> {
        let Self { foca, guard, .. } = self;
        guard
            .suspicions
            .retain(|_, suspicion| foca.iter_members().any(|member| *member == suspicion.member));
        Ok(guard.tell_suspects(foca.identity(), out)?)
    }

    pub(super) fn announce(
        &mut self,
        now: Duration,
        at: SocketAddr,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        if at == self.identity().swim_address() {
            return Ok(());
        }
        // The name of the agent at this address is unknown. Any agent treats an announcement as meant for itself.
        let somebody = self.identity().placeholder_at(at);
        self.drive(now, out, |foca, runtime| foca.announce(somebody, runtime))
    }

    pub(super) fn leave(&mut self, now: Duration, out: &mut Effects) -> Result<(), Fault> {
        self.drive(now, out, |foca, runtime| foca.leave_cluster(runtime))
    }

    /// Now and then, compares lists with a working member and with a failed one, which may be behind a healed partition.
    pub(super) fn compare_if_due(&mut self, now: Duration, out: &mut Effects) -> Result<(), Fault> {
        if self.foca.iter_membership_state().len() == 0 {
            return Ok(());
        }
        let period = Profile::compare_period(self.others());
        // Members that start together must not compare together.
        let due = self.compare_at.get_or_insert_with(|| now + period.mul_f64(self.chance.random()));
        if now < *due {
            return Ok(());
        }
        *due = now + period;
        for is_failed in [false, true] {
            let members = self.foca.iter_membership_state();
            let members =
                members.filter(|member| (member.state() == foca::State::Down) == is_failed);
            if let Some(member) = members.choose(&mut self.chance) {
                self.compare_with(member.id().http_address(), out)?;
            }
        }
        Ok(())
    }

    pub(super) fn compare_with(&self, address: &str, out: &mut Effects) -> Result<(), Fault> {
        out.calls.push((address.into(), Call::Compare(self.digests()).encode()?));
        Ok(())
    }

    fn own_entry(&self) -> Entry {
        Entry::new(self.identity().clone(), self.guard.incarnation, foca::State::Alive)
    }

    fn digests(&self) -> Vec<u64> {
        lists::digests(self.foca.iter_membership_state().chain([&self.own_entry()]))
    }

    /// The own digests, and the members in the parts that differ from these; `None` if no part does.
    pub(super) fn difference(&self, other: &[u64]) -> Option<(Vec<u64>, Vec<Entry>)> {
        let own = Some(self.digests()).filter(|own| own != other)?;
        let members = lists::differing(
            self.foca.iter_membership_state().chain([&self.own_entry()]),
            &own,
            other,
        );
        Some((own, members))
    }

    /// Learns from a part of another member's list.
    pub(super) fn merge(
        &mut self,
        now: Duration,
        members: Vec<Entry>,
        out: &mut Effects,
    ) -> Result<(), Fault> {
        let News { believed, mut doubted } =
            lists::news(self.identity(), self.foca.iter_membership_state(), members);
        doubted.truncate(SUSPICIONS_MAX.saturating_sub(self.guard.suspicions.len()));
        let is_spread = believed.len() <= NEWS_SPREAD_MAX;
        self.drive(now, out, |foca, runtime| {
            foca.apply_many(believed.into_iter(), is_spread, runtime)
        })?;
        if doubted.is_empty() {
            return Ok(());
        }
        let wait = self.profile.suspicion * UNCONFIRMED_FACTOR;
        self.drive(now, out, |foca, runtime| {
            doubted.iter().for_each(|member| runtime.suspect(member.clone(), wait));
            // Gossip must carry the suspicion, since this member may reach the other only through witnesses.
            foca.apply_many(doubted.into_iter(), true, runtime)
        })?;
        self.tell_suspects(out)
    }
}
