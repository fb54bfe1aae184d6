//! Nodes that get no new work for a while, such as before maintenance, or while their disk is full.

use alloc::format;
use alloc::string::{String, ToString};

pub use ringrift_spec::program::process::LEFT_BEFORE;
use serde::{Deserialize, Serialize};

use crate::queue::resources::ReportedBy;
use crate::time::{Moment, Span};

/// The reason of a drain from which the node does not return.
pub(crate) const MACHINE_ENDS: &str = "its machine goes away, as --until says";

/// The wish to drain a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainRequest {
    /// Why, for others who wonder.
    pub reason: String,
    /// The node may go on with what it holds for this time, and then gives it back. `None` lets everything end.
    pub deadline: Option<Span>,
    /// Whether its agent then hands its vote and blobs over and exits.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub leave: bool,
}

/// A node that is drained.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// Why, and for how long it goes on with what it holds.
    #[serde(with = "crate::by_name")]
    pub request: DrainRequest,
    /// When it was drained.
    pub since: Moment,
    /// Its agent, which ends it when the cause is gone, or a person.
    pub by: ReportedBy,
}

impl Drain {
    /// When the node gives back what it still holds.
    #[must_use]
    pub fn ends(&self) -> Option<Moment> {
        self.request.deadline.map(|deadline| self.since.after(deadline))
    }
}

/// How long before its end a node gets no new work. Its agent looks every 30 s.
pub const LEAVES_WITHIN: Span = Span::seconds(90);

/// The drain with which a node leaves that goes away in this time; `None` if that is later.
///
/// Example: a rented machine ends at 18:00. At 17:59 its agent takes no new work, and at 17:59:40 it gives back what
/// still runs.
fn leaving(time_left: Span) -> Option<DrainRequest> {
    let deadline = Some(Span(time_left.0.saturating_sub(LEFT_BEFORE.0)));
    let reason = MACHINE_ENDS.to_string();
    (time_left <= LEAVES_WITHIN).then_some(DrainRequest { reason, deadline, leave: false })
}

/// Percentage points below its limit at which a disk counts as usable again, so that a node does not come and go with
/// each file.
pub const DISK_SLACK: u8 = 2;

/// The state of a node, as its own agent sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnState {
    /// Whether it takes tasks. One that stops does not.
    pub works: bool,
    /// Time until its machine goes away; `None` if it stays.
    pub time_left: Option<Span>,
    /// The used part of its disk in percent.
    pub disk_used: u8,
    /// The part in percent above which it takes no new tasks; 100 for no limit.
    pub disk_limit: u8,
}

/// The step of an agent that has looked at its own node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DrainStep {
    /// All is as it should be.
    None,
    /// The node is to get no new work.
    Drain(DrainRequest),
    /// It can have work again.
    Resume,
}

/// Compares the state of a node with the drain that exists. A person's drain stays as it is.
///
/// Example: with a disk limit of 70 an agent drains its node at 71 and resumes it at 68.
#[must_use]
pub fn own_step(state: OwnState, drained: Option<&Drain>) -> DrainStep {
    let OwnState { works, time_left, disk_used, disk_limit } = state;
    if drained.is_some_and(|drain| drain.by == ReportedBy::Operator) {
        return DrainStep::None;
    }
    // Only a node that leaves has a deadline.
    let leaves = drained.map(|drain| drain.request.deadline.is_some());
    let slack = if leaves == Some(false) { DISK_SLACK } else { 0 };
    let is_full = disk_limit < 100 && disk_used > disk_limit.saturating_sub(slack);
    let wanted = time_left.and_then(leaving);
    let wanted = wanted.or_else(|| is_full.then(|| full(disk_used, disk_limit)));
    let wanted = if works { wanted } else { None };
    match wanted {
        Some(wanted) if leaves == Some(wanted.deadline.is_some()) => DrainStep::None,
        Some(wanted) => DrainStep::Drain(wanted),
        None if drained.is_some() => DrainStep::Resume,
        None => DrainStep::None,
    }
}

fn full(used: u8, limit: u8) -> DrainRequest {
    let reason = format!(
        "its disk is {used} % full, and its limit is {limit} %; free some space, or start its agent with a higher \
         --disk-limit"
    );
    DrainRequest { reason, deadline: None, leave: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_leaves_before_its_machine_goes_away() {
        let deadline = |seconds| leaving(Span::seconds(seconds)).map(|drain| drain.deadline);
        assert_eq!(deadline(91), None);
        assert_eq!(deadline(60), Some(Some(Span::seconds(40))));
        assert_eq!(deadline(3), Some(Some(Span(0))));
    }

    /// The step for a disk with a limit of 70.
    fn step(time_left: Option<u64>, disk_used: u8, drained: Option<&Drain>) -> DrainStep {
        let time_left = time_left.map(Span::seconds);
        own_step(OwnState { works: true, time_left, disk_used, disk_limit: 70 }, drained)
    }

    fn drain(step: DrainStep, by: ReportedBy) -> Drain {
        let DrainStep::Drain(request) = step else { panic!("{step:?}") };
        Drain { request, since: Moment(0), by }
    }

    #[test]
    fn a_full_disk_drains_its_node_until_there_is_space_again() {
        assert_eq!(step(None, 70, None), DrainStep::None);
        let drained = drain(step(None, 71, None), ReportedBy::Agent);
        assert_eq!(step(None, 72, Some(&drained)), DrainStep::None, "it is drained already");
        assert_eq!(step(None, 69, Some(&drained)), DrainStep::None);
        assert_eq!(step(None, 68, Some(&drained)), DrainStep::Resume);
        let by_person = Drain { by: ReportedBy::Operator, ..drained.clone() };
        assert_eq!(step(None, 10, Some(&by_person)), DrainStep::None, "a person decides");
        let without_limit =
            OwnState { works: true, time_left: None, disk_used: 100, disk_limit: 100 };
        assert_eq!(own_step(without_limit, None), DrainStep::None);
        assert_eq!(own_step(without_limit, Some(&drained)), DrainStep::Resume);
        let stops = OwnState { works: false, disk_limit: 70, ..without_limit };
        assert_eq!(own_step(stops, Some(&drained)), DrainStep::Resume, "it leaves no drain behind");
        assert_eq!(own_step(stops, None), DrainStep::None);
    }

    #[test]
    fn a_machine_that_stays_longer_gets_work_again() {
        let full = drain(step(None, 71, None), ReportedBy::Agent);
        let leaves = drain(step(Some(60), 71, Some(&full)), ReportedBy::Agent);
        assert!(leaves.request.deadline.is_some(), "that goes before the disk");
        assert_eq!(step(Some(30), 71, Some(&leaves)), DrainStep::None);
        assert_eq!(step(Some(9_999), 70, Some(&leaves)), DrainStep::Resume);
        assert_eq!(drain(step(None, 71, Some(&leaves)), ReportedBy::Agent), full);
    }
}
