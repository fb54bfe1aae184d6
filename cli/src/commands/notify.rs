//! `ringrift notify`.

use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::notify::{Quiet, ReceiverStatus, Receivers, SendNote, WebhookTest};

use crate::output::{self, Failure};

const SEVERITIES: [&str; 4] = ["info", "warning", "error", "critical"];

/// List and test the receivers of notifications, and send them a note.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Notify {
    /// List the notification targets with their pending events and last error.
    Ls,
    /// Send a test message immediately and print each target's response.
    Test {
        /// The notification target [default: all].
        receiver: Option<ringrift_core::id::ReceiverName>,
        /// The severity of the message.
        #[arg(long, value_parser = SEVERITIES, default_value = "info")]
        severity: String,
    },
    /// Send a notification to all targets. Delivery is retried for a day.
    Send {
        /// One-line title.
        title: String,
        /// Message body.
        #[arg(short, long, default_value = "")]
        message: String,
        /// Severity. Only critical notifications are sent during quiet hours.
        #[arg(long, value_parser = SEVERITIES, default_value = "info")]
        severity: String,
        /// Machine-readable event type, such as training_complete.
        #[arg(long)]
        event_type: Option<String>,
        /// A field of the message. Can be repeated.
        #[arg(long = "detail", value_name = "NAME=VALUE", value_parser = detail)]
        details: Vec<(String, String)>,
    },
    /// Hold back all but critical events for some time. They are sent afterwards.
    Quiet {
        /// Duration, such as 1h; 0s ends the quiet period.
        #[arg(value_parser = humantime::parse_duration)]
        time: Duration,
    },
}

fn detail(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=')
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or("write it as NAME=VALUE")
}

pub(crate) async fn run(client: &Client, command: Notify, json: bool) -> Result<ExitCode, Failure> {
    let receivers: Receivers = match command {
        Notify::Ls => client.get("/notify").await?,
        Notify::Quiet { time } => {
            client.put("/notify/quiet", &Quiet { seconds: time.as_secs_f64() }).await?
        }
        Notify::Send { title, message, severity, event_type, details } => {
            let details =
                details.into_iter().map(|(name, value)| (name, ExactJson::of(&value))).collect();
            client
                .post(
                    "/notify",
                    &SendNote { event_type, title, message, severity: Some(severity), details },
                )
                .await?
        }
        Notify::Test { receiver, severity } => {
            let only = receiver.map(|name| format!("&receiver={name}")).unwrap_or_default();
            let test: WebhookTest = client
                .post(&format!("/webhook/test?level={severity}{only}"), &serde_json::json!({}))
                .await?;
            output::report(json, &test, |test| {
                test.errors.iter().for_each(|(name, error)| {
                    output::line(&format!("{name}: {}", error.as_deref().unwrap_or("delivered")))
                });
            })?;
            return Ok(if test.success { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
    };
    output::print(json, &receivers, list)
}

fn list(Receivers { receivers, quiet_seconds }: &Receivers) {
    if receivers.is_empty() {
        return output::line(
            "the leader has no notification target; start each voter and learner with one, such as RINGRIFT_SLACK_WEBHOOK_URL",
        );
    }
    let mut table =
        output::table(&["receiver", "kind", "severity", "waiting", "last message", "state"]);
    for ReceiverStatus {
        name,
        kind,
        severity,
        is_quiet,
        waiting,
        delivered_at,
        error,
        retry_seconds,
    } in receivers
    {
        let state = match (error, retry_seconds) {
            (Some(error), Some(seconds)) => {
                format!("{error}; next attempt in {}", output::took(*seconds))
            }
            (Some(reason), None) => reason.clone(),
            _ if *quiet_seconds > 0.0 => "quiet".to_owned(),
            _ if *is_quiet => "in its quiet hours".to_owned(),
            _ if *waiting > 0 => "batches events for up to five minutes".to_owned(),
            _ => "ready".to_owned(),
        };
        table.add_row([
            name,
            kind,
            severity,
            &waiting.to_string(),
            &delivered_at.map_or_else(|| "-".to_owned(), output::moment),
            &state,
        ]);
    }
    output::print_table(&table);
    if *quiet_seconds > 0.0 {
        output::line(&format!(
            "quiet for {}: only critical events are sent",
            output::took(*quiet_seconds)
        ));
    }
}
