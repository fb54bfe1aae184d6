//! Runs tasks on machines without an agent, over SSH.
//!
//! ```text
//! gpu-1: ringrift-agent --ssh anna@box         box: nothing is installed
//!   ssh anna@box                       ─────▶  takes a copy of this program, once for each version
//!   ssh -L ... -R ... anna@box         ─────▶  runs it as an agent
//!   gossips for it, takes its requests ◀─────  claims tasks, runs them, reports results
//! ```
//!
//! If the connection breaks, tasks go on for some seconds, and a new connection finds them: [`crate::settings::tethered`].

mod program;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use futures::future::BoxFuture;
use program::Programs;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ringrift_auth::Authenticator;
use ringrift_net::detours::Detours;
use ringrift_net::gossip::{Gossip, GossipConfig, Profile};
use ringrift_net::peers::Peers;
use ringrift_system::backoff::Backoff;
use ringrift_wire::status::Join;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::join::Joiner;
use crate::settings::config::{Entry, Ssh, SshHost, host_and_port, own_address};
use crate::settings::tethered::{BEAT, COMMAND, LEFT, READY, Settings};

/// First and longest pause between two connections.
const PAUSE_FIRST: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// A connection that lasted so long was a good one, and the next follows soon.
const GOOD_AFTER: Duration = Duration::from_secs(60);
/// How long a machine without a connection seems alive to others. So long its tasks go on.
const MISSED_AFTER: Duration = Duration::from_secs(15);
/// Two ports on the other machine and one here are free among these, most likely. If not, the next connection takes others.
/// Systems use higher ones for outgoing connections.
const PORTS: std::ops::Range<u16> = 20_000..32_000;
/// It must not ask for passwords, and not share the connection of a person. The machine gets the cluster's secret, so its key
/// must be known. A dead connection ends after 12 seconds.
const OPTIONS: [&str; 9] = [
    "-T",
    "-oBatchMode=yes",
    "-oStrictHostKeyChecking=yes",
    "-oControlMaster=no",
    "-oControlPath=none",
    "-oConnectTimeout=10",
    "-oServerAliveInterval=4",
    "-oServerAliveCountMax=3",
    "-oExitOnForwardFailure=yes",
];
/// Printed there after the agent has ended. The connection itself stays as long as any task can write to it.
const ENDED: &str = "ended";
/// Longer lines come in parts.
const LINE_BYTES_MAX: u64 = 4_096;
const LINES_WAITING_MAX: usize = 16;
/// The error of an agent that has ended comes by another stream, a moment later.
const LAST_WORDS: Duration = Duration::from_millis(100);

/// The machines of `--ssh`.
#[derive(Debug, Clone)]
pub struct SshMachines {
    pub ssh: Ssh,
    pub membership: Profile,
    /// Where this agent serves HTTP.
    pub http: SocketAddr,
    /// Where others find it.
    pub advertise: String,
    /// The advertised address of its gossip, and the one that it listens on.
    pub swim: SocketAddr,
    pub swim_listen: SocketAddr,
    pub match_program: Option<PathBuf>,
    pub authenticator: Authenticator,
    /// This agent and its machines reach each other directly, since a firewall may close the ports of its advertised address.
    pub detours: Detours,
    /// Seed of ports and pauses.
    pub chance: u64,
}

impl SshMachines {
    /// Keeps a connection to each of them until `stop` is cancelled.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if self.ssh.hosts.is_empty() {
                return;
            }
            let programs = match Programs::find(self.match_program.clone()).await {
                Ok(programs) => programs,
                Err(error) => {
                    tracing::error!(%error, "cannot read this program, so no machine gets it over SSH");
                    return;
                }
            };
            let head = host_and_port(&self.advertise, self.http.port());
            self.detours.add(&head, &own_address(self.http).to_string());
            self.detours.add_for_datagrams(self.swim, own_address(self.swim_listen));
            let mut kept = JoinSet::new();
            for (number, host) in (0_u64..).zip(self.ssh.hosts.clone()) {
                let chance = StdRng::seed_from_u64(self.chance.wrapping_add(number));
                let machine = Machine {
                    host,
                    machines: self.clone(),
                    chance,
                    gossip: None,
                    seen: Duration::ZERO,
                    has_left: false,
                };
                kept.spawn(machine.keep(programs.clone(), stop.clone()));
            }
            while kept.join_next().await.is_some() {}
        })
    }
}

struct Machine {
    host: SshHost,
    machines: SshMachines,
    chance: StdRng,
    /// Lets it appear in the cluster: `ssh` does not carry UDP.
    gossip: Option<Gossip>,
    /// When the last connection lived, by the monotonic clock.
    seen: Duration,
    has_left: bool,
}

impl Machine {
    async fn keep(mut self, programs: Programs, stop: CancellationToken) {
        let name = self.host.node_id.clone();
        let clock = self.machines.authenticator.clock();
        let mut backoff = Backoff::new(PAUSE_FIRST, PAUSE_MAX);
        loop {
            let begun = clock.monotonic();
            let reason = tokio::select! {
                () = stop.cancelled() => break,
                reason = self.connect(&programs) => reason,
            };
            if self.has_left {
                tracing::info!(host = %name, "a machine has left; remove it from --ssh");
                break;
            }
            let advice = advice(&reason);
            tracing::warn!(host = %name, reason, advice, "no connection over SSH; will try again");
            let now = clock.monotonic();
            if now.saturating_sub(begun) > GOOD_AFTER {
                backoff.reset();
            }
            if now.saturating_sub(self.seen) > MISSED_AFTER {
                self.end_gossip();
            }
            tokio::select! {
                () = stop.cancelled() => break,
                () = tokio::time::sleep(backoff.pause().mul_f64(self.chance.random_range(0.5..1.0))) => {}
            }
        }
        if let Some(gossip) = self.gossip {
            gossip.leave().await;
        }
    }

    fn end_gossip(&mut self) {
        if let Some(gossip) = self.gossip.take() {
            self.machines.detours.remove_for_datagrams(gossip.advertised_address());
        }
    }

    /// Connects once. Returns why the connection has ended.
    async fn connect(&mut self, programs: &Programs) -> String {
        let folder = match programs.install(|options, remote| self.ssh(options, remote)).await {
            Ok(folder) => folder,
            Err(error) => return error,
        };
        let first = self.chance.random_range(PORTS);
        let there = first;
        let back = first + 1;
        let here = SocketAddr::new(self.machines.http.ip(), first + 2);
        let options = [
            format!("-L{here}:127.0.0.1:{there}"),
            format!("-R127.0.0.1:{back}:{}", own_address(self.machines.http)),
        ];
        let remote = format!("{folder}/ringrift-agent {COMMAND}; echo {ENDED}");
        let mut command = self.ssh(&options, &remote);
        let streams = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let settings = Settings {
            words: self.host.words(there),
            upstream: format!("127.0.0.1:{back}"),
            secret: self.machines.authenticator.trust().secrets().lines(),
        };
        let advertised = host_and_port(&self.machines.advertise, here.port());
        self.machines.detours.add(&advertised, &own_address(here).to_string());
        let reason = match streams.spawn() {
            Ok(child) => self.hold(child, &settings, here.port()).await,
            Err(error) => format!("{}: {error}", self.machines.ssh.command.join(" ")),
        };
        self.machines.detours.remove(&advertised);
        reason
    }

    /// The command that runs `remote` on the machine.
    fn ssh(&self, options: &[String], remote: &str) -> Command {
        let (program, words) = self.machines.ssh.command.split_first().unzip();
        let mut command = Command::new(program.map_or("ssh", String::as_str));
        command.args(words.unwrap_or_default()).args(OPTIONS).args(options);
        command.args(["--", &self.host.destination, remote]);
        // Ctrl-C at the agent's terminal must not reach it.
        command.process_group(0).kill_on_drop(true);
        command
    }

    /// Gives the agent there its settings, and shows it that the connection lives.
    async fn hold(&mut self, mut child: Child, settings: &Settings, port: u16) -> String {
        let (Some(mut stdin), Some(stdout), Some(stderr)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return "ssh has no standard streams".to_owned();
        };
        let mut told = lines(stdout);
        let mut complaints = lines(stderr);
        let mut last = "the connection ended".to_owned();
        // The first byte must not come before the settings.
        let mut beat = tokio::time::interval(BEAT);
        let mut has_settings = false;
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(line) = told.recv() => match line.as_str() {
                    READY => match self.begin(&mut stdin, settings, port).await {
                        Ok(()) => has_settings = true,
                        Err(reason) => return reason,
                    },
                    LEFT => self.has_left = true,
                    ENDED => {
                        while let Ok(Some(line)) = tokio::time::timeout(LAST_WORDS, complaints.recv()).await {
                            last = line;
                        }
                        return last;
                    }
                    line => tracing::info!(host = %self.host.node_id, line, "runs tasks over SSH"),
                },
                complaint = complaints.recv() => match complaint {
                    Some(line) => {
                        tracing::debug!(host = %self.host.node_id, line, "an agent over SSH");
                        last = line;
                    }
                    None => {
                        while let Ok(Some(line)) = tokio::time::timeout(LAST_WORDS, told.recv()).await {
                            self.has_left |= line == LEFT;
                        }
                        return last;
                    }
                },
                _ = beat.tick(), if has_settings => {
                    self.seen = self.machines.authenticator.clock().monotonic();
                    if self.machines.authenticator.trust().secrets().lines() != settings.secret {
                        return "the secret has changed".to_owned();
                    }
                    // If it has gone, its last words follow.
                    let _gone = stdin.write_all(b"\n").await;
                }
            }
        }
    }

    /// Lets the machine appear in the cluster, and its agent begin. If another agent has the same name, it does not.
    async fn begin(
        &mut self,
        stdin: &mut ChildStdin,
        settings: &Settings,
        port: u16,
    ) -> Result<(), String> {
        // Two that gossip under one name would fight each other.
        self.end_gossip();
        let (joiner, obstacle) = self.joiner(port)?;
        let gossip = joiner.gossip.clone();
        let joined = tokio::time::timeout(BEAT, joiner.run(CancellationToken::new())).await;
        if !matches!(joined, Ok(Ok(_))) {
            let obstacle = obstacle.borrow().clone();
            return Err(obstacle.unwrap_or_else(|| "the cluster does not reply".to_owned()));
        }
        let via = own_address(gossip.listen_address());
        self.machines.detours.add_for_datagrams(gossip.advertised_address(), via);
        self.gossip = Some(gossip);
        let line = serde_json::to_string(settings).map_err(|error| error.to_string())? + "\n";
        stdin.write_all(line.as_bytes()).await.map_err(|error| error.to_string())
    }

    /// Also returns where it says why the machine cannot join.
    fn joiner(&self, port: u16) -> Result<(Joiner, watch::Receiver<Option<String>>), String> {
        let SshMachines { http, advertise, swim, authenticator, chance, .. } = &self.machines;
        let node_id = &self.host.node_id;
        let http_address = host_and_port(advertise, port);
        let gossip = GossipConfig {
            node_id: node_id.clone(),
            cluster: String::new(),
            listen: SocketAddr::new(http.ip(), 0),
            advertise: Some(SocketAddr::new(swim.ip(), 0)),
            http_address: http_address.clone(),
            raft_address: None,
            generation: authenticator.clock().wall().0,
            profile: self.machines.membership,
        };
        let peers =
            Peers::new(authenticator.clone(), gossip.profile).map_err(|error| error.to_string())?;
        let gossip = Gossip::start(gossip, peers.with_detours(self.machines.detours.clone()))
            .map_err(|error| error.to_string())?;
        let (joining, obstacle) = watch::channel(None);
        let own = Join {
            node_id: node_id.to_string(),
            http_address,
            swim_address: gossip.advertised_address().to_string(),
            raft_address: None,
        };
        let joiner = Joiner {
            own,
            is_temporary: false,
            detects_nat: false,
            proxy: None,
            entry: Entry::Join {
                addresses: vec![own_address(*http).to_string()],
                bootstrap: false,
            },
            earlier_peers: Vec::new(),
            consensus: None,
            gossip,
            authenticator: authenticator.clone(),
            clock: authenticator.clock(),
            joining,
            chance: *chance,
        };
        Ok((joiner, obstacle))
    }
}

/// Something to try, for errors of `ssh` that most people get once.
fn advice(reason: &str) -> &'static str {
    if reason.contains("Host key verification failed") {
        "log in there once by hand, to accept its key"
    } else if reason.contains("Permission denied") {
        "let this user log in there with a key and without a password"
    } else {
        ""
    }
}

/// The lines of a stream that are not empty. Ends with the stream.
fn lines(stream: impl AsyncRead + Send + Unpin + 'static) -> mpsc::Receiver<String> {
    let (lines, come) = mpsc::channel(LINES_WAITING_MAX);
    tokio::spawn(async move {
        let mut stream = BufReader::new(stream);
        let mut line = Vec::new();
        while (&mut stream)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await
            .is_ok_and(|it| it > 0)
        {
            let text = String::from_utf8_lossy(&line).trim().to_owned();
            line.clear();
            if !text.is_empty() && lines.send(text).await.is_err() {
                return;
            }
        }
    });
    come
}
