//! Watches the metadata service of a cloud for the notice that this machine is being reclaimed.

use std::time::Duration;

use futures::future::BoxFuture;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use crate::settings::config::{SpotProvider, SpotSettings};

/// Google Cloud and Azure give 30 seconds, and Azure recommends this period.
const POLL_PERIOD: Duration = Duration::from_secs(1);
/// The service runs on the machine's own host.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Each question has a token of its own.
const AWS_TOKEN_SECONDS: &str = "60";

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct SpotNotices {
    settings: SpotSettings,
    http: Client,
    /// Cancelled when the notice has come.
    pub noticed: CancellationToken,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ScheduledEvents {
    events: Vec<ScheduledEvent>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ScheduledEvent {
    event_type: String,
    resources: Vec<String>,
}

impl SpotNotices {
    /// # Errors
    /// When no TCP stack can be set up.
    pub fn new(settings: SpotSettings) -> anyhow::Result<Self> {
        let http = ringrift_client::http(None)?.timeout(REQUEST_TIMEOUT).build()?;
        Ok(Self { settings, http, noticed: CancellationToken::new() })
    }

    /// Returns when the notice has come.
    pub fn watch(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut was_answered = None;
            while !self.noticed.is_cancelled() {
                let outcome = self.look().await;
                if was_answered.replace(outcome.is_ok()) != Some(outcome.is_ok()) {
                    match outcome {
                        Ok(()) => tracing::info!("watching for a spot notice"),
                        Err(error) => tracing::warn!(
                            error = ringrift_client::root_cause(&error),
                            "cannot ask for spot notices; check --spot-notices and --spot-endpoint"
                        ),
                    }
                }
                self.noticed.run_until_cancelled(tokio::time::sleep(POLL_PERIOD)).await;
            }
        })
    }

    /// Asks once, and cancels [`Self::noticed`] if there is a notice.
    ///
    /// # Errors
    /// When the service does not reply as that of the provider does.
    pub async fn look(&self) -> reqwest::Result<()> {
        let has_notice = match self.settings.provider {
            SpotProvider::Aws => self.of_aws().await?,
            SpotProvider::Gcp => self.of_gcp().await?,
            SpotProvider::Azure => self.of_azure().await?,
        };
        if has_notice && !self.noticed.is_cancelled() {
            tracing::warn!("the provider reclaims this machine; evicting its tasks and leaving");
            self.noticed.cancel();
        }
        Ok(())
    }

    fn get(&self, path: &str) -> RequestBuilder {
        self.http.get(format!("{}{path}", self.settings.endpoint))
    }

    /// It first asks without a token, since the reply with the token may not reach a container.
    async fn of_aws(&self) -> reqwest::Result<bool> {
        const ACTION: &str = "/latest/meta-data/spot/instance-action";
        let mut reply = self.get(ACTION).send().await?;
        if reply.status() == StatusCode::UNAUTHORIZED {
            let request = self.http.put(format!("{}/latest/api/token", self.settings.endpoint));
            let token =
                text(request.header("X-aws-ec2-metadata-token-ttl-seconds", AWS_TOKEN_SECONDS))
                    .await?;
            reply = self.get(ACTION).header("X-aws-ec2-metadata-token", token).send().await?;
        }
        if reply.status() == StatusCode::NOT_FOUND {
            return Ok(false);
        }
        let notice: serde_json::Value = reply.error_for_status()?.json().await?;
        Ok(notice["action"].is_string())
    }

    async fn of_gcp(&self) -> reqwest::Result<bool> {
        let request = self.get("/computeMetadata/v1/instance/preempted");
        Ok(text(request.header("Metadata-Flavor", "Google")).await?.trim() == "TRUE")
    }

    /// All machines of a scale set get each other's events.
    async fn of_azure(&self) -> reqwest::Result<bool> {
        let get = |path| self.get(path).header("Metadata", "true");
        let reply = get("/metadata/scheduledevents?api-version=2020-07-01").send().await?;
        let ScheduledEvents { mut events } = reply.error_for_status()?.json().await?;
        events.retain(|event| ["Preempt", "Terminate"].contains(&event.event_type.as_str()));
        if events.is_empty() {
            return Ok(false);
        }
        let own =
            text(get("/metadata/instance/compute/name?api-version=2021-02-01&format=text")).await?;
        Ok(events.iter().flat_map(|event| &event.resources).any(|name| name == own.trim()))
    }
}

async fn text(request: RequestBuilder) -> reqwest::Result<String> {
    request.send().await?.error_for_status()?.text().await
}
