//! Decides when the use of a limit is worth an event: once when it comes near, and once when it is reached.

use alloc::collections::BTreeMap;

use ringrift_core::limit_usage::{ClusterLimit, LimitUsage, NEAR_PERCENT};

/// The use must fall by so many percentage points before the same event can come again, since it wavers.
const HYSTERESIS_PERCENT: u64 = 5;

/// The percentage that was last announced for each limit.
#[derive(Debug, Default)]
pub struct LimitWatch(BTreeMap<ClusterLimit, u64>);

fn level(percent: u64) -> u64 {
    [100, NEAR_PERCENT].into_iter().find(|level| percent >= *level).unwrap_or(0)
}

impl LimitWatch {
    /// Whether this use is news. It counts as announced afterwards.
    pub fn is_news(&mut self, usage: &LimitUsage) -> bool {
        let announced = self.0.entry(usage.limit).or_default();
        let current = if usage.is_reached() { 100 } else { level(usage.percent()) };
        let is_news = current > *announced;
        *announced = current.max((*announced).min(level(usage.percent() + HYSTERESIS_PERCENT)));
        is_news
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn a_use_that_wavers_is_announced_once() {
        let mut watch = LimitWatch::default();
        let mut announced = Vec::from([79, 80, 79, 81, 99, 100, 96, 100, 94, 100, 90, 74, 85]);
        announced.retain(|used| {
            watch.is_news(&LimitUsage {
                limit: ClusterLimit::Blobs,
                used: *used,
                most: 100,
                users: Vec::new(),
            })
        });
        assert_eq!(announced, [80, 100, 100, 85]);
    }
}
