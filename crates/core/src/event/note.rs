//! A message of a person or a script, for all receivers of notifications.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::Severity;
use crate::check::{Checked, at_most, refuse_if};

/// All texts of a note together. The cluster keeps 20,000 events, and two notes must fit into one message of Discord.
pub const NOTE_BYTES_MAX: usize = 2_000;
/// Its type, its title and the name of each detail. Discord takes 256 characters.
const HEADING_BYTES_MAX: usize = 200;
/// The value of a detail. Discord takes 1,024 characters.
const DETAIL_BYTES_MAX: usize = 500;
/// Slack shows ten fields.
const DETAILS_MAX: usize = 10;

/// The fields are those of the original's `send_webhook_notification`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// A word of the sender, such as `training_complete`.
    pub event_type: String,
    /// One line.
    pub title: String,
    /// It may be empty.
    pub message: String,
    /// Only a critical note passes quiet hours.
    pub severity: Severity,
    /// Names with their values.
    pub details: BTreeMap<String, String>,
}

impl Note {
    /// The size of all its texts.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let details: usize =
            self.details.iter().map(|(name, value)| name.len() + value.len()).sum();
        self.event_type.len() + self.title.len() + self.message.len() + details
    }

    pub(crate) fn check(&self) -> Checked {
        let names = self.details.keys().map(|name| ("details", name));
        for (field, text) in
            [("event_type", &self.event_type), ("title", &self.title)].into_iter().chain(names)
        {
            refuse_if(text.trim().is_empty(), field, || {
                "must not have an empty name or text".into()
            })?;
            at_most(field, "bytes", text.len(), HEADING_BYTES_MAX)?;
        }
        at_most("details", "entries", self.details.len(), DETAILS_MAX)?;
        let longest = self.details.values().map(String::len).max().unwrap_or(0);
        at_most("details", "bytes in a value", longest, DETAIL_BYTES_MAX)?;
        at_most("message", "bytes together with all other fields", self.bytes(), NOTE_BYTES_MAX)
    }
}
