//! Turns the advice of matches about flags into advice about the fields of a Training's gate.

use alloc::string::String;

/// Messages also quote the output of programs, so whole phrases are replaced.
const PHRASES: [(&str, &str); 5] = [
    ("raise --reply-timeout", "raise gate.play.reply_timeout_seconds"),
    ("a longer --reply-timeout", "a longer gate.play.reply_timeout_seconds"),
    ("--reply-timeout allows more", "gate.play.reply_timeout_seconds allows more"),
    ("a larger --time-margin", "a larger gate.play.time_margin_ms"),
    ("leave out --players", "leave out gate.play.players"),
];

pub(crate) fn for_training(mut text: String) -> String {
    for (of_flag, of_field) in PHRASES {
        if text.contains(of_flag) {
            text = text.replace(of_flag, of_field);
        }
    }
    text
}
