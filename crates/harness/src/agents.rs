//! Real agents as processes of their own on loopback, each with its own data directory. No process
//! outlives its [`Cluster`]: not when it is dropped, not when its owner is killed.

use std::net::{TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_wire::status::Status;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

/// The secret of every cluster here. It is passed as a flag, since these machines have no other users.
pub const SECRET: &str = "secret-of-the-clusters-of-tests";
/// A call to an agent that takes longer has failed.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a wait looks again.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// An agent that was asked to stop and has not is killed after this time. The last of a cluster has no
/// majority to hand its work to, and tries for a while.
const STOP_LIMIT: Duration = Duration::from_secs(45);

/// Why the cluster is not as asked.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// A program was not built.
    #[error("{path} is missing; run `make debug`")]
    NotBuilt {
        /// Where it should be.
        path: PathBuf,
    },
    /// The system refused.
    #[error("{action}: {cause}")]
    System {
        /// The failed operation.
        action: String,
        /// The system's answer.
        cause: std::io::Error,
    },
    /// An agent did not answer.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A condition did not come true in time.
    #[error("{condition} did not come true within {limit:?}; the last look saw {seen}")]
    TooLate {
        /// The expected condition.
        condition: String,
        /// For how long.
        limit: Duration,
        /// The state instead.
        seen: String,
    },
}

fn system(action: impl Into<String>) -> impl FnOnce(std::io::Error) -> ClusterError {
    let action = action.into();
    |cause| ClusterError::System { action, cause }
}

/// The directory that this program was built into.
#[must_use]
pub fn built_programs() -> PathBuf {
    let mut directory = std::env::current_exe().unwrap_or_default();
    directory.pop();
    // Test programs lie in `build/PACKAGE/HASH/out` below it.
    if directory.ends_with("out")
        && let Some(above) = directory.ancestors().nth(4)
    {
        return above.to_owned();
    }
    directory
}

/// The built programs.
#[derive(Debug, Clone)]
pub struct Binaries {
    dir: PathBuf,
}

impl Binaries {
    /// The programs in `dir`, or in the folder that this program itself was built into.
    ///
    /// # Errors
    /// [`ClusterError::NotBuilt`] names the missing one.
    pub fn locate(dir: Option<PathBuf>) -> Result<Self, ClusterError> {
        let binaries = Self { dir: dir.unwrap_or_else(built_programs) };
        for path in [binaries.agent(), binaries.cli(), binaries.match_runner()] {
            if !path.is_file() {
                return Err(ClusterError::NotBuilt { path });
            }
        }
        Ok(binaries)
    }

    /// `ringrift-agent`.
    #[must_use]
    pub fn agent(&self) -> PathBuf {
        self.dir.join("ringrift-agent")
    }

    /// `ringrift`.
    #[must_use]
    pub fn cli(&self) -> PathBuf {
        self.dir.join("ringrift")
    }

    /// `ringrift-match`.
    #[must_use]
    pub fn match_runner(&self) -> PathBuf {
        self.dir.join("ringrift-match")
    }
}

/// One agent: its settings, and its process while it runs.
#[derive(Debug)]
pub struct Agent {
    /// Its id.
    pub node_id: String,
    /// Where it serves HTTP.
    pub http: String,
    /// Where its standard error goes.
    pub log: PathBuf,
    args: Vec<String>,
    child: Option<Child>,
}

impl Agent {
    /// The process id while it runs.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(Child::id)
    }

    /// Sets its ports for HTTP, SWIM and Raft, and the agent to join, from the next start on.
    pub fn move_to(&mut self, [http, swim, raft]: [u16; 3], join: Option<String>) {
        self.http = format!("127.0.0.1:{http}");
        for (flag, value) in [
            ("--listen", Some(self.http.clone())),
            ("--swim-port", Some(swim.to_string())),
            ("--raft-port", Some(raft.to_string())),
            ("--join", join),
        ] {
            if let Some(at) = self.args.iter().position(|word| word == flag) {
                self.args.drain(at..at + 2);
            }
            self.args.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
        }
    }

    fn spawn(&mut self, binaries: &Binaries) -> Result<(), ClusterError> {
        let log = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(&self.log)
            .map_err(system(format!("open {}", self.log.display())))?;
        // The kernel ends the agent when this process is killed outright and can end nothing itself.
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "--"])
            .arg(binaries.agent())
            .args(&self.args)
            // The disk of a machine for tests may be full. As a flag, the version before would refuse it.
            .env("RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD", "100")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(system(format!("start {}", binaries.agent().display())))?;
        self.child = Some(child);
        Ok(())
    }

    /// Waits until it exits by itself, and returns its exit status; `None` if it does not within `limit`.
    pub async fn exit_code(&mut self, limit: Duration) -> Option<i32> {
        let status = tokio::time::timeout(limit, self.child.as_mut()?.wait()).await.ok()?;
        self.child = None;
        status.ok()?.code()
    }

    /// SIGKILL, and gone when this returns.
    pub async fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _gone = child.kill().await;
        }
    }

    /// SIGTERM, then SIGKILL when it takes too long. Answers whether it went by itself with status 0.
    pub async fn stop(&mut self) -> bool {
        let Some(mut child) = self.child.take() else {
            return true;
        };
        let pid = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        if let Some(pid) = pid {
            let _sent = kill_process(pid, Signal::TERM);
        }
        match tokio::time::timeout(STOP_LIMIT, child.wait()).await {
            Ok(Ok(status)) => status.success(),
            Ok(Err(_)) | Err(_) => {
                let _gone = child.kill().await;
                false
            }
        }
    }
}

/// Agents that form one cluster.
#[derive(Debug)]
pub struct Cluster {
    /// The agents, in the order of their start.
    pub agents: Vec<Agent>,
    /// The programs that they run.
    pub binaries: Binaries,
}

impl Cluster {
    /// Starts `count` agents below `dir`, `slots` attempts at once on each; all but the first join
    /// the first one's address.
    ///
    /// # Errors
    /// [`ClusterError::System`] when a process cannot be started; those started are ended.
    pub fn start(
        binaries: Binaries,
        dir: &Path,
        count: usize,
        slots: usize,
    ) -> Result<Self, ClusterError> {
        Self::start_with(binaries, dir, count, slots, &[])
    }

    /// As [`Cluster::start`], with further flags for every agent.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn start_with(
        binaries: Binaries,
        dir: &Path,
        count: usize,
        slots: usize,
        flags: &[String],
    ) -> Result<Self, ClusterError> {
        let mut cluster = Self { agents: Vec::with_capacity(count), binaries };
        for number in 1..=count {
            let node_id = format!("agent-{number}");
            let [http, swim, raft] = free_ports()?;
            let mut args = vec![
                "--node-id".to_owned(),
                node_id.clone(),
                "--data-dir".to_owned(),
                dir.join(&node_id).display().to_string(),
                "--listen".to_owned(),
                format!("127.0.0.1:{http}"),
                "--swim-port".to_owned(),
                swim.to_string(),
                "--raft-port".to_owned(),
                raft.to_string(),
                "--slots".to_owned(),
                slots.to_string(),
                "--token".to_owned(),
                SECRET.to_owned(),
            ];
            args.extend_from_slice(flags);
            if let Some(first) = cluster.agents.first() {
                args.extend(["--join".to_owned(), first.http.clone()]);
            }
            let mut agent = Agent {
                log: dir.join(format!("{node_id}.log")),
                http: format!("127.0.0.1:{http}"),
                node_id,
                args,
                child: None,
            };
            agent.spawn(&cluster.binaries)?;
            cluster.agents.push(agent);
        }
        Ok(cluster)
    }

    /// Starts an agent again with the settings and the data that it had.
    ///
    /// # Errors
    /// [`ClusterError::System`] when the process cannot be started.
    pub fn restart(&mut self, at: usize) -> Result<(), ClusterError> {
        self.agents[at].spawn(&self.binaries)
    }

    /// The addresses of all agents.
    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        self.agents.iter().map(|agent| agent.http.clone()).collect()
    }

    /// A client of the whole cluster.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub fn client(&self) -> Result<Client, ClientError> {
        client(&self.addresses())
    }

    /// Which of the running agents leads, by the cluster's own word.
    ///
    /// # Errors
    /// When no agent answers.
    pub async fn leader(&self) -> Result<Option<usize>, ClusterError> {
        let status = self.client()?.status().await?;
        let led_by = |agent: &Agent| status.leader_id.as_deref() == Some(agent.node_id.as_str());
        Ok(self.agents.iter().position(|agent| agent.child.is_some() && led_by(agent)))
    }

    /// Waits until every running agent names the same leader and `voters` voters.
    ///
    /// # Errors
    /// [`ClusterError::TooLate`] says what each of them saw last.
    pub async fn wait_until_agreed(
        &self,
        voters: usize,
        limit: Duration,
    ) -> Result<String, ClusterError> {
        let mut seen = String::new();
        let agreed = tokio::time::timeout(limit, async {
            loop {
                let views = self.views().await;
                seen = format!("{views:?}");
                if let Some(Ok((Some(leader), _))) = views.first()
                    && views.iter().all(|view| *view == Ok((Some(leader.clone()), voters)))
                {
                    return leader.clone();
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        });
        match agreed.await {
            Ok(leader) => Ok(leader),
            Err(_late) => Err(ClusterError::TooLate {
                condition: format!("one leader and {voters} voters in every agent's view"),
                limit,
                seen,
            }),
        }
    }

    async fn views(&self) -> Vec<Result<(Option<String>, usize), String>> {
        let mut views = Vec::with_capacity(self.agents.len());
        for agent in self.agents.iter().filter(|agent| agent.child.is_some()) {
            let asked = match client(std::slice::from_ref(&agent.http)) {
                Ok(client) => client.status().await,
                Err(error) => Err(error),
            };
            let view = |status: Status| (status.leader_id, status.voter_node_ids.len());
            views.push(asked.map(view).map_err(|error| error.to_string()));
        }
        views
    }

    /// Stops all agents politely. Answers the ids of those that had to be killed.
    pub async fn stop(&mut self) -> Vec<String> {
        let mut killed = Vec::new();
        for agent in &mut self.agents {
            if !agent.stop().await {
                killed.push(agent.node_id.clone());
            }
        }
        killed
    }
}

/// A client of agents of a [`Cluster`].
///
/// # Errors
/// As [`ClientError`] says.
pub fn client(addresses: &[String]) -> Result<Client, ClientError> {
    Client::new(addresses, Some(SECRET.to_owned()), CALL_TIMEOUT)
}

/// Ports below the range from which the kernel serves outgoing connections: a port found there cannot
/// be taken by a neighbour's connection before its agent binds it, nor while its agent is down.
const PORTS: std::ops::Range<u16> = 18_000..32_000;
/// A process reserves ports in blocks, since each reservation costs a file descriptor.
const BLOCK_PORTS: u16 = 20;
/// The ports that this process has reserved and not yet handed out.
static RESERVED: Mutex<std::ops::Range<u16>> = Mutex::new(0..0);

/// Three ports that are free: HTTP (TCP), SWIM (UDP) and Raft (TCP).
///
/// # Errors
/// As [`free_port`].
pub fn free_ports() -> Result<[u16; 3], ClusterError> {
    let mut ports = [0; 3];
    for port in &mut ports {
        *port = free_port()?;
    }
    Ok(ports)
}

/// A port that is free for TCP and for UDP.
///
/// # Errors
/// [`ClusterError::System`] when there is none.
pub fn free_port() -> Result<u16, ClusterError> {
    let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    let is_free = |port: &u16| {
        let address = ("127.0.0.1", *port);
        TcpListener::bind(address).and_then(|_tcp| UdpSocket::bind(address)).is_ok()
    };
    loop {
        if let Some(port) = reserved.find(is_free) {
            return Ok(port);
        }
        *reserved = reserve_ports().map_err(system("find a free port"))?;
    }
}

/// Each test is a process. An abstract socket keeps the others off its block until it ends.
fn reserve_ports() -> std::io::Result<std::ops::Range<u16>> {
    let mut blocks = Vec::from_iter(PORTS.step_by(BLOCK_PORTS.into()));
    // Tasks of an earlier test may still call its ports, so successive tests begin at different blocks.
    let start = std::process::id() as usize % blocks.len();
    blocks.rotate_left(start);
    for first in blocks {
        let name = SocketAddr::from_abstract_name(format!("ringrift-ports-{first}"))?;
        if let Ok(reservation) = UnixDatagram::bind_addr(&name) {
            std::mem::forget(reservation);
            return Ok(first..first + BLOCK_PORTS);
        }
    }
    Err(std::io::ErrorKind::AddrInUse.into())
}

/// Waits until `look` gives something, looking again and again.
///
/// # Errors
/// [`ClusterError::TooLate`] names the condition when the limit has passed.
pub async fn wait_for<T, F>(
    condition: &str,
    limit: Duration,
    mut look: impl FnMut() -> F,
) -> Result<T, ClusterError>
where
    F: Future<Output = Result<Option<T>, String>>,
{
    let mut seen = "nothing".to_owned();
    let found = tokio::time::timeout(limit, async {
        loop {
            match look().await {
                Ok(Some(found)) => return found,
                Ok(None) => "not yet".clone_into(&mut seen),
                Err(problem) => seen = problem,
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    });
    match found.await {
        Ok(found) => Ok(found),
        Err(_late) => Err(ClusterError::TooLate { condition: condition.to_owned(), limit, seen }),
    }
}
