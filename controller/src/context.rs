//! The clients and settings that all parts of the leading replica share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ringrift_client::{Client as Agents, ClientError};
use ringrift_crds::condition::Reason;
use ringrift_crds::status::Summary;
use ringrift_trust::Trust;
use ringrift_wire::problem::Retry;
use tokio::sync::{Notify, watch};

use crate::args::Settings;
use crate::clock::Clock;
use crate::metrics::Metrics;
use crate::origin::Origins;

/// Time between two questions whether the agents are there.
const PROBE_PERIOD: Duration = Duration::from_secs(1);
/// A shorter outage of the agents is written into no status. An election takes a second or two.
const OUTAGE_TOLD_AFTER: Duration = Duration::from_secs(5);

/// An installation of the controller: all replicas that share one Lease.
#[derive(Debug, Clone)]
pub(crate) struct Installation {
    /// Namespace and name of the Lease, as in the status of its objects.
    pub(crate) name: String,
    /// Uid of the Lease. Agents may serve several Kubernetes clusters, in which names repeat.
    pub(crate) uid: Arc<str>,
}

impl Installation {
    /// The owner that runs of a namespace's objects have among the agents.
    pub(crate) fn owner(&self, namespace: &str) -> String {
        format!("{}:{namespace}", self.uid)
    }

    /// Whether a run's owner is this installation, for an object of `namespace` when one is given.
    pub(crate) fn owns(&self, owner: &str, namespace: Option<&str>) -> bool {
        owner.split_once(':').is_some_and(|(uid, of)| {
            uid == &*self.uid && namespace.is_none_or(|namespace| namespace == of)
        })
    }
}

/// The report of each pool that is in trouble, by names such as `lab:gpu`.
pub(crate) type PoolReports = BTreeMap<String, PoolReport>;

/// The troubles of a pool that its objects must show.
#[derive(Debug, Default)]
pub(crate) struct PoolReport {
    /// The reason for which it lacks runners, as the agents know it.
    pub(crate) obstacle: Option<String>,
    /// A runner lacks GPUs, or was killed a moment ago. A kill is no obstacle: it would stall each object that waits in line.
    pub(crate) impairment: Option<(Reason, String)>,
}

/// The shared data of one term of leadership.
pub(crate) struct Context {
    pub(crate) kube: kube::Client,
    pub(crate) agents: Agents,
    /// The name of this replica.
    pub(crate) identity: String,
    pub(crate) installation: Installation,
    pub(crate) settings: Settings,
    /// The public keys by which runners know the agents; none in a cluster without a secret.
    pub(crate) authorities: Vec<String>,
    /// The keys that derive from the secret.
    pub(crate) trust: Option<Trust>,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    pub(crate) outage: Outage,
    /// Wakes the loop of the pools when a run was given to one of them.
    pub(crate) pool_has_work: Notify,
    /// The loop of the pools sends this in each round.
    pub(crate) reports: watch::Sender<Arc<PoolReports>>,
    /// It sends this too; `None` before the pods have been listed.
    pub(crate) origins: watch::Sender<Option<Origins>>,
    /// And this: the namespaces that the agents ask about, each with its new service accounts.
    pub(crate) unconfirmed: watch::Sender<BTreeMap<String, BTreeSet<String>>>,
    /// Held while a large object is in memory whole.
    pub(crate) large_object: tokio::sync::Mutex<()>,
}

impl Context {
    /// Whether this installation serves a pool or a queue: it has the name, and no other one came first.
    pub(crate) fn serves(&self, cluster_name: &str, status: Option<&Summary>) -> bool {
        let controller = status.and_then(|status| status.controller.as_ref());
        cluster_name == self.settings.cluster_name
            && controller.is_none_or(|name| *name == self.installation.name)
    }

    /// Asks the agents once a second whether they have a leader, for ever.
    pub(crate) async fn probe(&self) {
        loop {
            let asked = self.clock.monotonic();
            let error = self.agents.members().await.err();
            self.outage.note(
                asked,
                error.filter(|error| {
                    error.problem().is_none_or(|it| it.code.retry() != Retry::Never)
                }),
            );
            self.metrics.agents_away(self.outage.length(self.clock.monotonic()));
            tokio::time::sleep(PROBE_PERIOD).await;
        }
    }
}

/// The time since which the agents do not reply, and the last error. Meanwhile no look waits for them, so 10,000 objects do not
/// keep a deletion waiting.
#[derive(Debug, Default)]
pub(crate) struct Outage(Mutex<Option<(Duration, ClientError)>>);

impl Outage {
    pub(crate) fn note(&self, now: Duration, error: Option<ClientError>) {
        let mut outage = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let since = outage.as_ref().map_or(now, |(since, _)| *since);
        *outage = error.map(|error| (since, error));
    }

    /// Returns the last error during an outage.
    pub(crate) fn check(&self) -> Result<(), ClientError> {
        let outage = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        outage.as_ref().map_or(Ok(()), |(_, error)| Err(error.clone()))
    }

    /// Whether the agents reply, or have been away too briefly for a status to say so.
    pub(crate) fn is_brief(&self, now: Duration) -> bool {
        self.length(now) < OUTAGE_TOLD_AFTER
    }

    /// For how long it has lasted; zero while the agents reply.
    pub(crate) fn length(&self, now: Duration) -> Duration {
        let outage = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        outage.as_ref().map_or(Duration::ZERO, |(since, _)| now.saturating_sub(*since))
    }
}
