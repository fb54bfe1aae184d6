//! The settings of a worker.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_spec::id::NodeId;
use ringrift_spec::time::{Moment, Span};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::data::TaskData;
use crate::gpus::{GpuAccess, GpuTask};
use crate::process::inherited_environment;
use crate::usage::Metering;
use crate::user::OtherUser;

/// Settings of a worker.
#[derive(Debug, Clone)]
pub struct WorkerConfig {
    /// This agent.
    pub node_id: NodeId,
    /// Number of items that may run at the same time; with 0 the worker claims none.
    pub slots: u32,
    /// Whether the slots grow to the number of GPUs. Tasks do not wait for the drivers, which may hang.
    pub has_slot_per_gpu: bool,
    /// Capabilities of this node, which items can require.
    pub capabilities: BTreeSet<String>,
    /// This node's labels.
    pub labels: BTreeMap<String, String>,
    /// The game runner, as a path or as a name to be found in PATH. Without it no pairs are claimed.
    pub match_program: PathBuf,
    /// Directory for outputs and results; it is created if necessary. No other agent may use it.
    pub spool_dir: PathBuf,
    /// Percent of its disk that may be in use. Near that, the worker keeps less output.
    pub disk_limit: u8,
    /// Directory with a file for each secret of tasks; it need not exist.
    pub secrets_dir: PathBuf,
    /// How soon an agent that ends is started again. Its programs go on for that time and wait for the next agent; zero to
    /// end them with this one.
    pub restarts_within: Duration,
    /// The ways in which this agent may end.
    pub end: AgentEnd,
    /// Length of a claim's lease, limited to the range from `LEASE_MIN` to `LEASE_MAX` of [`ringrift_spec::limits`].
    pub lease: Span,
    /// The user that tasks run as; `None` for the agent's.
    pub task_user: Option<OtherUser>,
    /// Gets each task that had a GPU when it has ended.
    pub gpu_tasks: mpsc::Sender<GpuTask>,
    /// Gets the monotonic time since which the worker has held no item; `None` while it holds some.
    pub idle_since: watch::Sender<Option<Duration>>,
    /// How tasks reach their GPUs; `None` until the drivers have replied.
    pub gpu_access: watch::Receiver<Option<GpuAccess>>,
    /// The price of this node, and the way to the load of its GPUs.
    pub metering: Metering,
    /// The settings of a runner in a pod; `None` in an agent.
    pub pod: Option<PodConfig>,
    /// The blobs of this node; `None` if it keeps none.
    pub data: Option<Arc<dyn TaskData>>,
    /// `None`, except in a benchmark.
    pub stand_in: Option<Arc<dyn StandIn>>,
}

/// Takes the place of each task's process, so that one machine can run thousands of workers.
pub trait StandIn: std::fmt::Debug + Send + Sync {
    /// Completes when the task has succeeded.
    fn run(&self) -> BoxFuture<'_, ()>;
}

/// The ways in which an agent may end.
#[derive(Debug, Clone, Default)]
pub struct AgentEnd {
    /// The wall-clock time at which its machine goes away.
    pub until: Option<Moment>,
    /// Whether it ends when it loses contact, as on a machine of `--ssh`.
    pub is_tethered: bool,
    /// Cancelled before a stop that no restart follows. Tasks are then evicted, whatever `restarts_within` says.
    pub for_good: CancellationToken,
}

/// The settings of a worker in a pod of its user's image. Such a worker also logs the end of each task's output, since its files
/// go with the pod.
#[derive(Debug, Clone)]
pub struct PodConfig {
    /// The variables of the image and the pod, which all tasks get.
    pub environment: BTreeMap<String, String>,
    /// The working directory of the image. Tasks without a folder run there.
    pub folder: Option<String>,
    /// The memory limit of the container in mebibytes, if it has one.
    pub memory_limit_mib: Option<u32>,
    /// A directory in memory that only its tasks use.
    pub shared_memory: Option<PathBuf>,
    /// Whether the log of the container is in JSON.
    pub logs_json: bool,
}

impl WorkerConfig {
    /// The environment variables of all tasks.
    pub(crate) fn environment(&self) -> BTreeMap<String, String> {
        let mut inherited = inherited_environment();
        let Some(pod) = &self.pod else { return inherited };
        // The runner's own may not be writable.
        inherited.remove("HOME");
        pod.environment.clone().into_iter().chain(inherited).collect()
    }
}
