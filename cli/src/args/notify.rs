//! Flags of `ringrift notify`.

use std::time::Duration;

use clap::Subcommand;

const SEVERITIES: [&str; 4] = ["info", "warning", "error", "critical"];

/// List and test the receivers of notifications, and send them a note.
#[derive(Debug, Subcommand)]
pub(crate) enum Notify {
    /// List the receivers, each with the events that wait for it and its last error.
    Ls,
    /// Send a message at once, and print what each receiver replied.
    Test {
        /// The receiver [default: all].
        receiver: Option<ringrift_core::id::ReceiverName>,
        /// The severity of the message.
        #[arg(long, value_parser = SEVERITIES, default_value = "info")]
        severity: String,
    },
    /// Send a note to all receivers. The cluster keeps it, and tries for a day.
    Send {
        /// One line.
        title: String,
        /// The text below it.
        #[arg(short, long, default_value = "")]
        message: String,
        /// Only a critical note passes quiet hours.
        #[arg(long, value_parser = SEVERITIES, default_value = "info")]
        severity: String,
        /// A word for programs, such as training_complete.
        #[arg(long)]
        event_type: Option<String>,
        /// A field of the message. Repeat the flag for more.
        #[arg(long = "detail", value_name = "NAME=VALUE", value_parser = detail)]
        details: Vec<(String, String)>,
    },
    /// Hold back all but critical events for some time. They are sent afterwards.
    Quiet {
        /// Such as 1h; 0s ends the quiet.
        #[arg(value_parser = humantime::parse_duration)]
        time: Duration,
    },
}

fn detail(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=')
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or("write it as NAME=VALUE")
}
