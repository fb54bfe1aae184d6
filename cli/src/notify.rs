//! `ringrift notify`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::notify::{Quiet, ReceiverStatus, Receivers, SendNote, WebhookTest};

use crate::args::Notify;
use crate::output::{self, Failure};

pub(crate) async fn run(client: &Client, command: Notify, json: bool) -> Result<ExitCode, Failure> {
    let receivers: Receivers = match command {
        Notify::Ls => client.get("/notify").await?,
        Notify::Quiet { time } => {
            client.put("/notify/quiet", &Quiet { seconds: time.as_secs_f64() }).await?
        }
        Notify::Send { title, message, severity, event_type, details } => {
            let details = details.into_iter().map(|(name, value)| (name, value.into())).collect();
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
            output::print(json, &test, |test| {
                test.errors.iter().for_each(|(name, error)| {
                    output::line(&format!("{name}: {}", error.as_deref().unwrap_or("delivered")))
                });
            })?;
            return Ok(if test.success { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
    };
    output::print(json, &receivers, list)?;
    Ok(ExitCode::SUCCESS)
}

fn list(Receivers { receivers, quiet_seconds }: &Receivers) {
    if receivers.is_empty() {
        return output::line(
            "the leader has no receiver; start each voter and learner with one, such as RINGRIFT_SLACK_WEBHOOK_URL",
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
                format!("{error}; next try in {}", output::took(*seconds))
            }
            (Some(reason), None) => reason.clone(),
            _ if *quiet_seconds > 0.0 => "quiet".to_owned(),
            _ if *is_quiet => "in its quiet hours".to_owned(),
            _ if *waiting > 0 => "gathers events for up to five minutes".to_owned(),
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
