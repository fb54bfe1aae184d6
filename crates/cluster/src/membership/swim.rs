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

use super::call::Call;
use super::codec::{self, Codec, Entry, MEMBERS_MAX};
use super::identity::Identity;
use super::lifeguard::{Lifeguard, Runtime, SwimFigures, UNCONFIRMED_FACTOR};
use super::lists::{self, News};
use super::profile::Profile;
use super::roster::{self, Link, Sighting};
use super::step::{Effects, Event, Fault};
use super::timers::Timer;

/// News of a comparison that is passed on by gossip. With more, this member was behind and the others know it already.
const NEWS_SPREAD_MAX: usize = 16;
/// Open suspicions beyond which a comparison raises no more. Each costs two packets and a call in each probe period.
const SUSPICIONS_MAX: usize = 16;
/// Once so many entries wait for gossip, a member accepts only urgent news. They fill about one packet. Gossip carries
/// some 40 entries a second, and each slow member causes one or two: 500 slow members would crowd failures out.
const BACKLOG_FULL: usize = 16;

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

    pub(super) fn is_quiet(&self) -> bool {
        self.foca.updates_backlog() == 0 && self.guard.has_reply()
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
        let mut rewritten = codec::readdress_announce(packet, self.identity())?;
        if rewritten.is_none() && self.foca.updates_backlog() >= BACKLOG_FULL {
            rewritten = Some(self.with_urgent_news_only(packet)?);
        }
        self.drive(now, out, |foca, runtime| {
            runtime.is_tcp = is_tcp;
            foca.handle_data(rewritten.as_deref().unwrap_or(packet), runtime)
        })
    }

    /// Removes suspicions and refutations of members that are listed as alive. A witness keeps those of the member that it
    /// probes. Each entry costs one search of the list, as it would in foca.
    fn with_urgent_news_only(&self, packet: &[u8]) -> Result<Vec<u8>, Fault> {
        let (header, mut news) = codec::decode_packet(packet)?;
        news.retain(|news| {
            let held = || self.foca.iter_membership_state().find(|held| held.id() == news.id());
            news.state() == foca::State::Down
                || codec::third_member(&header.message) == Some(news.id())
                || held().is_none_or(|held| held.state() != foca::State::Alive)
        });
        Ok(codec::packet(&header, &news)?)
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
        let (header, news) = codec::decode_packet(packet)?;
        let is_known = |named: &Identity| {
            let same = |member: &Entry| member.id().swim_address() == named.swim_address();
            self.foca.iter_membership_state().any(same)
        };
        let mut named = news.iter().map(Entry::id).chain([&header.src]);
        if named.all(is_known) { Ok(()) } else { Err(Fault::Full) }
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
                if !self.guard.suspicions.contains_key(&member_id.key())
                    || !self.foca.iter_members().any(|member| *member == suspected)
                {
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
        let Self { foca, guard, chance, .. } = self;
        guard
            .suspicions
            .retain(|_, suspicion| foca.iter_members().any(|member| *member == suspicion.member));
        if guard.suspicions.is_empty() {
            return Ok(());
        }
        let alive = foca.iter_members().filter(|member| member.state() == foca::State::Alive);
        Ok(guard.tell_suspects(foca.identity(), alive.choose(chance).map(Entry::id), out)?)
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
            // Gossip carries the suspicion too, since few members may reach the suspect.
            foca.apply_many(doubted.into_iter(), true, runtime)
        })?;
        self.tell_suspects(out)
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use foca::{Header, Message, State};

    use super::*;

    fn member(number: u16) -> Identity {
        let name = format!("m{number}");
        let swim = SocketAddr::from(([10, 0, 0, 1], 1 + number));
        Identity::new(name.parse().unwrap(), 1, swim, format!("{name}:8770"), None).unwrap()
    }

    /// One member of 500.
    fn detector(own: u16) -> Swim {
        let mut swim = Swim::new(member(own), Profile::default(), 1);
        let others: Vec<_> = (0..500).filter(|it| *it != own).map(member).collect();
        swim.know(Duration::ZERO, &others, &mut Effects::default()).unwrap();
        swim
    }

    /// Member 9 sends a probe with this news. Returns the news in all packets that the receiver sends then.
    fn tell(swim: &mut Swim, news: &[Entry]) -> Vec<Entry> {
        let header = Header {
            src: member(9),
            src_incarnation: 0,
            dst: swim.identity().clone(),
            message: Message::Ping(1),
        };
        let mut out = Effects::default();
        swim.receive(Duration::ZERO, &codec::packet(&header, news).unwrap(), false, &mut out)
            .unwrap();
        out.datagrams
            .iter()
            .flat_map(|(_, packet)| codec::decode_packet(packet).unwrap().1)
            .collect()
    }

    /// Thirty suspicions that differ from those of the other rounds.
    fn suspicions(round: u16) -> Vec<Entry> {
        (0..30).map(|at| Entry::new(member(10 + 30 * round + at), 0, State::Suspect)).collect()
    }

    #[test]
    fn a_flood_of_suspicions_does_not_crowd_out_a_failure_or_a_join() {
        let transmissions = usize::from(Profile::default().config().max_transmissions.get());
        let restarted = foca::Identity::renew(&member(2)).unwrap();
        for news in [
            Entry::new(member(2), 3, State::Down),
            Entry::new(member(500), 1, State::Alive),
            Entry::new(restarted, 1, State::Alive),
        ] {
            let mut swim = detector(0);
            tell(&mut swim, &suspicions(0));
            let mut sent = tell(&mut swim, core::slice::from_ref(&news));
            sent.extend((1..16).flat_map(|round| tell(&mut swim, &suspicions(round))));
            assert_eq!(sent.iter().filter(|it| **it == news).count(), transmissions, "{news:?}");
        }
    }

    #[test]
    fn a_flood_hides_neither_the_end_of_a_suspicion_nor_an_accusation() {
        let mut swim = detector(0);
        tell(&mut swim, &suspicions(0));
        let refutation = Entry::new(member(10), 1, State::Alive);
        let sent = tell(&mut swim, &[refutation.clone(), Entry::new(member(0), 0, State::Suspect)]);
        assert!(sent.contains(&refutation));
        assert_eq!(swim.figures().refutations, 1);
    }

    /// Member 0 suspects member 2, and only the witness, member 1, passes packets between them. Returns member 0 and its timers.
    fn accuse_through(witness: Swim) -> (Swim, Vec<Timer>) {
        let mut accuser = Swim::new(member(0), Profile::default(), 1);
        let mut out = Effects::default();
        accuser.know(Duration::ZERO, &[member(1), member(2)], &mut Effects::default()).unwrap();
        let accusation = alloc::vec![Entry::new(member(2), 0, State::Suspect)];
        accuser.merge(Duration::ZERO, accusation, &mut out).unwrap();
        let timers = core::mem::take(&mut out.timers);
        let mut members = [accuser, witness, detector(2)];
        for to in [1, 2, 1, 0] {
            let address = members[to].identity().swim_address();
            let packets = core::mem::take(&mut out).datagrams;
            for (_, packet) in packets.iter().filter(|(to, _)| *to == address) {
                members[to].receive(Duration::ZERO, packet, false, &mut out).unwrap();
            }
        }
        let [accuser, ..] = members;
        (accuser, timers)
    }

    #[test]
    fn a_witness_in_a_flood_carries_a_suspicion_and_its_refutation() {
        let mut witness = detector(1);
        tell(&mut witness, &suspicions(0));
        let (accuser, _) = accuse_through(witness);
        let refutation = Entry::new(member(2), 1, State::Alive);
        assert!(accuser.foca.iter_members().any(|it| *it == refutation));
    }

    #[test]
    fn a_suspect_that_replies_to_a_witness_stays_although_its_refutation_is_old_news() {
        let mut witness = detector(1);
        tell(&mut witness, &[Entry::new(member(2), 1, State::Alive)]);
        while !tell(&mut witness, &[]).is_empty() {}
        let (mut accuser, timers) = accuse_through(witness);
        assert_eq!(timers.len(), 1);
        for timer in timers {
            accuser.fire(timer.due, timer, &mut Effects::default()).unwrap();
        }
        assert_eq!(accuser.others(), 2);
    }
}
