//! The time of the accounts, which follows the wall clock while cluster time lags behind it.
//!
//! Example: a cluster was off for 10 hours. Cluster time stood still, and now runs a tenth faster for 100 hours. By that time,
//! tasks would pay a tenth too much, and on the wrong day.

use serde::{Deserialize, Serialize};

use crate::time::{Moment, Span};

/// Of so many milliseconds of cluster time, one makes up for the lag.
const CATCH_UP_PERIOD: u64 = 11;

/// The lag of cluster time at some moment of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Calendar {
    pub(crate) at: Moment,
    pub(crate) lag: Span,
}

impl Calendar {
    /// The time on the wall clock at a moment of cluster time.
    pub(crate) fn time(&self, moment: Moment) -> Moment {
        let made_up = moment.since(self.at).0 / CATCH_UP_PERIOD;
        moment.after(Span(self.lag.0.saturating_sub(made_up)))
    }
}
