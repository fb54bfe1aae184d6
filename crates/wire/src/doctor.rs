//! The findings of `ringrift doctor`.

use serde::{Deserialize, Serialize};

use crate::version::ProgramBuild;

/// Each worker has this label, with the name of its node.
pub const NODE_LABEL: &str = "ringrift.dev/node";

/// The subject of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    /// The pods and CRDs of an installation.
    Kubernetes,
    /// Whether agents reply and have a leader.
    Agents,
    /// The flags and environment variables of agents.
    Settings,
    /// The versions of the programs.
    Versions,
    /// Ports, and the connections between agents.
    Ports,
    /// The wall clock.
    Clock,
    /// The disk of the data directory.
    Disk,
    /// The object store and its backups.
    Store,
    /// The copies of blobs.
    Data,
    /// The limits that all users of the cluster share.
    Limits,
    /// Whether the kernel enforces the limits of tasks.
    Cgroups,
    /// The driver and its cards.
    Gpus,
    /// A test task.
    Task,
}

/// How a check went.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grade {
    /// It passed.
    Ok,
    /// Work goes on with a restriction, or the check could not be made.
    Warning,
    /// Something does not work.
    Failed,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The node; `None` for the whole cluster.
    pub node_id: Option<String>,
    /// Its subject.
    pub check: Topic,
    /// How it went.
    pub status: Grade,
    /// The observation.
    pub message: String,
    /// The step to take; `None` if the check passed.
    pub remedy: Option<String>,
}

/// The output of `ringrift-agent doctor` and `ringrift-agent doctor-task`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MachineReport {
    /// The version of the agent's program.
    pub version: String,
    /// Its version, format and commit; absent on agents of version 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<ProgramBuild>,
    /// Unix time by the machine's clock.
    pub now: f64,
    /// The results of its checks.
    pub findings: Vec<Finding>,
}

impl Topic {
    /// A check that passed.
    pub fn ok(self, message: impl Into<String>) -> Finding {
        Finding {
            node_id: None,
            check: self,
            status: Grade::Ok,
            message: message.into(),
            remedy: None,
        }
    }

    /// A restriction, or a check that could not be made.
    pub fn warning(self, message: impl Into<String>, remedy: &str) -> Finding {
        Finding { status: Grade::Warning, remedy: Some(remedy.to_owned()), ..self.ok(message) }
    }

    /// A check that failed.
    pub fn failed(self, message: impl Into<String>, remedy: &str) -> Finding {
        Finding { status: Grade::Failed, ..self.warning(message, remedy) }
    }
}

/// Remedies by a part of a GPU's fault. Faults are texts, partly from drivers and older agents. The first match counts.
const GPU_REMEDIES: [(&str, &str); 11] = [
    ("this pod", "give the pool a runtimeClassName, such as nvidia, and an image with glibc"),
    ("mismatch", "reboot, so that the upgraded driver is loaded"),
    ("glibc", "use an image with a recent glibc, or build RingRift on this machine"),
    (" names ", "correct the list; `nvidia-smi -L` shows the numbers and UUIDs"),
    ("it needs", "drain the node with `ringrift drain`, then do that"),
    ("tasks failed", "read the logs of those tasks; restarting the agent ends the quarantine"),
    ("permission", "give the agent's user access to /dev/nvidia*, or to /dev/kfd and /dev/dri"),
    ("should be an", "install and load the driver; a pod needs a runtime class, and Docker --gpus"),
    (
        "cannot load",
        "add the directory of libcuda.so.1 to the agent's LD_LIBRARY_PATH; in a container, set NVIDIA_DRIVER_CAPABILITIES=compute,utility",
    ),
    (
        "out_of_memory",
        "stop the programs that `nvidia-smi` shows, or exclude the card with --gpu-devices",
    ),
    ("system_not_ready", "start nvidia-fabricmanager"),
];

impl Finding {
    /// A fault of a GPU or its driver, with the remedy for its cause.
    #[must_use]
    pub fn of_gpu_fault(topic: Topic, fault: &str) -> Self {
        let text = fault.to_lowercase();
        let known = GPU_REMEDIES.iter().find(|(part, _)| text.contains(part));
        let usual =
            "look at `nvidia-smi` and `dmesg`; reboot, or exclude the card with --gpu-devices";
        topic.failed(fault, known.map_or(usual, |(_, remedy)| remedy))
    }

    /// The same finding about this node.
    #[must_use]
    pub fn on(self, node_id: &str) -> Self {
        Self { node_id: Some(node_id.to_owned()), ..self }
    }
}
