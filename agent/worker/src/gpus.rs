//! The GPUs of this node, as programs see them.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use ringrift_wire::work::{Device, WorkItem};
use tokio::sync::mpsc;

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
            run_id: item.run_id.clone().filter(|_| item.attempts == 0),
            may_retry: item.max_attempts > 1,
            running_here: of_run.count().saturating_sub(1) as u64,
            has_failed,
        });
    }
}

/// The variables by which a program sees devices.
pub(super) const NVIDIA_VARIABLE: &str = "CUDA_VISIBLE_DEVICES";
pub(super) const AMD_VARIABLE: &str = "ROCR_VISIBLE_DEVICES";
/// The file by which programs reach NVIDIA's driver, and the one of AMD's.
const NVIDIA: &str = "/dev/nvidiactl";
const AMD: &str = "/dev/kfd";

/// Whether the GPUs of this machine are AMD's. If there are both, those of NVIDIA are offered.
pub(super) fn are_of_amd() -> bool {
    Path::new(AMD).exists() && !Path::new(NVIDIA).exists()
}

/// The variables of a program that has reserved these devices. One that has reserved none sees none: they belong to
/// other programs.
pub(super) fn environment(
    reserved: &[Device],
    are_of_amd: impl FnOnce() -> bool,
) -> Vec<(String, String)> {
    if reserved.is_empty() {
        return [NVIDIA_VARIABLE, AMD_VARIABLE].map(|name| (name.to_owned(), String::new())).into();
    }
    let names = reserved.iter().map(|it| it.id.clone().unwrap_or_else(|| it.device.to_string()));
    let variable = if are_of_amd() { AMD_VARIABLE } else { NVIDIA_VARIABLE };
    let mut variables = vec![(variable.to_owned(), names.collect::<Vec<_>>().join(","))];
    if reserved.iter().any(|it| it.id.is_none()) {
        // Numbers mean the same to everybody in this order only.
        variables.push(("CUDA_DEVICE_ORDER".to_owned(), "PCI_BUS_ID".to_owned()));
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_sees_the_devices_that_it_has_reserved_and_no_others() {
        let seen = |reserved: &[(u16, Option<&str>)], are_of_amd| {
            let devices = reserved.iter().map(|(device, id)| Device {
                device: *device,
                id: id.map(str::to_owned),
                part: 1.0,
            });
            let variables = environment(&devices.collect::<Vec<_>>(), || are_of_amd);
            variables.into_iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>()
        };
        let two = [(2, Some("GPU-c")), (0, Some("GPU-a"))];
        assert_eq!(seen(&two, false), ["CUDA_VISIBLE_DEVICES=GPU-c,GPU-a"]);
        assert_eq!(seen(&two[..1], true), ["ROCR_VISIBLE_DEVICES=GPU-c"]);
        assert_eq!(seen(&[], false), ["CUDA_VISIBLE_DEVICES=", "ROCR_VISIBLE_DEVICES="]);
        assert_eq!(
            seen(&[(1, None)], false),
            ["CUDA_VISIBLE_DEVICES=1", "CUDA_DEVICE_ORDER=PCI_BUS_ID"],
            "the cluster knows only how many there are"
        );
    }
}
