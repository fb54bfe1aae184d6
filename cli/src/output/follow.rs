//! Looks at a Training or an Optimization again and again, and tells a person why it does not go on.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::run::RunStatus;
use serde::de::DeserializeOwned;

use crate::output::outage::Outage;
use crate::output::{self, Failure};

/// Pause between two looks.
const POLL: Duration = Duration::from_millis(400);
/// Looks without a reply after which a script gives up: more than a minute.
const SILENT_LOOKS_MAX: u32 = 150;
/// Looks in a row at which no task runs, before the reason is printed: ten seconds.
const STILL_LOOKS: u64 = 25;

/// The part of a status that may need a person.
pub(crate) struct Concerns<'a> {
    /// Each of these sentences is printed when it appears.
    pub(crate) troubles: Vec<String>,
    /// The active runs.
    pub(crate) runs: &'a [RunStatus],
}

/// Gets the status at `path` until `look` returns something. Agents may come and go meanwhile.
pub(crate) async fn follow<S: DeserializeOwned, T>(
    client: &Client,
    path: String,
    concerns: fn(&S) -> Concerns<'_>,
    mut look: impl FnMut(S) -> Option<T>,
) -> Result<T, Failure> {
    let mut follower = Follower::new(client, path, concerns);
    loop {
        if let Some(found) = look(follower.next().await?) {
            return Ok(found);
        }
    }
}

/// The successive states of a status.
pub(crate) struct Follower<'a, S> {
    client: &'a Client,
    path: String,
    concerns: fn(&S) -> Concerns<'_>,
    pause: Duration,
    still: u64,
    outage: Outage,
    told: Vec<String>,
}

impl<'a, S: DeserializeOwned> Follower<'a, S> {
    pub(crate) fn new(client: &'a Client, path: String, concerns: fn(&S) -> Concerns<'_>) -> Self {
        let outage = Outage::new(SILENT_LOOKS_MAX);
        Self { client, path, concerns, pause: Duration::ZERO, still: 0, outage, told: Vec::new() }
    }

    /// Gets the status again, and prints its new concerns.
    pub(crate) async fn next(&mut self) -> Result<S, Failure> {
        let status = loop {
            tokio::time::sleep(std::mem::replace(&mut self.pause, POLL)).await;
            match self.client.get::<S>(&self.path).await {
                Err(error) if self.outage.is_outlasted(&error) => {}
                status => break status?,
            }
        };
        self.outage.end();
        let Concerns { troubles, runs } = (self.concerns)(&status);
        troubles
            .iter()
            .filter(|trouble| !self.told.contains(*trouble))
            .for_each(|trouble| output::note(trouble));
        let standstill = standstill(runs);
        self.still = if standstill.is_some() { self.still + 1 } else { 0 };
        self.told = troubles;
        if self.still == STILL_LOOKS
            && let Some(reasons) = &standstill
        {
            output::note(reasons);
        }
        Ok(status)
    }
}

/// The reasons for which the runs wait, while none of their tasks runs.
fn standstill(runs: &[RunStatus]) -> Option<String> {
    let reasons = runs.iter().map(|run| {
        let reason = run.standstill()?;
        Some(format!("{} waits: {}", run.run_id, reason.message))
    });
    Some(reasons.collect::<Option<Vec<_>>>()?.join("; ")).filter(|text| !text.is_empty())
}
