//! `ringrift events`.

use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::event::{Event, Events};

use crate::output::outage::Outage;
use crate::output::{self, Failure};

/// Events of one page.
const PAGE: usize = 500;
/// Seconds to wait for a page when following. It is shorter than the client's timeout.
const WAIT_SECONDS: u32 = 10;
/// Number of retries in a row when a script follows, while the cluster does not reply or asks to wait.
const RETRIES_MAX: u32 = 60;
/// Pause before each retry.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Print events of the cluster; with `--json`, one object a line.
#[derive(Debug, clap::Args)]
pub(crate) struct EventsFlags {
    /// Keep printing new events until interrupted.
    #[arg(short, long)]
    pub(crate) follow: bool,
    /// Print only events after this number.
    #[arg(long, value_name = "SEQ", default_value_t = 0)]
    pub(crate) after: u64,
    /// Print only events of this kind, such as `run_ended`. Repeat the flag for more kinds.
    #[arg(long = "kind", value_name = "KIND")]
    pub(crate) kinds: Vec<String>,
}

pub(crate) async fn run(
    client: &Client,
    args: &EventsFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut after = args.after;
    let mut outage = Outage::new(RETRIES_MAX);
    // Ends after the last kept event. When following, ends with the program or the cluster.
    loop {
        let page: Events = match client.get(&path(args, after)).await {
            Ok(page) => page,
            Err(error) if args.follow && outage.is_outlasted(&error) => {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        outage.end();
        // Without `--after`, the caller wants whatever is still kept, so a gap needs no note.
        if page.gap && after > 0 {
            let first = page.first_kept;
            output::note(&format!("events between {after} and {first} are no longer kept"));
        }
        for event in &page.events {
            if json {
                output::json_line(event)?;
            } else {
                output::line(&sentence(event));
            }
        }
        if !args.follow && page.events.len() < PAGE {
            return Ok(ExitCode::SUCCESS);
        }
        after = page.next;
    }
}

fn path(args: &EventsFlags, after: u64) -> String {
    let mut path = format!("/events?after={after}&max={PAGE}");
    if args.follow {
        path.push_str(&format!("&wait_seconds={WAIT_SECONDS}"));
    }
    if !args.kinds.is_empty() {
        path.push_str(&format!("&kinds={}", args.kinds.join(",")));
    }
    path
}

/// `17 2026-12-20 11:04:07 UTC run_ended run_id=g1 phase=succeeded verdict=promote`.
pub(crate) fn sentence(event: &Event) -> String {
    let mut text = format!("{} {} {}", event.seq, output::moment(event.time), event.kind);
    let fields = event.data.as_object().into_iter().flatten();
    for (name, value) in fields.filter(|(_, value)| !value.is_null()) {
        match value.as_str() {
            Some(word) => text.push_str(&format!(" {name}={word}")),
            None => text.push_str(&format!(" {name}={value}")),
        }
    }
    text.extend(event.by.iter().map(|by| format!(" by={by}")));
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_line_has_what_is_known_of_an_event() {
        let event = Event {
            seq: 7,
            id: "ring/7".to_owned(),
            time: 1.25,
            kind: "item_died".to_owned(),
            original: None,
            severity: "warning".to_owned(),
            message: String::new(),
            version: 1,
            by: Some("anna".to_owned()),
            data: json!({ "work_id": "w3", "attempts": 2, "dependency": null }),
        };
        assert_eq!(
            sentence(&event),
            "7 1970-01-01 00:00:01 UTC item_died attempts=2 work_id=w3 by=anna"
        );
    }

    #[test]
    fn the_question_carries_the_cursor_and_the_kinds() {
        let mut args = EventsFlags { follow: false, after: 3, kinds: Vec::new() };
        assert_eq!(path(&args, 3), "/events?after=3&max=500");
        args.follow = true;
        args.kinds = vec!["run_ended".to_owned(), "item_died".to_owned()];
        let expected = "/events?after=9&max=500&wait_seconds=10&kinds=run_ended,item_died";
        assert_eq!(path(&args, 9), expected);
    }
}
