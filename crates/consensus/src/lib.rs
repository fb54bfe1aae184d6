//! Consensus: one log, one machine, one leader. openraft behind a face of our own.
//!
//! [`Consensus`] is the handle for the rest of the agent. The leader accepts proposals, and reads use the
//! local replica. Everything else (elections, replication, snapshots, the Raft port) happens inside this
//! crate. No other crate uses openraft.
//!
//! Reading order: [`Consensus`] here, `start` and `stop`, `type_config`, `propose`, `entry`, `stamp` and
//! `barrier` (the way in), `log`, `machine` and `room` (the disk), `wire`, `network`, `plausible` and `server`
//! (the raft port), `promise`, `own_word` and `identity` (a disk that went back), `members` and `electorate` (who takes
//! part, and who votes), `format` (what an old version can still read), `backup` and `restore`, `switch` and `bully` (the other
//! protocol).

mod backup;
mod barrier;
mod blob;
mod bully;
mod compaction;
pub mod duty;
mod electorate;
mod entry;
mod errors;
mod format;
#[cfg(test)]
mod golden;
mod handover;
mod hint;
mod identity;
mod log;
mod machine;
mod members;
mod network;
mod own_word;
mod plausible;
mod port;
mod presence;
mod promise;
mod propose;
mod raft_state;
pub mod restore;
mod room;
mod round_trips;
mod runtime;
mod server;
#[cfg(feature = "simulation")]
pub mod simulation;
mod stamp;
mod start;
mod status;
mod stop;
mod switch;
mod tenures;
mod ticks;
mod timing;
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "simulations use them"))]
mod transport;
mod type_config;
mod watchdog;
mod wire;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::metrics::WaitError;
use ringrift_cluster::bully::BullyTimes;
use ringrift_core::command::{Command, Refusal, Reply};
use ringrift_core::id::{NodeId, Position, ZoneName};
use ringrift_core::machine::Machine;
use ringrift_core::mode::{ModeWish, Protocol};
use ringrift_core::time::{Moment, Span};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

pub use self::backup::{Backup, BackupError};
use self::barrier::Barrier;
pub use self::electorate::{Electorate, MemberProgress, Outlook, VoterCount, VoterPolicy};
pub use self::errors::{
    ConsensusError, DiskFull, LowDisk, MembershipError, ProposeError, SnapshotError, TransferError,
};
pub use self::format::{Format0Directory, NextFormat, refuse_format_0};
pub use self::identity::stored_raft_id;
use self::log::LogStore;
use self::machine::snapshot::SnapshotDirectory;
use self::machine::{Raft, Shared, Unwritten};
use self::network::link::Caller;
use self::own_word::OwnWord;
pub use self::promise::Forgotten;
use self::propose::Proposer;
pub use self::room::RESERVE_BYTES_MAX;
use self::room::Room;
use self::room::voters::Words;
pub use self::runtime::aside;
pub use self::runtime::instant::lost as standstill;
pub use self::status::{CONTACT_LOST, ConsensusStatus, Leadership, Role};
pub use self::switch::ProtocolStatus;
pub use self::timing::{Profile, Timing};
use self::watchdog::Flushes;

/// Timeout for a snapshot, which takes seconds at most.
const COMPACT_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause before an expected snapshot is requested again.
const SNAPSHOT_LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// A member of the log with its addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its name.
    pub node_id: NodeId,
    /// Host and port of its raft listener.
    pub raft_address: String,
    /// Host and port of its HTTP listener.
    pub http_address: String,
    /// Its zone: machines in one zone can fail together. `None` if it has none configured.
    pub zone: Option<ZoneName>,
}

impl Member {
    /// Host and port at which a protocol calls the member.
    #[must_use]
    pub const fn address(&self, protocol: Protocol) -> &String {
        match protocol {
            Protocol::Raft => &self.raft_address,
            Protocol::Bully => &self.http_address,
        }
    }
}

/// The role of an agent in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// It votes.
    Voter,
    /// It copies the log without a vote, and can replace a dead voter.
    Learner,
    /// It has no copy of the log, because there are enough voters and learners.
    Client,
}

/// Settings for [`Consensus::open`].
#[derive(Debug, Clone)]
pub struct ConsensusConfig {
    /// This agent.
    pub node_id: NodeId,
    /// Its data directory; the log, the snapshots and the raft id lie in its `raft` folder.
    pub data_dir: PathBuf,
    /// Address to listen on; port 0 for any free port.
    pub listen: SocketAddr,
    /// Address at which other agents reach that listener. Port 0 is replaced by the real port.
    pub raft_address: String,
    /// Address at which other agents reach this agent's HTTP listener.
    pub http_address: String,
    /// Its zone: machines in one zone can fail together. `None` if it has none configured.
    pub zone: Option<ZoneName>,
    /// How fast a lost leader is noticed.
    pub timing: Timing,
    /// How many voters there shall be while this agent leads, and when a dead one is replaced.
    pub voters: VoterPolicy,
    /// The newest format that this agent knows: [`ringrift_core::command::FORMAT`], except in tests of upgrades.
    pub format: u16,
    /// The settings of the protocols.
    pub modes: ModeSettings,
}

/// The settings of the protocols.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ModeSettings {
    /// The modes that this agent asks for.
    pub wish: ModeWish,
    /// The times of Bully.
    pub bully: BullyTimes,
    /// The least time between two snapshots that the length of the log causes.
    pub snapshot_pause: Duration,
}

/// A proposal that was committed and applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    /// Its position in the log. Proposals that were merged share one.
    pub position: Position,
    /// One reply for each command.
    pub replies: Vec<Result<Reply, Refusal>>,
}

/// The handle to consensus. Cheap to clone. Stop it by [`Consensus::shutdown`] or
/// [`Consensus::halt`]; only then is the data directory free.
#[derive(Clone)]
pub struct Consensus {
    inner: Arc<Inner>,
}

struct Inner {
    raft: Raft,
    raft_id: u64,
    /// This agent's own promises.
    own_word: Arc<OwnWord>,
    this: Member,
    listen: SocketAddr,
    shared: Arc<Shared>,
    log: LogStore,
    snapshots: SnapshotDirectory,
    flushes: Flushes,
    /// Whether this agent sends no heartbeats as a leader, since its disk hangs.
    is_silenced: Arc<AtomicBool>,
    room: Arc<Room>,
    words: Arc<Words>,
    caller: Arc<Caller>,
    proposer: Proposer,
    barrier: Barrier,
    leadership: watch::Receiver<Leadership>,
    voters: VoterPolicy,
    modes: ModeSettings,
    /// The result of the last switch.
    switched: watch::Sender<ProtocolStatus>,
    from_http: mpsc::Sender<server::HandedOver>,
    membership_turn: tokio::sync::Mutex<()>,
    /// The leader's last conclusion about the members; `None` on other agents.
    outlook: Mutex<Option<Outlook>>,
    tenures: Mutex<tenures::Tenures>,
    /// Allows one backup at a time, since each needs a new snapshot.
    backup_turn: Arc<tokio::sync::Semaphore>,
    /// The raft port, the proposals, the barriers' rounds, the observer of leadership, the crash hints, and
    /// what watches over disks, log and voters.
    tasks: Mutex<Vec<AbortOnDropHandle<()>>>,
}

impl Consensus {
    /// The address of the Raft port.
    #[must_use]
    pub fn raft_listen_address(&self) -> SocketAddr {
        self.inner.listen
    }

    /// Takes over a connection to the HTTP port on which an agent of the cluster calls by Bully. The caller must have shown
    /// its certificate. The connection ends when `withdrawn` is cancelled, or at once if too many wait.
    pub fn take_connection(
        &self,
        connection: impl AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static,
        from: SocketAddr,
        withdrawn: &CancellationToken,
    ) {
        let stream = transport::Stream::of(connection).until(withdrawn);
        let _closed_if_refused = self.inner.from_http.try_send((stream, from));
    }

    /// This agent as other members see it.
    #[must_use]
    pub fn this_member(&self) -> &Member {
        &self.inner.this
    }

    /// Tells where gossip sees the members. They are called there if the log's addresses fail, and must
    /// show their Raft ids as anywhere else.
    pub fn set_sightings(&self, members: Vec<Member>) {
        self.inner.caller.sightings.set(members);
    }

    /// A warning with its remedy, if this agent has lately met another cluster with the same secret.
    #[must_use]
    pub fn other_cluster(&self) -> Option<String> {
        self.inner.caller.refusals.other_cluster(self.inner.shared.monotonic())
    }

    /// The id of this agent's log in elections.
    #[must_use]
    pub fn raft_id(&self) -> u64 {
        self.inner.raft_id
    }

    /// Whether this agent belongs to a cluster.
    #[must_use]
    pub fn is_initialized(&self) -> bool {
        self.inner.leadership.borrow().initialized
    }

    /// Commits commands and applies them, on the leader. They share one log entry, perhaps with
    /// those of other callers, and are applied one after another.
    ///
    /// # Errors
    /// See [`ProposeError`]; only [`ProposeError::Timeout`] leaves the outcome unknown.
    pub async fn propose(&self, commands: Vec<Command>) -> Result<Committed, ProposeError> {
        self.inner.proposer.propose(commands).await
    }

    /// Whether so many proposals wait that those which add or claim work may soon be refused. Proposals
    /// that end or renew work have their own share.
    pub fn is_crowded(&self) -> bool {
        self.inner.proposer.is_crowded()
    }

    /// How often the wall clock jumped ahead and back since this was asked last.
    pub fn take_clock_jumps(&self) -> (u64, u64) {
        self.inner.proposer.take_clock_jumps()
    }

    /// Checks whether new work may be proposed. Code that accepts work from users or planners calls this
    /// first. Requests that end or renew work do not need it.
    ///
    /// # Errors
    /// While the disk of this agent has too little room, or those of too many voters.
    pub fn admit(&self) -> Result<(), DiskFull> {
        self.inner.room.admit()?;
        self.inner.words.admit()
    }

    /// Waits until the local replica has everything that was committed before this call, on the
    /// leader. A read that follows is linearizable.
    ///
    /// # Errors
    /// When this agent does not lead, or cannot show in time that it still does.
    pub async fn barrier(&self) -> Result<Position, ProposeError> {
        self.inner.barrier.pass().await
    }

    /// Looks at the local replica. Applying waits meanwhile: be quick, and do not propose inside.
    pub fn read<R>(&self, look: impl FnOnce(&Machine) -> R) -> R {
        self.inner.shared.read(|replica| look(&replica.machine))
    }

    /// The current leader, and its changes.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Index of the last entry applied here, as it grows.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.inner.shared.applied()
    }

    /// Counts how often an owner left the line for a lock. While the number stays the same, a waiting owner
    /// need not check its lock.
    #[must_use]
    pub fn lines_moved(&self) -> watch::Receiver<u64> {
        self.inner.shared.lines_moved()
    }

    /// The number of the last event, as it grows.
    #[must_use]
    pub fn last_event(&self) -> watch::Receiver<u64> {
        self.inner.shared.last_event()
    }

    /// Sets the seconds by which this agent's wall clock is ahead of the voters' clocks, so that replicated time
    /// follows theirs. Returns the previous value.
    pub fn replace_clock_skew(&self, seconds: i64) -> i64 {
        self.inner.proposer.replace_clock_skew(seconds)
    }

    /// The moment that a batch proposed now would carry.
    #[must_use]
    pub fn next_moment(&self) -> Moment {
        self.inner.proposer.next_moment()
    }

    /// How far replicated time is behind the wall clock, as it is after a stop.
    #[must_use]
    pub fn lag(&self) -> Span {
        self.inner.proposer.lag()
    }

    /// The earliest time on the wall clock at which replicated time can reach `moment`. It differs from `moment`
    /// while replicated time catches up after a stop.
    #[must_use]
    pub fn on_wall_clock(&self, moment: Moment) -> Moment {
        self.inner.proposer.on_wall_clock(moment)
    }

    /// Writes a snapshot now and drops the log before it.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub async fn compact(&self) -> Result<(), SnapshotError> {
        let upto = self.write_snapshot(COMPACT_TIMEOUT).await?;
        let purged = self.inner.raft.trigger().purge_log(upto).await;
        purged.map_err(|fatal| SnapshotError::Stopped { cause: fatal.to_string() })
    }

    /// Writes a snapshot that includes at least everything applied here now. Returns the index that it
    /// reaches.
    async fn write_snapshot(&self, patience: Duration) -> Result<u64, SnapshotError> {
        let raft = &self.inner.raft;
        let upto = *self.applied().borrow();
        let stopped =
            |cause: &dyn std::fmt::Display| SnapshotError::Stopped { cause: cause.to_string() };
        let written = async {
            loop {
                let triggered = raft.trigger().snapshot().await;
                triggered.map_err(|fatal| stopped(&fatal))?;
                // The request has no effect while another snapshot is written, or if none can be written.
                let wait = raft.wait(Some(SNAPSHOT_LOOK_INTERVAL));
                let written = wait.metrics(
                    |metrics| metrics.snapshot.is_some_and(|snapshot| snapshot.index >= upto),
                    "a snapshot",
                );
                match written.await {
                    Ok(_metrics) => return Ok(upto),
                    Err(WaitError::Timeout(..)) => {}
                    Err(WaitError::ShuttingDown) => {
                        return Err(stopped(&"this agent stops"));
                    }
                }
                if let Some(Unwritten { cause, .. }) = self.inner.shared.unwritten() {
                    return Err(SnapshotError::Unwritten { cause });
                }
            }
        };
        let late = |_elapsed| SnapshotError::Late { patience };
        tokio::time::timeout(patience, written).await.map_err(late)?
    }
}
