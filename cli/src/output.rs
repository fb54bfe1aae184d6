//! The output of the commands, for people and, with `--json`, for programs.

pub(crate) mod crosstable;
pub(crate) mod download;
pub(crate) mod follow;
pub(crate) mod log;
pub(crate) mod outage;
pub(crate) mod tensorboard;
mod warnings;
pub(crate) mod watch;

use std::borrow::Cow;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use comfy_table::{ContentArrangement, Table, presets};
use ringrift_client::{ClientError, OTHER_SECRET};
use ringrift_wire::ansi;
pub(crate) use ringrift_wire::ansi::harmless;
use serde::Serialize;

/// Why a command failed, and its exit status.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) message: String,
    pub(crate) exit: u8,
}

/// A refusal, or anything else that went wrong.
const EXIT_FAILED: u8 = 1;
/// The flags or a file are invalid.
const EXIT_USAGE: u8 = 2;
/// No agent replied.
pub(crate) const EXIT_UNREACHABLE: u8 = 3;

/// Advice for a caller without the right secret.
const NAME_THE_SECRET: &str = " Give the cluster's secret with --token-file; it is the file `token` in the data \
                               directory of an agent.";

impl Failure {
    pub(crate) fn usage(message: String) -> Self {
        Self { message, exit: EXIT_USAGE }
    }

    pub(crate) fn failed(message: String) -> Self {
        Self { message, exit: EXIT_FAILED }
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Unreachable { tried, cause } if cause == OTHER_SECRET => Self {
                message: format!(
                    "an agent at {tried} has a different secret from this command, or this command found \
                     none.{NAME_THE_SECRET}"
                ),
                exit: EXIT_FAILED,
            },
            ClientError::Unreachable { tried, cause } if !crate::url::is_loopback(&tried) => Self {
                message: format!("no agent replies at {tried} ({cause})."),
                exit: EXIT_UNREACHABLE,
            },
            ClientError::Unreachable { tried, cause } if !cfg!(target_os = "linux") => Self {
                message: format!(
                    "no agent replies at {tried} ({cause}). Agents need Linux; name a cluster with `ringrift login`."
                ),
                exit: EXIT_UNREACHABLE,
            },
            ClientError::Unreachable { tried, cause } => Self {
                message: format!(
                    "no agent replies at {tried} ({cause}). Start one with `ringrift-agent`, or name \
                     another with `ringrift login`, --agent HOST:PORT or RINGRIFT_AGENTS."
                ),
                exit: EXIT_UNREACHABLE,
            },
            ClientError::Unanswered { .. } => {
                Self { message: error.to_string(), exit: EXIT_UNREACHABLE }
            }
            ClientError::Refused(problem) => {
                // The holder of a token that has ended needs a new token, and not the secret.
                let lacks_secret =
                    problem.status == 401 && !problem.error.contains("ask for a new");
                let hint = if lacks_secret { NAME_THE_SECRET } else { "" };
                Self { message: format!("{problem}.{hint}"), exit: EXIT_FAILED }
            }
            ClientError::Foreign { .. } => Self { message: error.to_string(), exit: EXIT_FAILED },
        }
    }
}

/// One line on standard output, or several.
pub(crate) fn line(text: &str) {
    written(writeln!(io::stdout().lock(), "{}", harmless(text)));
}

/// Prints the text of a file: [`harmless`] lines on a terminal, and the exact bytes to a file or a program.
pub(crate) fn data(bytes: &[u8]) {
    written(write_output(io::stdout().lock(), bytes, as_data));
}

/// Prints output of a task. It is like [`data`], but keeps its colours on a terminal.
pub(crate) fn task_output(bytes: &[u8]) {
    written(write_output(io::stdout().lock(), bytes, as_log));
}

/// The same on standard error, where a note may follow and needs its own line.
pub(crate) fn task_errors(bytes: &[u8]) {
    let _nobody_reads = write_output(io::stderr().lock(), &whole_lines(bytes), as_log);
}

fn write_output(
    mut to: impl io::Write + io::IsTerminal,
    bytes: &[u8],
    for_people: fn(&str) -> String,
) -> io::Result<()> {
    if to.is_terminal() {
        to.write_all(for_people(&String::from_utf8_lossy(&whole_lines(bytes))).as_bytes())?;
    } else {
        to.write_all(bytes)?;
    }
    to.flush()
}

/// Ends the last line if it is open.
pub(crate) fn whole_lines(bytes: &[u8]) -> Cow<'_, [u8]> {
    match bytes.last() {
        None | Some(b'\n' | b'\r') => Cow::Borrowed(bytes),
        Some(_) => Cow::Owned([bytes, b"\n"].concat()),
    }
}

/// Whether a person reads the output as it comes.
pub(crate) fn is_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Whether the user's terminal should get colours.
pub(crate) fn has_colors() -> bool {
    !anstyle_query::no_color() && anstyle_query::term_supports_color()
}

fn as_data(text: &str) -> String {
    harmless(&ansi::with_steps_as_lines(text)).into_owned()
}

fn as_log(text: &str) -> String {
    let has_colors = has_colors();
    let mut shown = String::new();
    for (style, text) in ansi::styled(text) {
        shown += &if has_colors { format!("{style}{text}{style:#}") } else { text };
    }
    shown
}

/// Ends the program when its output is no longer read, as after `ringrift tasks sweep1 | head -3`.
#[expect(clippy::exit, reason = "there is no reader for the rest of the output")]
pub(crate) fn written(result: io::Result<()>) {
    match result {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => std::process::exit(0),
        Err(error) => {
            note(&format!("cannot write to standard output: {error}"));
            std::process::exit(EXIT_FAILED.into());
        }
    }
}

/// The error of the output itself, so that a closed pipe stays one.
pub(crate) fn of_csv_writer(error: csv::Error) -> io::Error {
    match error.kind() {
        csv::ErrorKind::Io(cause) => io::Error::new(cause.kind(), error),
        _ => error.into(),
    }
}

/// Writes a file, and prints its name.
pub(crate) fn file(path: &std::path::Path, bytes: &[u8]) -> Result<ExitCode, Failure> {
    std::fs::write(path, bytes)
        .map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))?;
    line(&path.display().to_string());
    Ok(ExitCode::SUCCESS)
}

/// Pretty JSON on standard output.
pub(crate) fn json<T: Serialize>(value: &T) -> Result<(), Failure> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| Failure { message: error.to_string(), exit: EXIT_FAILED })?;
    line(&text);
    Ok(())
}

/// Prints the result of a command: as JSON, or for people.
pub(crate) fn report<T: Serialize>(
    is_json: bool,
    value: &T,
    for_people: impl FnOnce(&T),
) -> Result<(), Failure> {
    if is_json {
        json(value)?;
    } else {
        for_people(value);
    }
    Ok(())
}

/// As [`report`], for a command that has succeeded.
pub(crate) fn print<T: Serialize>(
    is_json: bool,
    value: &T,
    for_people: impl FnOnce(&T),
) -> Result<ExitCode, Failure> {
    report(is_json, value, for_people)?;
    Ok(ExitCode::SUCCESS)
}

/// Prints a spec or an object as YAML, or as JSON.
pub(crate) fn document(is_json: bool, value: &serde_json::Value) -> Result<ExitCode, Failure> {
    let yaml = yaml(value)?;
    print(is_json, value, |_| data(yaml.as_bytes()))
}

pub(crate) fn yaml(value: &serde_json::Value) -> Result<String, Failure> {
    serde_saphyr::to_string(value).map_err(|error| Failure::failed(error.to_string()))
}

/// JSON in one line on standard output.
pub(crate) fn json_line<T: Serialize>(value: &T) -> Result<(), Failure> {
    let text = serde_json::to_string(value)
        .map_err(|error| Failure { message: error.to_string(), exit: EXIT_FAILED })?;
    // A result may have a gigabyte, and bytes are found much faster than characters. In valid JSON, each
    // character that `harmless` escapes begins with one of these.
    if [0x0d_u8, 0x7f, 0xc2].iter().any(|byte| text.as_bytes().contains(byte)) {
        line(&text);
    } else {
        written(writeln!(io::stdout().lock(), "{text}"));
    }
    Ok(())
}

/// Prints a note on standard error, apart from the output.
pub(crate) fn note(message: &str) {
    // The test harness does not capture this, and fuzzed files cause thousands of notes.
    if cfg!(test) {
        return;
    }
    // If nobody reads the notes, the command still goes on.
    let _ = writeln!(io::stderr().lock(), "ringrift: {}", harmless(message));
}

/// Asks the person at the terminal. A script is not asked, and agrees.
pub(crate) fn agrees(question: &str) -> bool {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        return true;
    }
    note(&format!("{question} [y/N]"));
    let mut reply = String::new();
    io::stdin().read_line(&mut reply).is_ok() && matches!(reply.trim(), "y" | "Y" | "yes")
}

/// A number with its noun: `1 run`, `2 runs`.
pub(crate) fn amount(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Prints an error on standard error.
pub(crate) fn fail(message: &str, exit: u8) -> ExitCode {
    note(message);
    ExitCode::from(exit)
}

/// An empty table in the one style.
pub(crate) fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header.iter().map(|title| title.to_uppercase()));
    table
}

/// A table without trailing blanks.
pub(crate) fn print_table(table: &Table) {
    for row in table.lines() {
        line(row.trim_end());
    }
}

/// A difference in whole Elo with the two ends of its interval: `+36 (+12 to +60)`.
pub(crate) fn whole_elo(elo: Option<i32>, lower: Option<i32>, upper: Option<i32>) -> String {
    let interval = match (lower, upper) {
        (Some(lower), Some(upper)) => format!("{lower:+} to {upper:+}"),
        (Some(lower), None) => format!("at least {lower:+}"),
        (None, Some(upper)) => format!("at most {upper:+}"),
        (None, None) => "no bounds".to_owned(),
    };
    elo.map_or_else(|| interval.clone(), |elo| format!("{elo:+} ({interval})"))
}

/// Formats Unix seconds for people, such as `2026-12-20 11:04:07 UTC`.
pub(crate) fn moment(seconds: f64) -> String {
    let since = Duration::try_from_secs_f64(seconds).unwrap_or_default();
    let text = humantime::format_rfc3339_seconds(SystemTime::UNIX_EPOCH + since).to_string();
    text.replace('T', " ").replace('Z', " UTC")
}

/// Formats how long something took: `0.4s`, `42s`, `3m05s`.
pub(crate) fn took(seconds: f64) -> String {
    if (0.0..9.95).contains(&seconds) { format!("{seconds:.1}s") } else { age(seconds) }
}

/// Formats seconds for people: `42s`, `3m05s`, `2h10m`.
pub(crate) fn age(seconds: f64) -> String {
    if !seconds.is_finite() || seconds < 0.0 {
        return "0s".to_owned();
    }
    let whole = Duration::from_secs_f64(seconds.min(1e12)).as_secs();
    match whole {
        0..60 => format!("{whole}s"),
        60..3_600 => format!("{}m{:02}s", whole / 60, whole % 60),
        _ => format!("{}h{:02}m", whole / 3_600, whole % 3_600 / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_short() {
        let shown: Vec<String> = [-1.0, 0.4, 59.9, 185.0, 7_800.0, f64::NAN].map(age).into();
        assert_eq!(shown, ["0s", "0s", "59s", "3m05s", "2h10m", "0s"]);
        assert_eq!([0.04, 9.94, 9.96, 61.0].map(took), ["0.0s", "9.9s", "9s", "1m01s"]);
    }

    #[test]
    fn an_agent_with_another_secret_is_not_called_absent() {
        let tried = "https://10.0.0.1:8770".to_owned();
        let failure =
            Failure::from(ClientError::Unreachable { tried, cause: OTHER_SECRET.to_owned() });
        assert!(failure.message.contains("--token-file"), "{}", failure.message);
        assert!(!failure.message.contains("Start one"), "{}", failure.message);
    }

    #[test]
    fn an_unreachable_cluster_is_said_in_one_clear_sentence() {
        let failure = Failure::from(ClientError::Unreachable {
            tried: "http://127.0.0.1:1".to_owned(),
            cause: "Connection refused".to_owned(),
        });
        assert_eq!(failure.exit, EXIT_UNREACHABLE);
        assert!(
            failure
                .message
                .starts_with("no agent replies at http://127.0.0.1:1 (Connection refused).")
        );
    }
}
