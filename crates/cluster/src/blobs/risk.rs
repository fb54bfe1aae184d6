//! Finds the blobs that are at risk, and decides when that is worth an alarm.

use alloc::collections::{BTreeMap, BTreeSet};
use core::cell::LazyCell;
use core::time::Duration;

use ringrift_core::data::{self, Alarm, BlobId, Risk};
use ringrift_core::id::NodeId;
use ringrift_core::machine::Frozen;

/// Time between two looks of a [`RiskWatch`]. A restart or a new copy usually takes less.
pub const LOOK_PERIOD: Duration = Duration::from_secs(30);
/// The time for a backup itself, if the period is very short.
const BACKUP_SLACK: Duration = Duration::from_secs(30);

/// The blobs that are at risk now.
#[must_use]
pub fn survey(
    facts: &Frozen,
    alive: &BTreeSet<NodeId>,
    lasting: &BTreeSet<NodeId>,
) -> BTreeMap<BlobId, Risk> {
    let catalog = facts.catalog();
    let lasting = lasting & alive;
    let valuable = LazyCell::new(|| facts.valuable_blobs());
    let mut risks = BTreeMap::new();
    for (id, blob) in catalog.outside_store() {
        let risk = match blob.holders.among(alive).count() {
            0 => Risk::Lost,
            1 => Risk::OneCopy,
            _ if !data::is_safe(false, blob.holders.iter(), &lasting) => Risk::Exposed,
            _ => continue,
        };
        if valuable.contains(id) {
            risks.insert(*id, risk);
        }
    }
    risks
}

/// Whether a whole backup was missed.
#[must_use]
pub fn is_backup_overdue(age: Duration, period: Duration) -> bool {
    age > period.saturating_mul(2).saturating_add(BACKUP_SLACK)
}

/// The leader's last survey.
#[derive(Debug, Default)]
pub struct RiskWatch(Option<BTreeMap<BlobId, Risk>>);

impl RiskWatch {
    /// Counts the blobs that were at risk at the last look too, or whose kind of risk was there: checkpoints replace each other.
    /// `None` at the first look. A node that is alone has one copy of everything, which is no news.
    pub fn look(&mut self, mut risks: BTreeMap<BlobId, Risk>, is_alone: bool) -> Option<Alarm> {
        if is_alone {
            risks.retain(|_, risk| *risk == Risk::Lost);
        }
        let earlier = self.0.replace(risks)?;
        let earlier_kinds = BTreeSet::from_iter(earlier.values());
        let current = self.0.iter().flatten();
        let persistent =
            current.filter(|(id, risk)| earlier.contains_key(id) || earlier_kinds.contains(risk));
        Some(persistent.map(|(_, risk)| *risk).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_risk_that_lasts_raises_the_alarm() {
        let mut watch = RiskWatch::default();
        let mut look = |byte, risk, is_alone| {
            watch
                .look([(BlobId([byte; 32]), risk)].into(), is_alone)
                .map(|it| it.in_words().unwrap_or_default())
        };
        assert_eq!(look(0, Risk::Exposed, false), None, "the last leader's alarm stays");
        assert_eq!(look(1, Risk::OneCopy, false).unwrap(), "");
        assert_eq!(look(2, Risk::OneCopy, false).unwrap(), "1 blob with one copy");
        assert_eq!(look(2, Risk::Lost, true).unwrap(), "1 blob lost");
        assert_eq!(look(2, Risk::OneCopy, true).unwrap(), "");
    }
}
