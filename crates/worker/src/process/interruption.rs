//! How a task wants to be interrupted.

use std::time::Duration;

use ringrift_spec::limits;
use ringrift_spec::program::process::{OnDisconnect, Sigterm};
use ringrift_wire::exact::ExactJson;
use serde::{Deserialize, Serialize};

pub(crate) const EVICTION_GRACE: Duration = Duration::from_millis(limits::EVICTION_GRACE.0);
pub(crate) const DISCONNECTED_MAX: Duration = Duration::from_millis(limits::DISCONNECTED_MAX.0);

/// These fields of a [`ProcessSpec`](ringrift_wire::process::ProcessSpec). A lease needs them before the rest is read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Interruption {
    /// Whether it keeps running while no leader is reachable.
    pub on_disconnect: OnDisconnect,
    /// Seconds between SIGTERM and SIGKILL; `None` for the default of the cause.
    pub grace_seconds: Option<u64>,
    /// The processes that get SIGTERM first.
    pub sigterm: Sigterm,
}

impl Interruption {
    /// An invalid config is reported when its attempt is prepared.
    pub(crate) fn of(config: &ExactJson) -> Self {
        serde_json::from_str(config.json()).unwrap_or_default()
    }

    pub(crate) fn continues(self) -> bool {
        !self.on_disconnect.is_stop()
    }

    pub(crate) fn grace(self) -> Option<Duration> {
        self.grace_seconds.map(Duration::from_secs)
    }

    pub(crate) fn eviction_grace(self) -> Duration {
        self.grace().unwrap_or(EVICTION_GRACE)
    }

    /// The grace if no agent adopts the task. It is capped, since the cluster cannot learn of an earlier end and waits for all of it.
    pub(crate) fn grace_without_agent(self) -> Duration {
        self.eviction_grace().min(EVICTION_GRACE)
    }
}
