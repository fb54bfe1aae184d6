//! Logs go to standard error, so that standard output is free for the results of a program.

use std::fmt;
use std::str::FromStr;

use tracing_subscriber::filter::{LevelFilter, ParseError, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// Filters name all of the agent as `ringrift_agent`, in whichever of its crates a module lies.
const ALIASES: &[(&str, &[&str])] = &[
    ("ringrift_agent::http", &["api", "api::compat", "api::middleware", "api::pages", "api::v1"]),
    ("ringrift_agent::runner", &["agent::pod_runner"]),
    ("ringrift_agent::run", &["agent::startup"]),
    (
        "ringrift_agent",
        &[
            "agent",
            "api",
            "node",
            "node::cluster",
            "node::local",
            "node::net",
            "node::requests",
            "node::settings",
        ],
    ),
    // The crate's name in released filters.
    ("ringrift_guard", &["auth"]),
];

/// Released filters name these modules by another path. Both paths begin with `ringrift_`.
const MOVED: &[(&str, &str)] = &[
    ("node::cluster::backup", "blobs::backup"),
    ("node::cluster::leader", "consensus::duty"),
    ("node::cluster::leader::alarm", "blobs::leader::alarm"),
    ("node::cluster::leader::archiver", "blobs::leader::archiver"),
    ("node::cluster::leader::blobs", "blobs::leader::copies"),
    ("node::cluster::leader::missing", "node::cluster::leader::lost_nodes"),
    ("node::cluster::leader::packer", "blobs::leader::packer"),
    ("node::local::data", "blobs::data"),
    ("node::local::data::safe_copies", "blobs::data::last_seen"),
    ("node::local::gpus", "hardware::gpus"),
    ("node::net", "net"),
    ("node::requests::relay", "net::relay"),
];

/// Why logging could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    /// The filter cannot be read.
    #[error("log filter {filter:?} cannot be read: {cause}; write a level or target=level,...")]
    Filter {
        /// The refused filter.
        filter: String,
        /// The problem.
        cause: String,
    },
    /// The format is not known.
    #[error("log format {text:?} is not known; choose text or json")]
    Format {
        /// The refused text.
        text: String,
    },
    /// This process logs already.
    #[error("logging is set up already: {cause}")]
    Repeated {
        /// The reason.
        cause: String,
    },
}

/// How a log line looks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    /// For people.
    #[default]
    Text,
    /// For programs: one JSON object a line.
    Json,
}

impl FromStr for Format {
    type Err = LoggingError;
    fn from_str(text: &str) -> Result<Self, LoggingError> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            other => Err(LoggingError::Format { text: other.chars().take(32).collect() }),
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Text => "text",
            Self::Json => "json",
        })
    }
}

/// Sets up the process-wide subscriber. `filter` is a level such as `info`, which is for our own lines, or
/// directives such as `info,ringrift_agent::gossip=debug`.
///
/// # Errors
/// [`LoggingError`] when the filter cannot be read, or when the process logs already.
pub fn start(format: Format, filter: &str) -> Result<(), LoggingError> {
    if filter.contains('[') {
        let cause = "spans cannot be selected".to_owned();
        return Err(LoggingError::Filter { filter: filter.to_owned(), cause });
    }
    let targets: Targets = directives(filter).parse().map_err(|error: ParseError| {
        LoggingError::Filter { filter: filter.to_owned(), cause: error.to_string() }
    })?;
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let registry = tracing_subscriber::registry().with(targets);
    let outcome = match format {
        Format::Text => registry.with(lines.with_ansi(false)).try_init(),
        Format::Json => registry.with(lines.json().flatten_event(true)).try_init(),
    };
    outcome.map_err(|error| LoggingError::Repeated { cause: error.to_string() })
}

/// A plain level does not count for other crates: with `info`, openraft writes pages when it starts. Its warnings are
/// left out too: it repeats them with each heartbeat, thirty times a second, while a voter is away.
fn directives(filter: &str) -> String {
    match filter.trim().parse::<LevelFilter>() {
        Ok(level) if level > LevelFilter::WARN => format!("warn,openraft=error,ringrift={level}"),
        // An empty part would count as the level `error`.
        Ok(_) | Err(_) => {
            let parts = filter.split(',').map(str::trim).filter(|part| !part.is_empty());
            let given: Vec<String> = parts.flat_map(with_aliases).collect();
            let mut all = for_moved_modules(&given);
            all.extend(given);
            all.join(",")
        }
    }
}

fn with_aliases(directive: &str) -> Vec<String> {
    match ALIASES.iter().find_map(|(alias, to)| Some((directive.strip_prefix(alias)?, to))) {
        Some((rest, to)) => to.iter().map(|module| format!("ringrift_{module}{rest}")).collect(),
        None => vec![directive.to_owned()],
    }
}

/// The level keeps its `=`, and may be empty.
fn target_and_level(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find('=').unwrap_or(directive.len()))
}

/// Repeats the directives for the current paths of the [`MOVED`] modules that they select.
fn for_moved_modules(directives: &[String]) -> Vec<String> {
    let mut directives =
        Vec::from_iter(directives.iter().map(|directive| target_and_level(directive)));
    // Of two directives for one target, the later one counts, which must be the more specific.
    directives.sort_by_key(|(target, _)| target.len());
    let mut moved = Vec::new();
    for (released, current) in MOVED {
        let released = format!("ringrift_{released}");
        let current = format!("ringrift_{current}");
        let names_current_path =
            |target: &str| current.starts_with(target) && !released.starts_with(target);
        if directives.iter().any(|(target, _)| names_current_path(target)) {
            continue;
        }
        for (target, level) in &directives {
            if let Some(submodule) = target.strip_prefix(&released) {
                moved.push(format!("{current}{submodule}{level}"));
            } else if released.starts_with(target) {
                moved.push(format!("{current}{level}"));
            }
        }
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_read_back_what_they_write() {
        for format in [Format::Text, Format::Json] {
            assert_eq!(format.to_string().parse::<Format>().unwrap(), format);
        }
        let refused = "xml".parse::<Format>().unwrap_err();
        assert!(refused.to_string().contains("xml"), "{refused}");
    }

    #[test]
    fn a_filter_that_cannot_be_read_is_refused_by_name() {
        for filter in ["ringrift=shout", "ringrift[claim]=debug"] {
            let refused = start(Format::Text, filter).unwrap_err();
            assert!(matches!(refused, LoggingError::Filter { .. }), "{refused}");
            assert!(refused.to_string().contains(filter), "{refused}");
        }
    }

    #[test]
    fn a_filter_for_the_agent_selects_its_modules_in_all_of_its_crates() {
        let modules = ["ringrift_net::gossip", "ringrift_api::middleware::auth"];
        for (target, wanted) in [
            ("", [true, true]),
            ("::gossip", [true, false]),
            ("::http", [false, true]),
            ("::http::auth", [false, true]),
            ("::leader", [false, false]),
        ] {
            let filter = directives(&format!("info,ringrift_agent{target}=debug"));
            let targets: Targets = filter.parse().unwrap();
            let debug = LevelFilter::DEBUG.into_level().unwrap();
            assert_eq!(modules.map(|it| targets.would_enable(it, &debug)), wanted, "{filter}");
        }
    }

    #[test]
    fn a_released_name_of_a_crate_selects_it() {
        assert_eq!(directives("ringrift_guard::source=debug"), "ringrift_auth::source=debug");
    }

    #[test]
    fn a_released_path_of_a_module_selects_it() {
        let debug = LevelFilter::DEBUG.into_level().unwrap();
        for (filter, is_selected) in [
            ("ringrift_blobs=debug", true),
            ("ringrift_agent=debug", true),
            ("ringrift_agent::data=debug", true),
            ("ringrift_node", true),
            ("ringrift=warn,ringrift_node=debug", true),
            ("ringrift_node::local::data::fetch=debug", true),
            ("ringrift_node::local::data::place=debug", false),
            ("ringrift_node::cluster=debug", false),
            ("ringrift_node::local::data=warn,ringrift_node=debug", false),
            ("ringrift_agent::data=debug,ringrift_agent=warn", true),
            ("ringrift_blobs::data=debug,ringrift_agent=warn", true),
            ("ringrift_blobs=debug,ringrift_agent=warn", true),
        ] {
            let targets: Targets = directives(filter).parse().unwrap();
            assert_eq!(
                targets.would_enable("ringrift_blobs::data::fetch", &debug),
                is_selected,
                "{filter}"
            );
        }
    }

    #[test]
    fn a_plain_level_is_for_our_own_lines() {
        assert_eq!(directives("info"), "warn,openraft=error,ringrift=info");
        for same in ["error", "off", "info,openraft=debug"] {
            assert_eq!(directives(same), same);
        }
        assert_eq!(directives("info, openraft=debug,"), "info,openraft=debug");
    }
}
