//! Watches the metadata service of a cloud for the notice that this machine is being reclaimed.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::settings::config::{SpotProvider, SpotSettings};

/// Google Cloud and Azure give 30 seconds, and Azure recommends this period.
const POLL_PERIOD: Duration = Duration::from_secs(1);
/// The service runs on the machine's own host.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Azure starts its service with a machine's first request, which may take two minutes.
const AZURE_START_TIMEOUT: Duration = Duration::from_secs(150);
/// The longest life that AWS gives a token.
const AWS_TOKEN_SECONDS: &str = "21600";

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct SpotNotices {
    settings: SpotSettings,
    http: Client,
    /// Empty if AWS gave none, and `None` before the first request.
    aws_token: Arc<Mutex<Option<String>>>,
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
        Ok(Self { settings, http, aws_token: Arc::default(), noticed: CancellationToken::new() })
    }

    /// Returns when the notice has come.
    pub fn watch(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.settings.provider == SpotProvider::Azure {
                let _reported_below = self.azure_events().timeout(AZURE_START_TIMEOUT).send().await;
            }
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

    /// Requests without a token raise a metric on which people set alarms. They remain for containers, which the reply
    /// with the token may not reach.
    async fn of_aws(&self) -> reqwest::Result<bool> {
        let mut token = self.aws_token.lock().await;
        let token = match &mut *token {
            Some(known) => known,
            unknown => unknown.insert(self.new_aws_token().await.unwrap_or_default()),
        };
        let mut reply = self.aws_action(token).send().await?;
        if reply.status() == StatusCode::UNAUTHORIZED {
            *token = self.new_aws_token().await?;
            reply = self.aws_action(token).send().await?;
        }
        if reply.status() == StatusCode::NOT_FOUND {
            return Ok(false);
        }
        let notice: serde_json::Value = reply.error_for_status()?.json().await?;
        Ok(notice["action"].is_string())
    }

    async fn new_aws_token(&self) -> reqwest::Result<String> {
        let request = self.http.put(format!("{}/latest/api/token", self.settings.endpoint));
        text(request.header("X-aws-ec2-metadata-token-ttl-seconds", AWS_TOKEN_SECONDS)).await
    }

    fn aws_action(&self, token: &str) -> RequestBuilder {
        let request = self.get("/latest/meta-data/spot/instance-action");
        if token.is_empty() { request } else { request.header("X-aws-ec2-metadata-token", token) }
    }

    async fn of_gcp(&self) -> reqwest::Result<bool> {
        let request = self.get("/computeMetadata/v1/instance/preempted");
        Ok(text(request.header("Metadata-Flavor", "Google")).await?.trim() == "TRUE")
    }

    fn azure_events(&self) -> RequestBuilder {
        self.get("/metadata/scheduledevents?api-version=2020-07-01").header("Metadata", "true")
    }

    /// All machines of a scale set get each other's events.
    async fn of_azure(&self) -> reqwest::Result<bool> {
        let reply = self.azure_events().send().await?;
        let ScheduledEvents { mut events } = reply.error_for_status()?.json().await?;
        events.retain(|event| ["Preempt", "Terminate"].contains(&event.event_type.as_str()));
        if events.is_empty() {
            return Ok(false);
        }
        let name = self.get("/metadata/instance/compute/name?api-version=2021-02-01&format=text");
        let own = text(name.header("Metadata", "true")).await?;
        Ok(events.iter().flat_map(|event| &event.resources).any(|name| name == own.trim()))
    }
}

async fn text(request: RequestBuilder) -> reqwest::Result<String> {
    request.send().await?.error_for_status()?.text().await
}
