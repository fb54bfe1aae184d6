//! Finds GPUs that do nothing.
//!
//! Example: a GPU is busy for 3 % at second 0, 30 and 60. It is reported once, and again only after it has been busy.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_core::limits::GPU_BUSY_PERCENT_MIN;
use ringrift_core::time::Span;

/// An idle GPU is reported after so long.
const IDLE_MIN: Span = Span::seconds(60);

/// The GPUs of one node that do nothing, each with the time since when; `None` once it has been reported.
#[derive(Debug, Default)]
pub struct IdleGpus(BTreeMap<String, Option<Span>>);

impl IdleGpus {
    /// Takes the percent of each GPU at a time of the monotonic clock. Returns the GPUs to report.
    pub fn note(&mut self, busy: &BTreeMap<String, u8>, now: Span) -> Vec<String> {
        let idle = busy.iter().filter(|(_, percent)| **percent < GPU_BUSY_PERCENT_MIN);
        self.0 = idle
            .map(|(gpu, _)| (gpu.clone(), self.0.get(gpu).copied().unwrap_or(Some(now))))
            .collect();
        let is_due = |since: &mut Span| now.0.saturating_sub(since.0) >= IDLE_MIN.0;
        self.0
            .iter_mut()
            .filter_map(|(gpu, since)| since.take_if(is_due).map(|_| gpu.clone()))
            .collect()
    }

    /// Restarts the timer of a GPU whose report the cluster has not taken.
    pub fn forget(&mut self, gpu: &str) {
        self.0.remove(gpu);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gpu_is_reported_once_for_each_idle_minute_that_follows_work() {
        let mut idle = IdleGpus::default();
        let looks = (0..).zip([9, 3, 10, 0, 0, 0, 0, 90, 0, 0, 0]);
        let reported = looks.filter(|(look, percent)| {
            !idle.note(&[("a".into(), *percent)].into(), Span::seconds(30 * look)).is_empty()
        });
        assert_eq!(Vec::from_iter(reported.map(|(look, _)| look)), [5, 10]);
        idle.forget("a");
        let idle_at = |second| idle.note(&[("a".into(), 0)].into(), Span::seconds(second)).len();
        assert_eq!([330, 360, 390, 420].map(idle_at), [0, 0, 1, 0]);
    }
}
