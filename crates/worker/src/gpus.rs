//! The GPUs of this node, as programs see them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringrift_wire::work::{Device, WorkItem};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};

/// A task that has ended and had GPUs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GpuTask {
    /// Their names.
    pub gpus: Vec<String>,
    /// Its run, if this was its first attempt. A task that has failed before says little about a device.
    pub run_id: Option<String>,
    /// Whether the tasks of its run get several attempts.
    pub may_retry: bool,
    /// Other tasks of its run that have a GPU of this node now.
    pub running_here: u64,
    /// Whether its program failed. The devices may be at fault.
    pub has_failed: bool,
}

/// Knows the tasks that have GPUs, and tells of their ends.
#[derive(Debug)]
pub(super) struct GpuTasks {
    ended: mpsc::Sender<GpuTask>,
    /// The run of each, so at most one for each slot.
    running: Mutex<Vec<Weak<Option<String>>>>,
}

/// A task counts as running until this is dropped.
pub(super) struct OnGpu(Arc<Option<String>>);

impl GpuTasks {
    pub(super) fn new(ended: mpsc::Sender<GpuTask>) -> Self {
        Self { ended, running: Mutex::default() }
    }

    /// `None` if the item has no GPU.
    pub(super) fn begin(&self, item: &WorkItem) -> Option<OnGpu> {
        let run = (!item.devices.is_empty()).then(|| Arc::new(item.run_id.clone()))?;
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|task| task.strong_count() > 0);
        running.push(Arc::downgrade(&run));
        Some(OnGpu(run))
    }

    pub(super) fn end(&self, OnGpu(run): OnGpu, item: &WorkItem, has_failed: bool) {
        let running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let of_run = running.iter().filter_map(Weak::upgrade).filter(|other| *other == run);
        // It only helps to find broken devices, so a full channel does no harm.
        let _left_out = self.ended.try_send(GpuTask {
            gpus: item.devices.iter().filter_map(|device| device.id.clone()).collect(),
            run_id: if item.attempts == 0 { item.run_id.clone() } else { None },
            may_retry: item.max_attempts > 1,
            running_here: of_run.count().saturating_sub(1) as u64,
            has_failed,
        });
    }
}

/// Lists the devices that CUDA shows to a program. AMD's HIP obeys it too.
pub const NVIDIA_VARIABLE: &str = "CUDA_VISIBLE_DEVICES";
/// Lists the devices that AMD's runtime shows.
pub const AMD_VARIABLE: &str = "ROCR_VISIBLE_DEVICES";
/// Selects among the devices of [`AMD_VARIABLE`].
pub const HIP_VARIABLE: &str = "HIP_VISIBLE_DEVICES";
/// Lists the devices of a task by the ids that the cluster knows.
pub const IDS_VARIABLE: &str = "RINGRIFT_GPU_IDS";
/// How long a task waits for the first probe. After a restart, the cluster knows the devices before the agent does.
const PROBE_WAIT: Duration = Duration::from_secs(5);

/// Checks one entry of a list of GPUs.
///
/// # Errors
/// If it is neither a number nor a UUID.
pub fn device_name(text: &str) -> Result<String, &'static str> {
    let text = text.trim();
    let uuid = text.strip_prefix("GPU-").or_else(|| text.strip_prefix("MIG-"));
    if text.parse::<u16>().is_ok() || uuid.is_some_and(|rest| !rest.is_empty()) {
        return Ok(text.to_owned());
    }
    Err("give numbers or UUIDs as `nvidia-smi -L` lists them, such as 2,3")
}

/// How programs reach the GPUs of this node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GpuAccess {
    /// Whether they are AMD's, and not NVIDIA's.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_amd: bool,
    /// The runtime's number for each id, where it is certain. vLLM and DeepSpeed accept only numbers.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub numbers: BTreeMap<String, usize>,
    /// Directories with the driver's libraries, in which the loader does not look by itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub library_path: Vec<String>,
    /// The devices that this node offers.
    #[serde(skip)]
    pub count: usize,
    /// Their ids.
    #[serde(skip)]
    pub ids: Vec<String>,
    /// Their loads at the last probe, where the driver tells them.
    #[serde(skip)]
    pub busy_percent: BTreeMap<String, u8>,
    /// Their models.
    #[serde(skip)]
    pub models: BTreeSet<String>,
    /// The version of their driver.
    #[serde(skip)]
    pub driver: Option<String>,
}

impl GpuAccess {
    /// Shows a program these devices and no others, whatever its environment says: the others belong to other programs.
    pub fn grant(&self, reserved: &[Device], env: &mut BTreeMap<String, String>) {
        if reserved.is_empty() {
            env.extend([NVIDIA_VARIABLE, AMD_VARIABLE].map(|it| (it.to_owned(), String::new())));
            return;
        }
        let id = |it: &Device| it.id.clone().unwrap_or_else(|| it.device.to_string());
        let ids: Vec<String> = reserved.iter().map(id).collect();
        // PyTorch reads either numbers or UUIDs, but no mixture.
        let numbers: Option<Vec<String>> =
            ids.iter().map(|id| self.numbers.get(id).map(ToString::to_string)).collect();
        env.insert(IDS_VARIABLE.to_owned(), ids.join(","));
        let names = numbers.unwrap_or(ids).join(",");
        let is_unlisted = reserved.iter().any(|it| it.id.is_none());
        if self.is_amd || (is_unlisted && has_only_amd_driver()) {
            env.retain(|name, _| ![NVIDIA_VARIABLE, HIP_VARIABLE].contains(&name.as_str()));
            env.insert(AMD_VARIABLE.to_owned(), names);
        } else {
            env.insert(NVIDIA_VARIABLE.to_owned(), names);
            // By default CUDA counts from the fastest card.
            env.insert("CUDA_DEVICE_ORDER".to_owned(), "PCI_BUS_ID".to_owned());
        }
        for directory in &self.library_path {
            let path = env.entry("LD_LIBRARY_PATH".to_owned()).or_default();
            if !path.split(':').any(|known| known == directory) {
                path.extend([if path.is_empty() { "" } else { ":" }, directory.as_str()]);
            }
        }
    }
}

/// Guesses the maker of devices that only `--gpus` knows of.
fn has_only_amd_driver() -> bool {
    Path::new("/dev/kfd").exists() && !Path::new("/dev/nvidiactl").exists()
}

/// Waits until the numbers of an item's devices are known, so that it need not be given their UUIDs.
pub(super) async fn await_probe(access: &watch::Receiver<Option<GpuAccess>>, item: &WorkItem) {
    if !item.devices.is_empty() {
        let mut access = access.clone();
        drop(tokio::time::timeout(PROBE_WAIT, access.wait_for(Option::is_some)).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_sees_the_devices_that_it_has_reserved_and_no_others() {
        let seen = |ids: &[&str], is_amd| {
            let numbers = [("GPU-a".to_owned(), 2), ("GPU-c".to_owned(), 5)].into();
            let access = GpuAccess {
                is_amd,
                numbers,
                library_path: vec!["/driver".to_owned()],
                ..GpuAccess::default()
            };
            let device = |id: &&str| Device { device: 0, id: Some((*id).to_owned()), part: 1.0 };
            let own = [(NVIDIA_VARIABLE, "0"), ("LD_LIBRARY_PATH", "/own")];
            let mut env = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            access.grant(&ids.iter().map(device).collect::<Vec<_>>(), &mut env);
            env
        };
        let two = seen(&["GPU-c", "GPU-a"], false);
        assert_eq!([&two[NVIDIA_VARIABLE], &two["CUDA_DEVICE_ORDER"]], ["5,2", "PCI_BUS_ID"]);
        assert_eq!([&two[IDS_VARIABLE], &two["LD_LIBRARY_PATH"]], ["GPU-c,GPU-a", "/own:/driver"]);
        assert_eq!(seen(&["GPU-a", "GPU-x"], false)[NVIDIA_VARIABLE], "GPU-a,GPU-x");
        let of_amd = seen(&["GPU-c"], true);
        assert_eq!((of_amd[AMD_VARIABLE].as_str(), of_amd.get(NVIDIA_VARIABLE)), ("5", None));
        let none = seen(&[], false);
        assert_eq!([&none[NVIDIA_VARIABLE], &none[AMD_VARIABLE]], ["", ""]);
    }
}
