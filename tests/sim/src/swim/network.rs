//! Members in virtual time, on a network that loses and delays their messages.

use std::collections::{BTreeMap, HashMap};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use ringrift_cluster::membership::{
    Effects, Event, Fault, Identity, Input, Membership, Profile, TICK, Timers,
};

/// Bytes around a packet: 28 of IP and UDP, and 48 of the agent's seal.
const DATAGRAM_BYTES: usize = 76;
/// Bytes that each side sends for a call beside its message, as an estimate: a TLS handshake and the head of HTTP.
const CALL_BYTES: usize = 1_800;
/// One-way trips until a call has arrived: those of TCP, of TLS, and the request.
const CALL_TRIPS: u32 = 5;
/// TCP sends a lost segment again after this time, or later.
const RESEND: Duration = Duration::from_secs(1);
/// The first members hold the log.
const REPLICAS: usize = 3;

/// A member's process.
pub(crate) struct Node {
    pub(crate) membership: Membership,
    pub(crate) timers: Timers,
    /// Each message waits for a random time up to this before the member reads it.
    pub(crate) slowness: Duration,
    /// The process is stopped until then. Datagrams are lost meanwhile if it `is_deaf_asleep`.
    pub(crate) asleep_until: Duration,
    pub(crate) is_deaf_asleep: bool,
    tick_at: Duration,
    wake_at: Duration,
}

enum Happening {
    Wake,
    Datagram(Vec<u8>),
    Call { from: usize, message: Vec<u8> },
    Reply { from: usize, message: Vec<u8> },
}

/// A member has declared another one failed.
pub(crate) struct Verdict {
    pub(crate) at: Duration,
    pub(crate) observer: usize,
    pub(crate) failed: usize,
}

pub(crate) struct Network {
    pub(crate) now: Duration,
    /// By their numbers. The machine of a missing one is silent.
    pub(crate) nodes: BTreeMap<usize, Node>,
    /// Whether datagrams and calls get from one member to another.
    pub(crate) passes_udp: fn(usize, usize) -> bool,
    pub(crate) passes_tcp: fn(usize, usize) -> bool,
    pub(crate) verdicts: Vec<Verdict>,
    /// The first input that a member refused. Members send no such input.
    pub(crate) fault: Option<Fault>,
    pub(crate) bytes: usize,
    /// Calls by TCP, each of which costs a TLS handshake.
    pub(crate) calls: usize,
    pub(crate) chance: Xoshiro256PlusPlus,
    /// The member behind each address.
    pub(crate) addresses: HashMap<std::net::IpAddr, usize>,
    loss: f64,
    agenda: BTreeMap<(Duration, u64), (usize, Happening)>,
    planned: u64,
}

pub(crate) fn swim_address(number: usize) -> SocketAddr {
    // Addresses from 10.100.100.100 on have the same length in small and large clusters.
    let part = |digits: usize| 100 + u8::try_from(digits % 100).unwrap_or(0);
    (Ipv4Addr::new(10, part(number / 10_000), part(number / 100), part(number)), 7_947).into()
}

pub(crate) fn http_address(number: usize) -> String {
    format!("{}:8770", swim_address(number).ip())
}

pub(crate) fn identity(number: usize, generation: u64) -> Identity {
    let name = format!("gpu-{number:05}").parse().expect("a name");
    let swim = swim_address(number);
    let raft = (number < REPLICAS).then(|| format!("{}:4321", swim.ip()));
    Identity::new(name, generation, swim, http_address(number), raft).expect("an identity")
}

impl Network {
    /// A network that loses this part of all packets.
    pub(crate) fn new(seed: u64, loss: f64) -> Self {
        Self {
            now: Duration::ZERO,
            nodes: BTreeMap::new(),
            passes_udp: |_, _| true,
            passes_tcp: |_, _| true,
            verdicts: Vec::new(),
            fault: None,
            bytes: 0,
            calls: 0,
            chance: Xoshiro256PlusPlus::seed_from_u64(seed),
            addresses: HashMap::new(),
            loss,
            agenda: BTreeMap::new(),
            planned: 0,
        }
    }

    /// Starts a member that knows these others.
    pub(crate) fn start(
        &mut self,
        number: usize,
        own: Identity,
        profile: Profile,
        known: &[Identity],
    ) {
        self.addresses.insert(own.swim_address().ip(), number);
        let node = Node {
            membership: Membership::new(own, profile, self.chance.random()),
            timers: Timers::default(),
            slowness: Duration::ZERO,
            asleep_until: Duration::ZERO,
            is_deaf_asleep: false,
            tick_at: self.now + TICK,
            wake_at: Duration::MAX,
        };
        self.nodes.insert(number, node);
        self.step(number, if profile.has_swim() { Input::StartSwim(known) } else { Input::Tick });
    }

    /// Lets time pass.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(first) = self.agenda.first_entry().filter(|first| first.key().0 <= end) {
            let ((at, _), (number, happening)) = first.remove_entry();
            self.now = at;
            self.happen(number, happening);
        }
        self.now = end;
    }

    fn happen(&mut self, number: usize, happening: Happening) {
        let Some(node) = self.nodes.get_mut(&number) else { return };
        match happening {
            Happening::Wake if node.wake_at > self.now => {}
            Happening::Datagram(_) if node.asleep_until > self.now && node.is_deaf_asleep => {}
            // As in the agent, messages are read before timers fire.
            _ if node.asleep_until > self.now => {
                let at = node.asleep_until
                    + Duration::from_nanos(matches!(happening, Happening::Wake).into());
                self.plan(at, number, happening);
            }
            Happening::Wake => {
                node.wake_at = Duration::MAX;
                let input = node.timers.pop_due(self.now).map_or(Input::Tick, Input::Due);
                if matches!(input, Input::Tick) {
                    node.tick_at = self.now + TICK;
                }
                if node.membership.wants_swim() {
                    node.timers = Timers::default();
                    self.step(number, Input::StartSwim(&[]));
                } else {
                    self.step(number, input);
                }
            }
            Happening::Datagram(packet) => drop(self.step(number, Input::Datagram(&packet))),
            Happening::Call { from, message } => {
                let message = self.step(number, Input::Called(&message));
                self.bytes += CALL_BYTES + message.len();
                self.send(from, 1, Happening::Reply { from: number, message });
            }
            Happening::Reply { from, message } => {
                drop(self.step(number, Input::Replied(&http_address(from), &message)))
            }
        }
    }

    /// Gives a member an input, and carries out the effects. Returns its reply.
    pub(crate) fn step(&mut self, number: usize, input: Input<'_>) -> Vec<u8> {
        let Some(node) = self.nodes.get_mut(&number) else { return Vec::new() };
        let Effects { datagrams, calls, reply, timers, events, fault } =
            node.membership.step(self.now, input);
        self.fault = self.fault.take().or(fault);
        timers.into_iter().for_each(|timer| node.timers.insert(timer));
        let due = node
            .timers
            .next_due(node.membership.is_quiet())
            .unwrap_or(Duration::MAX)
            .min(node.tick_at)
            .max(self.now);
        if due < node.wake_at {
            node.wake_at = due;
            self.plan(due, number, Happening::Wake);
        }
        for event in events {
            if let Event::Down(member) = event
                && let Some(failed) = self.number_at(member.swim_address())
            {
                self.verdicts.push(Verdict { at: self.now, observer: number, failed });
            }
        }
        for (to, packet) in datagrams {
            self.bytes += DATAGRAM_BYTES + packet.len();
            if let Some(to) = self.number_at(to).filter(|to| (self.passes_udp)(number, *to)) {
                self.send(to, 1, Happening::Datagram(packet));
            }
        }
        for (to, message) in calls {
            self.calls += 1;
            self.bytes += CALL_BYTES + message.len();
            let to = to.parse().ok().and_then(|to| self.number_at(to));
            if let Some(to) = to.filter(|to| (self.passes_tcp)(number, *to)) {
                self.send(to, CALL_TRIPS, Happening::Call { from: number, message });
            }
        }
        reply
    }

    fn number_at(&self, address: SocketAddr) -> Option<usize> {
        self.addresses.get(&address.ip()).copied()
    }

    fn send(&mut self, to: usize, trips: u32, happening: Happening) {
        let Some(node) = self.nodes.get(&to) else { return };
        let mut at = self.now + node.slowness.mul_f64(self.chance.random());
        for trip in 1..=trips {
            at += Duration::from_micros(self.chance.random_range(300..1_500));
            match (self.chance.random_bool(self.loss), &happening) {
                (true, Happening::Datagram(_)) => return,
                // An agent gives a handshake up before TCP would send again.
                (true, _) if trip < trips => return,
                (true, _) => at += RESEND,
                (false, _) => {}
            }
        }
        self.plan(at, to, happening);
    }

    fn plan(&mut self, at: Duration, number: usize, happening: Happening) {
        self.planned += 1;
        self.agenda.insert((at, self.planned), (number, happening));
    }
}
