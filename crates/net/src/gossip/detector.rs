//! The loop that owns the machine: wait for an event, step, carry out the effects.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use ringrift_auth::{Authenticator, Port};
use ringrift_cluster::membership::{
    Effects, Event, Fault, Health, Input, Member, Membership, Mode, PACKET_BYTES_MAX, TICK, Timers,
};
use tokio::sync::{mpsc, watch};

use super::envelope::{self, Envelope, Unopened};
use super::inbox::{GossipInbox, GossipSender, REQUESTS_MAX, Request};
use super::seeds::{self, Seeds};
use crate::detours::Detours;
use crate::peers::Peers;

/// Room for the largest datagram that may be ours, and a byte by which a larger one shows itself.
const DATAGRAM_BYTES: usize = PACKET_BYTES_MAX + envelope::OVERHEAD_BYTES + 1;
/// Datagrams read in one turn before timers are looked at: a flood must not stop the probing.
const RECEIVE_BATCH: usize = 256;
/// Timers fired in one turn before the socket is looked at again.
const FIRE_BATCH: usize = 64;
/// Shortest time between two comparisons of the roster with the published one. A suspicion changes the roster without an
/// event, so the detector compares after steps. It does not wake for this alone.
const COMPARE_PERIOD: Duration = Duration::from_millis(100);
/// A longer roster waits for that comparison even after an event: a copy for each member of a wave would take quadratic time.
const PROMPT_ROSTER_MAX: usize = 100;
/// Attempts to join without an answer between two lines in the log.
const ATTEMPTS_PER_WARNING: u32 = 16;

/// Where the detector tells what it knows.
#[derive(Debug)]
pub(super) struct Publish {
    pub(super) roster: watch::Sender<Arc<[Member]>>,
    pub(super) changes: watch::Sender<u64>,
    pub(super) generation: watch::Sender<u64>,
    /// With the reason for which SWIM does not run, if it should.
    pub(super) health: watch::Sender<(Health, Option<String>)>,
    pub(super) calls: mpsc::Sender<(String, Vec<u8>)>,
}

/// The machine with its surroundings.
#[derive(Debug)]
pub(super) struct Detector {
    machine: Membership,
    timers: Timers,
    envelope: Envelope,
    authenticator: Authenticator,
    detours: Detours,
    /// The address of the socket. There is no socket while SWIM does not run.
    listen: SocketAddr,
    socket: Option<UdpSocket>,
    problem: Option<String>,
    tick_at: Duration,
    publish: Publish,
    seeds: Seeds,
    fingerprint: u64,
    /// When the next comparison may be made.
    compare_at: Duration,
    /// Whether there was a step since the last comparison.
    has_stepped: bool,
    /// Where a look-up of the seeds sends what it found.
    sender: Weak<GossipSender>,
    /// The last look-up. Another one begins when it has ended.
    look_up: Option<JoinHandle<()>>,
}

impl Detector {
    pub(super) fn new(
        machine: Membership,
        envelope: Envelope,
        peers: &Peers,
        listen: SocketAddr,
        socket: Option<UdpSocket>,
        publish: Publish,
        sender: Weak<GossipSender>,
    ) -> Self {
        Self {
            fingerprint: machine.fingerprint(),
            machine,
            timers: Timers::default(),
            envelope,
            authenticator: peers.authenticator().clone(),
            detours: peers.detours().clone(),
            listen,
            socket,
            problem: None,
            tick_at: Duration::ZERO,
            publish,
            seeds: Seeds::default(),
            compare_at: Duration::ZERO,
            has_stepped: false,
            sender,
            look_up: None,
        }
    }

    /// Runs until the last handle is dropped or asks to leave.
    pub(super) fn run(mut self, mut inbox: GossipInbox) {
        let mut buffer = vec![0; DATAGRAM_BYTES];
        while inbox.wait(self.socket.as_ref(), self.pause()) {
            for request in std::iter::from_fn(|| inbox.next()).take(REQUESTS_MAX) {
                match request {
                    Request::Leave => {
                        self.step(Input::Leave);
                        // The port must be free when the farewell is over.
                        self.socket = None;
                        return self.publish_roster();
                    }
                    Request::Join(names) => self.seeds.add(names, self.now()),
                    Request::Announce(address) => drop(self.step(Input::Join(address))),
                    Request::Found(addresses) => {
                        for address in addresses {
                            self.step(Input::Join(address));
                        }
                    }
                    Request::Cluster(name) => self.envelope.set_cluster(&name),
                    Request::Switch(mode) => self.switch(mode),
                    Request::Meet(address) => drop(self.step(Input::Meet(&address))),
                    Request::Called(message, reply) => {
                        drop(reply.send(self.step(Input::Called(&message))))
                    }
                    Request::Replied(address, reply) => {
                        drop(self.step(Input::Replied(&address, &reply)))
                    }
                    Request::Refused(address) => drop(self.step(Input::Refused(&address))),
                }
            }
            // Packets that have arrived are read before timers fire. After a pause of this process the
            // replies are in the socket, and no member should be suspected because of our own absence.
            self.receive(&mut buffer);
            self.fire();
            // A tick that is nearly due needs no wake of its own.
            if self.now() + TICK / 4 >= self.tick_at {
                self.tick();
            }
            self.look_up_seeds();
            self.publish_if_changed();
        }
    }

    fn now(&self) -> Duration {
        self.authenticator.clock().monotonic()
    }

    fn pause(&self) -> Duration {
        let seeds = if self.may_look_up() { self.seeds.next_at() } else { None };
        let due = [self.timers.next_due(self.machine.is_quiet()), seeds];
        due.into_iter().flatten().fold(self.tick_at, Duration::min).saturating_sub(self.now())
    }

    /// Lets time pass for the machine, starts SWIM if that is due, and publishes the health.
    pub(super) fn tick(&mut self) {
        self.tick_at = self.now() + TICK;
        self.step(Input::Tick);
        if self.machine.wants_swim() {
            match self.socket.take().map_or_else(|| bind(self.listen), Ok) {
                Ok(socket) => {
                    self.socket = Some(socket);
                    self.problem = None;
                    self.step(Input::StartSwim(&[]));
                }
                Err(error) => {
                    self.step(Input::StopSwim);
                    self.note_problem(format!("cannot listen on {} (UDP): {error}", self.listen));
                }
            }
            self.publish_roster();
        }
        self.publish.health.send_replace((self.machine.health(), self.problem.clone()));
        let generation = self.machine.identity().generation();
        self.publish
            .generation
            .send_if_modified(|held| std::mem::replace(held, generation) != generation);
    }

    fn switch(&mut self, mode: Mode) {
        let before = self.machine.health().mode;
        let effects = self.machine.step(self.now(), Input::Switch(mode));
        self.carry_out(effects);
        if self.machine.health().mode == before {
            return;
        }
        tracing::info!(?mode, "the mode of membership has changed");
        if mode == Mode::Http {
            self.socket = None;
            self.timers = Timers::default();
            self.problem = None;
        }
        self.tick();
    }

    fn note_problem(&mut self, problem: String) {
        if self.problem.as_ref() != Some(&problem) {
            tracing::warn!(problem, "swim is not running; using heartbeats until it restarts");
        }
        self.socket = None;
        self.timers = Timers::default();
        self.problem = Some(problem);
    }

    fn receive(&mut self, buffer: &mut [u8]) {
        for _ in 0..RECEIVE_BATCH {
            let Some(socket) = &self.socket else { return };
            match socket.recv_from(buffer) {
                Ok((length, from)) => match self.envelope.open(&buffer[..length]) {
                    Ok(packet) => drop(self.step(Input::Datagram(&packet))),
                    Err(reason) => {
                        if reason == Unopened::OtherSecret {
                            self.authenticator.turn_away(from.ip(), Port::Gossip);
                        }
                        tracing::debug!(%from, length, ?reason, "ignored a datagram");
                    }
                },
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // Linux reports here that an earlier datagram of ours was refused: its addressee is
                // gone, which the probes find out by themselves.
                Err(error) => tracing::debug!(%error, "the gossip socket passed on an error"),
            }
        }
    }

    fn fire(&mut self) {
        for _ in 0..FIRE_BATCH {
            let Some(timer) = self.timers.pop_due(self.now()) else {
                return;
            };
            self.step(Input::Due(timer));
        }
    }

    /// Returns the reply to a call.
    fn step(&mut self, input: Input<'_>) -> Vec<u8> {
        let now = self.now();
        let had_swim = self.machine.health().swim.is_some();
        // After a panic the state of SWIM is dropped, so it does not matter what it was.
        let effects = catch_unwind(AssertUnwindSafe(|| self.machine.step(now, input)));
        let effects = effects.unwrap_or_else(|_printed| self.machine.step(now, Input::StopSwim));
        if had_swim && self.machine.health().swim.is_none() {
            self.note_problem("it stopped probing, which is a fault of this program".to_owned());
        }
        self.carry_out(effects)
    }

    fn carry_out(&mut self, effects: Effects) -> Vec<u8> {
        let Effects { datagrams, calls, reply, timers, events, fault } = effects;
        self.has_stepped = true;
        match fault {
            Some(fault @ Fault::Step(_)) => tracing::warn!(%fault, "a step of membership failed"),
            Some(fault @ (Fault::Packet(_) | Fault::Full)) => {
                tracing::debug!(%fault, "ignored a packet")
            }
            None => {}
        }
        for timer in timers {
            self.timers.insert(timer);
        }
        for (to, packet) in datagrams {
            // A full socket loses the datagram, as any network may.
            if let (Some(socket), Some(datagram)) = (&self.socket, self.envelope.seal(&packet))
                && let Err(error) =
                    socket.send_to(&datagram, self.detours.resolve_for_datagrams(to))
            {
                tracing::debug!(%to, %error, "could not send a datagram");
            }
        }
        for call in calls {
            let _lost_if_full = self.publish.calls.try_send(call);
        }
        if !events.is_empty() {
            events.into_iter().for_each(Self::tell);
            if self.publish.roster.borrow().len() <= PROMPT_ROSTER_MAX {
                self.publish_roster();
            }
        }
        reply
    }

    fn tell(event: Event) {
        match event {
            Event::Up(member) => tracing::info!(
                node = %member.node_id(), address = %member.swim_address(), "member is up"
            ),
            Event::Down(member) => tracing::info!(
                node = %member.node_id(), address = %member.swim_address(), "member failed or left"
            ),
            Event::Renamed { before, after } => tracing::info!(
                node = %after.node_id(), generation = after.generation(),
                before = %before.node_id(), "member came back under a later generation"
            ),
            Event::Renewed { generation } => {
                tracing::warn!(
                    generation,
                    "other members had declared this agent failed; it rejoined. If they cannot connect to it, it needs --behind-nat or --advertise HOST:PORT"
                );
            }
            Event::UdpBlocked(member) => tracing::warn!(
                node = %member.node_id(), address = %member.swim_address(),
                "udp does not reach a member, so probes go by tcp; is a firewall between? Behind NAT, an agent needs --behind-nat or --advertise HOST:PORT"
            ),
        }
    }

    fn may_look_up(&self) -> bool {
        self.socket.is_some() && self.look_up.as_ref().is_none_or(JoinHandle::is_finished)
    }

    fn look_up_seeds(&mut self) {
        if !self.may_look_up() {
            return;
        }
        let alone = self.machine.others() == 0;
        let Some(names) = self.seeds.take_due(self.now(), alone) else {
            return;
        };
        if alone && self.seeds.failures().is_multiple_of(ATTEMPTS_PER_WARNING) {
            tracing::warn!(seeds = ?names, attempts = self.seeds.failures(), "no seed has replied yet");
        }
        let sender = self.sender.clone();
        let look_up = std::thread::Builder::new().name("seeds".to_owned()).spawn(move || {
            let addresses = seeds::resolve(names);
            if let Some(sender) = sender.upgrade() {
                sender.found(addresses);
            }
        });
        match look_up {
            Ok(look_up) => self.look_up = Some(look_up),
            Err(error) => tracing::warn!(%error, "no thread can look up the seeds, will try again"),
        }
    }

    fn publish_if_changed(&mut self) {
        let now = self.now();
        if self.has_stepped && now >= self.compare_at {
            self.has_stepped = false;
            // Under overload, suspicions change the roster all the time.
            let slowness = self.machine.health().swim.map_or(1, |swim| swim.doubt + 1);
            self.compare_at = now.saturating_add(COMPARE_PERIOD * slowness);
            self.publish_roster();
        }
    }

    fn publish_roster(&mut self) {
        let fingerprint = self.machine.fingerprint();
        if fingerprint == self.fingerprint {
            return;
        }
        self.fingerprint = fingerprint;
        self.publish.roster.send_replace(Arc::from(self.machine.roster()));
        self.publish.changes.send_modify(|changes| *changes = changes.saturating_add(1));
    }
}

/// Opens the socket of SWIM.
pub(super) fn bind(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(address)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}
