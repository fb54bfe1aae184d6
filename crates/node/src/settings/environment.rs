//! The environment variables of an agent: empty ones, those of the original orchestrator, and those without effect.

use std::ffi::OsStr;
use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use ringrift_system::data_dir::NODE_ID_FILE;
use ringrift_trust::secret::default_directory;

use super::config::host_and_port;
use super::hidden_token::HIDDEN_VARIABLE;

const STATE_DIR: &str = "RINGRIFT_P2P_STATE_DIR";
/// The original's variables, each behind the one that takes precedence over it.
const ALIASES: [(&str, &str); 4] = [
    ("RINGRIFT_JOIN", "RINGRIFT_P2P_PEERS"),
    ("RINGRIFT_JOIN", "RINGRIFT_P2P_SEEDS"),
    ("RINGRIFT_DATA_DIR", STATE_DIR),
    ("RINGRIFT_ADVERTISE", "RINGRIFT_ADVERTISE_HOST"),
];
/// The original's variables for the two parts of `--listen`.
const LISTEN_PARTS: [&str; 2] = ["RINGRIFT_P2P_HOST", "RINGRIFT_P2P_PORT"];
/// Variables that are read elsewhere. Clients often share an environment with the agent.
const READ_ELSEWHERE: [&str; 6] = [
    "RINGRIFT_AGENTS",
    "RINGRIFT_CA_FILE",
    "RINGRIFT_CLUSTER",
    "RINGRIFT_RECONNECT_TIMEOUT",
    "RINGRIFT_QUEUE",
    HIDDEN_VARIABLE,
];

/// Templates write an empty variable for a missing value.
fn is_set(name: impl AsRef<OsStr>) -> bool {
    std::env::var_os(name).is_some_and(|value| !value.is_empty())
}

/// Makes a command skip empty variables and read those of the original.
pub(crate) fn adapt(command: Command) -> Command {
    command.mut_args(|setting| {
        let setting = if setting.get_id() == "listen" { with_parts(setting) } else { setting };
        let Some(own) = setting.get_env().filter(|own| !is_set(own)) else { return setting };
        let alias = ALIASES.into_iter().find(|(name, alias)| own == *name && is_set(alias));
        if let Some((_, alias)) = alias
            && !is_settled(&setting)
        {
            setting.env(alias)
        } else if std::env::var_os(own).is_some() {
            setting.env(None::<&str>)
        } else {
            setting
        }
    })
}

/// Whether the cluster file gives the value, or an earlier start has used the default data directory. The original's variables
/// must not separate an upgraded agent from its data.
fn is_settled(setting: &Arg) -> bool {
    let default = default_directory(std::env::var_os("XDG_STATE_HOME"), std::env::var_os("HOME"));
    let holds_agent =
        |directory: Option<PathBuf>| directory.is_some_and(|it| it.join(NODE_ID_FILE).exists());
    !setting.get_default_values().is_empty()
        || setting.get_id() == "data_dir"
            && holds_agent(default)
            && !holds_agent(std::env::var_os(STATE_DIR).map(PathBuf::from))
}

fn with_parts(listen: Arg) -> Arg {
    let default = listen.get_default_values().first().and_then(|it| it.to_str()?.rsplit_once(':'));
    let Some((default_host, default_port)) = default else { return listen };
    let [host, port] = LISTEN_PARTS
        .map(|name| std::env::var_os(name)?.into_string().ok().filter(|it| !it.is_empty()));
    let host = host.as_deref().unwrap_or(default_host).trim_matches(['[', ']']);
    let port = port.as_deref().unwrap_or(default_port);
    // A wrong port is refused with the other settings.
    let address =
        port.parse().map_or_else(|_| format!("{host}:{port}"), |port| host_and_port(host, port));
    listen.default_value(address)
}

/// The variables that gave a setting its value.
#[must_use]
pub fn sources<'a>(setting: &'a Arg, given: &ArgMatches) -> Vec<&'a str> {
    match given.value_source(setting.get_id().as_str()) {
        Some(ValueSource::EnvVariable) => Vec::from_iter(setting.get_env().and_then(OsStr::to_str)),
        Some(ValueSource::DefaultValue) if setting.get_id() == "listen" => {
            LISTEN_PARTS.into_iter().filter(|name| is_set(name)).collect()
        }
        _ => Vec::new(),
    }
}

/// The `RINGRIFT_*` variables that an adapted command does not read.
pub(super) fn ignored(command: &Command, given: &ArgMatches) -> Vec<String> {
    let is_read = |name: &str| {
        let reads = |it: &Arg| {
            it.get_env().is_some_and(|own| own == name) || sources(it, given).contains(&name)
        };
        READ_ELSEWHERE.contains(&name) || command.get_arguments().any(reads)
    };
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    names.filter(|name| name.starts_with("RINGRIFT_") && is_set(name) && !is_read(name)).collect()
}
