//! Sends the sums of the meter to the leader.
//!
//! A report keeps its number and its sums until the leader has replied, so a repeat counts once.

use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_spec::id::NodeId;
use ringrift_spec::limits;
use ringrift_system::clock::Clock;
use ringrift_wire::problem::Code;
use ringrift_wire::tenancy::Set;
use ringrift_wire::usage::report::{NodeReport, RunReport};

use super::Meter;

/// Time between two reports while tasks run. A node that vanishes takes at most this much of its measurements with it.
const BUSY_PERIOD: Duration = Duration::from_secs(10);
/// The same for an idle node with a price.
const IDLE_PERIOD: Duration = Duration::from_millis(limits::USAGE_SILENCE_MAX.0 / 2);
/// The pause after a first report that has failed: a new agent has no cluster yet, and its tasks need its price.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// Longest wait for the leader when the worker ends.
const LAST_REPORT_WAIT: Duration = Duration::from_secs(1);

/// The reports of one life of an agent.
pub(crate) struct UsageReporter {
    meter: Meter,
    client: Client,
    clock: Clock,
    path: String,
    price: Option<f64>,
    life: u64,
    started: Duration,
    /// The number of the next report, and its sums once it has been tried.
    number: u64,
    unconfirmed: Option<Vec<RunReport>>,
    /// When the last report got its reply.
    replied_at: Option<Duration>,
    has_named_idle_tasks: bool,
}

impl UsageReporter {
    pub(crate) fn new(
        meter: Meter,
        client: Client,
        clock: Clock,
        node: &NodeId,
        price: Option<f64>,
    ) -> Self {
        Self {
            meter,
            client,
            clock,
            path: format!("/nodes/{node}/usage"),
            price,
            life: getrandom::u64().unwrap_or(clock.wall().0),
            started: clock.since_boot(),
            number: 1,
            unconfirmed: None,
            replied_at: None,
            has_named_idle_tasks: false,
        }
    }

    /// Reports until it is dropped.
    pub(crate) async fn run(&mut self) {
        loop {
            let is_silent =
                |at: Duration| self.clock.since_boot().saturating_sub(at) >= IDLE_PERIOD;
            let is_stay_due = self.price.is_some() && self.replied_at.is_none_or(is_silent);
            self.report_all(is_stay_due, false).await;
            let is_unknown = self.price.is_some() && self.replied_at.is_none();
            tokio::time::sleep(if is_unknown { FIRST_RETRY } else { BUSY_PERIOD }).await;
        }
    }

    /// Reports what is left. If the node `leaves`, its stay ends.
    pub(crate) async fn finish(mut self, leaves: bool) {
        let meter = self.meter.clone();
        let last = async {
            let _unread = tokio::task::spawn_blocking(move || meter.read_programs()).await;
            // A report that is repeated may have counted already.
            if self.unconfirmed.is_some() {
                self.report_all(false, false).await;
            }
            self.report_all(self.price.is_some(), leaves).await;
        };
        let _unreported = tokio::time::timeout(LAST_REPORT_WAIT, last).await;
    }

    /// Sends as many reports as the sums need, and one in any case if that `is_due`.
    async fn report_all(&mut self, mut is_due: bool, is_last: bool) {
        loop {
            let now = self.clock.since_boot();
            let is_repeat = self.unconfirmed.is_some();
            let runs = self.unconfirmed.take().unwrap_or_else(|| self.meter.take_sums());
            let idle_tasks = self.meter.idle_tasks(now);
            let has_news = !runs.is_empty() || !idle_tasks.is_empty() || self.has_named_idle_tasks;
            if !(is_due || is_repeat || has_news) {
                return;
            }
            let is_full = runs.len() == limits::USAGE_REPORT_ROWS_MAX;
            self.unconfirmed = Some(runs.clone());
            let report = NodeReport {
                life: self.life,
                number: self.number,
                uptime_seconds: now.saturating_sub(self.started).as_secs_f64(),
                price: self.price,
                is_last,
                runs,
                idle_tasks,
            };
            match self.client.post::<_, Set>(&self.path, &report).await {
                Ok(_) => self.number += 1,
                Err(error) if is_final(&error) => {
                    tracing::debug!(%error, "the cluster takes no report of usage");
                }
                Err(error) => {
                    return tracing::debug!(%error, "cannot report usage; will try again");
                }
            }
            self.unconfirmed = None;
            self.replied_at = Some(now);
            self.has_named_idle_tasks = !report.idle_tasks.is_empty();
            is_due = false;
            if !is_full {
                return;
            }
        }
    }
}

/// Whether the report will never be taken. A cluster of an older version counts no reserved time either, so it is dropped.
fn is_final(error: &ClientError) -> bool {
    error.problem().is_some_and(|problem| {
        matches!(
            problem.code,
            Code::Unsupported | Code::NotFound | Code::InvalidValue | Code::Forbidden
        )
    })
}
