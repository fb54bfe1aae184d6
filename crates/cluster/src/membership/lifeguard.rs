//! Watches foca's probes, and keeps a slow or cut-off member from blaming others. The ideas are those of Lifeguard (Dadgar,
//! Phillips and Currey, 2018).
//!
//! Example: a probes b, and gets no reply. It repeats the probe by TCP, and asks c, d and e to try. These witnesses confirm
//! that they got the request. If b stays silent and two have confirmed, b has 2 s to refute the suspicion. If none has, the
//! fault is most likely that of a: b gets 6 s, and a doubts itself and probes more slowly.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use foca::{Header, Message, Notification};

use super::call::Call;
use super::codec::{self, CodecError, Entry, PACKET_BYTES_MAX};
use super::identity::Identity;
use super::step::{Effects, Event};
use super::timers::Timer;

/// The most that a member may doubt itself: nine times slower timers. Beyond that it would be no detector any more.
const DOUBT_MAX: u32 = 8;
/// Witnesses that make a suspicion as short as it can be. Three are asked, so one lost packet costs no time.
const WITNESSES_NEEDED: usize = 2;
/// A suspicion without any witness lasts so many times as long.
pub(super) const UNCONFIRMED_FACTOR: u32 = 3;
/// Probes in a row that only TCP got through, after which UDP counts as blocked.
const TCP_PROBES_MIN: u8 = 3;

/// The work of SWIM since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SwimFigures {
    /// 0 to 8. It grows with each sign that this member is slow, and shrinks with each good probe. Probes, gossip and suspicions
    /// take (1 + doubt) times as long.
    pub doubt: u32,
    /// Probes that were sent.
    pub probes: u64,
    /// Probes that were repeated by TCP and through witnesses.
    pub probes_repeated: u64,
    /// Probes without any reply.
    pub probes_failed: u64,
    /// Suspicions of this member that it has refuted.
    pub refutations: u64,
}

/// The present probe.
#[derive(Debug)]
struct Probe {
    target: Identity,
    number: u8,
    packet: Vec<u8>,
    has_reply: bool,
    /// The wait for a direct reply is over.
    is_late: bool,
    /// Witnesses that have not confirmed the request yet, and the number of the others.
    asked: Vec<Identity>,
    confirmed: usize,
    /// The machine of the target has said that no agent listens there.
    was_refused: bool,
}

impl Probe {
    /// How many times as long as usual a suspicion of the target lasts.
    fn patience(&self) -> u32 {
        if self.was_refused || self.asked.is_empty() || self.confirmed >= WITNESSES_NEEDED {
            1
        } else {
            UNCONFIRMED_FACTOR - u32::from(self.confirmed > 0)
        }
    }
}

/// A suspicion whose timer runs here.
#[derive(Debug)]
pub(super) struct Suspicion {
    pub(super) member: Entry,
    /// Whether a packet of the member has come since. Then it is slow and not dead, and gets more time once.
    pub(super) was_heard: bool,
}

/// The state beside foca's own.
#[derive(Debug, Default)]
pub(super) struct Lifeguard {
    pub(super) figures: SwimFigures,
    /// foca's number for the life of this member, and for its valid timers.
    pub(super) incarnation: u16,
    pub(super) token: foca::TimerToken,
    /// By the key of the address, so at most one for each member.
    pub(super) suspicions: BTreeMap<u64, Suspicion>,
    /// For each working member, the probes in a row that only TCP got through.
    tcp_probes: BTreeMap<u64, u8>,
    /// Whether the last reply of any member came by UDP.
    hears_udp: bool,
    probe: Option<Probe>,
}

impl Lifeguard {
    pub(super) fn doubt_more(&mut self) {
        self.figures.doubt = (self.figures.doubt + 1).min(DOUBT_MAX);
    }

    pub(super) fn has_reply(&self) -> bool {
        self.probe.as_ref().is_some_and(|it| it.has_reply)
    }

    pub(super) fn is_udp_blocked(&self, member: &Identity) -> bool {
        self.tcp_probes.get(&member.key()).is_some_and(|probes| *probes >= TCP_PROBES_MIN)
    }

    pub(super) fn note_refusal(&mut self, address: &str) {
        if let Some(probe) =
            self.probe.as_mut().filter(|probe| probe.target.http_address() == address)
        {
            probe.was_refused = true;
        }
    }

    /// A member that doubts itself while UDP works relies on witnesses: the TLS handshakes of a busy cluster would make more
    /// probes late.
    fn may_call(&self, member: &Identity) -> bool {
        self.figures.doubt == 0 || !self.hears_udp || self.tcp_probes.contains_key(&member.key())
    }

    /// Sends the present probe by TCP, unless it has a reply.
    pub(super) fn repeat_probe(&mut self, out: &mut Effects) -> Result<(), CodecError> {
        let may_call = self.probe.as_ref().is_some_and(|probe| self.may_call(&probe.target));
        if let Some(probe) = self.probe.as_mut().filter(|probe| !probe.has_reply) {
            self.figures.probes_repeated += 1;
            probe.is_late = true;
            if !may_call {
                return Ok(());
            }
            out.calls
                .push((probe.target.http_address().into(), Call::Packet(&probe.packet).encode()?));
        }
        Ok(())
    }

    /// Tells each suspected member of the suspicion by UDP, by TCP and through a witness, since gossip may be slow or
    /// full. Its reply is the refutation.
    pub(super) fn tell_suspects(
        &self,
        own: &Identity,
        witness: Option<&Identity>,
        out: &mut Effects,
    ) -> Result<(), CodecError> {
        // The reply must not be taken for that to the present probe.
        let probe_number = self.probe.as_ref().map_or(0, |probe| probe.number.wrapping_sub(1));
        for Suspicion { member, was_heard: _ } in self.suspicions.values() {
            let packet_to = |dst: &Identity, message| {
                let src = own.clone();
                let dst = dst.clone();
                let header = Header { src, src_incarnation: self.incarnation, dst, message };
                codec::packet(&header, core::slice::from_ref(member))
            };
            let packet = packet_to(member.id(), Message::Ping(probe_number))?;
            if self.may_call(member.id()) {
                out.calls
                    .push((member.id().http_address().into(), Call::Packet(&packet).encode()?));
            }
            out.datagrams.push((member.id().swim_address(), packet));
            if let Some(witness) = witness {
                let request = Message::PingReq { target: member.id().clone(), probe_number };
                let packet = packet_to(witness, request)?;
                // Four identities exceed the limit if their names and addresses have 100 bytes each.
                if packet.len() <= PACKET_BYTES_MAX {
                    out.datagrams.push((witness.swim_address(), packet));
                }
            }
        }
        Ok(())
    }
}

/// Turns the calls of foca in one step into [`Effects`].
pub(super) struct Runtime<'a> {
    pub(super) now: Duration,
    /// Whether the packet of this step came by TCP.
    pub(super) is_tcp: bool,
    pub(super) guard: &'a mut Lifeguard,
    pub(super) out: &'a mut Effects,
}

impl Runtime<'_> {
    /// Starts the timer of a suspicion.
    pub(super) fn suspect(&mut self, member: Entry, wait: Duration) {
        let member_id = member.id().clone();
        let incarnation = member.incarnation();
        let token = self.guard.token;
        if self.guard.suspicions.get(&member_id.key()).is_none_or(|held| held.member != member) {
            self.guard.suspicions.insert(member_id.key(), Suspicion { member, was_heard: false });
        }
        self.set(foca::Timer::ChangeSuspectToDown { member_id, incarnation, token }, wait);
    }

    fn set(&mut self, event: foca::Timer<Identity>, wait: Duration) {
        self.out.timers.push(Timer { due: self.now.saturating_add(wait), graced: false, event });
    }

    fn received(&mut self, Header { src, message, .. }: &Header<Identity>) {
        let Lifeguard { figures, suspicions, tcp_probes, hears_udp, probe, .. } = &mut *self.guard;
        if let Some(suspicion) = suspicions.get_mut(&src.key()) {
            suspicion.was_heard = true;
        }
        // A witness has reached the suspect. The refutation may not follow, if the witness had heard it long before.
        if let Message::ForwardedAck { origin, .. } = message {
            suspicions.remove(&origin.key());
        }
        let Message::Ack(number) = message else { return };
        *hears_udp = !self.is_tcp;
        if !self.is_tcp {
            tcp_probes.remove(&src.key());
        }
        let Some(probe) = probe.as_mut().filter(|probe| probe.number == *number) else { return };
        probe.confirmed += probe.asked.extract_if(.., |witness| witness == src).count();
        if probe.target != *src || core::mem::replace(&mut probe.has_reply, true) {
            return;
        }
        if probe.is_late && !self.is_tcp {
            return self.guard.doubt_more();
        }
        figures.doubt = figures.doubt.saturating_sub(1);
        if self.is_tcp {
            let probes = tcp_probes.entry(src.key()).or_default();
            *probes = probes.saturating_add(1);
            if *probes == TCP_PROBES_MIN {
                self.out.events.push(Event::UdpBlocked(src.clone()));
            }
        }
    }

    fn sent(&mut self, header: &Header<Identity>) {
        if header.src_incarnation
            > core::mem::replace(&mut self.guard.incarnation, header.src_incarnation)
        {
            self.guard.figures.refutations += 1;
            self.guard.doubt_more();
        }
        match (&header.message, &mut self.guard.probe) {
            (Message::Ping(number), probe) => {
                self.guard.figures.probes += 1;
                *probe = self.out.datagrams.last().map(|(_, packet)| Probe {
                    target: header.dst.clone(),
                    number: *number,
                    packet: packet.clone(),
                    has_reply: false,
                    is_late: false,
                    asked: Vec::new(),
                    confirmed: 0,
                    was_refused: false,
                });
            }
            (Message::PingReq { .. }, Some(probe)) => probe.asked.push(header.dst.clone()),
            // This member is a witness. foca ignores an acknowledgement that does not come from the target of its probe.
            (Message::IndirectPing { origin, probe_number }, _) => {
                let receipt = Header {
                    dst: origin.clone(),
                    message: Message::Ack(*probe_number),
                    ..header.clone()
                };
                self.out
                    .datagrams
                    .extend(codec::packet(&receipt, &[]).map(|it| (origin.swim_address(), it)));
            }
            _ => {}
        }
    }
}

impl foca::Runtime<Identity> for Runtime<'_> {
    fn notify(&mut self, notification: Notification<'_, Identity>) {
        let event = match notification {
            Notification::MemberUp(member) => Event::Up(member.clone()),
            Notification::MemberDown(member) => {
                self.guard.tcp_probes.remove(&member.key());
                Event::Down(member.clone())
            }
            Notification::Rename(before, after) => {
                Event::Renamed { before: before.clone(), after: after.clone() }
            }
            Notification::Rejoin(own) => {
                // foca has dropped its timers.
                self.guard.suspicions.clear();
                self.guard.incarnation = 0;
                self.guard.probe = None;
                Event::Renewed { generation: own.generation() }
            }
            Notification::DataReceived(header) => return self.received(header),
            Notification::DataSent(header) => return self.sent(header),
            Notification::ProbeFailed(..) => return self.guard.figures.probes_failed += 1,
            Notification::Active | Notification::Idle | Notification::Defunct => return,
        };
        self.out.events.push(event);
    }

    fn send_to(&mut self, to: Identity, data: &[u8]) {
        self.out.datagrams.push((to.swim_address(), data.to_vec()));
    }

    fn submit_after(&mut self, event: foca::Timer<Identity>, after: Duration) {
        let slowness = self.guard.figures.doubt + 1;
        match event {
            // The present probe has failed.
            foca::Timer::ChangeSuspectToDown { member_id, incarnation, token: _ } => {
                let probe = self.guard.probe.take();
                let patience = probe.as_ref().map_or(UNCONFIRMED_FACTOR, Probe::patience);
                if probe.is_none_or(|probe| probe.confirmed == 0 && !probe.was_refused) {
                    self.guard.doubt_more();
                }
                let member = Entry::new(member_id, incarnation, foca::State::Suspect);
                self.suspect(member, after * patience.max(slowness));
            }
            foca::Timer::ProbeRandomMember(token) => {
                self.guard.token = token;
                self.set(event, after * slowness);
            }
            foca::Timer::SendIndirectProbe { .. } | foca::Timer::PeriodicGossip(_) => {
                self.set(event, after * slowness)
            }
            _ => self.set(event, after),
        }
    }
}
