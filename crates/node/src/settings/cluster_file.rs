//! The cluster file: one file for all machines, which names what flags and variables name.
//!
//! ```yaml
//! settings:                # for all hosts, by the names of the flags
//!   listen: 0.0.0.0:8770
//! hosts:
//!   gpu-1: {role: voter, advertise: 10.0.0.1}
//!   gpu-2: {role: client, advertise: 10.0.0.2, label: [rack=b]}
//! ```
//!
//! An agent finds its host by `--node-id`, else by the name of its machine. It joins the voters, and the voter with the first
//! name starts the cluster. The file's values become the defaults of the flags, so flags and variables win over them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, CommandFactory as _, FromArgMatches as _};
use ringrift_wire::HTTP_PORT;
use serde::Deserialize;
use serde_json::Value;

use super::args::Args;
use super::config::host_and_port;
use super::environment;

/// Ten thousand hosts with a few settings each.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Values by the names of their flags.
type FlagValues = BTreeMap<String, Value>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClusterFile {
    #[serde(default)]
    settings: FlagValues,
    hosts: BTreeMap<String, FlagValues>,
}

/// The settings of this process, and where each of them comes from.
#[derive(Debug)]
pub struct ParsedArgs {
    /// The values.
    pub args: Args,
    pub command: Command,
    pub matches: ArgMatches,
    /// The flags to which the cluster file gave a value.
    pub from_file: Vec<String>,
}

impl ParsedArgs {
    /// The values alone.
    #[must_use]
    pub fn into_args(self) -> Args {
        self.args
    }
}

/// Parses a command line with the variables, and with the cluster file that they name.
///
/// # Errors
/// When a flag or the file is wrong, or help is asked for.
pub fn parse(words: &[OsString]) -> Result<ParsedArgs, clap::Error> {
    let mut command = Args::command();
    let first =
        environment::adapt(command.clone()).ignore_errors(true).try_get_matches_from(words)?;
    let mut from_file = Vec::new();
    if let Some(path) = first.get_one::<PathBuf>("cluster_file") {
        let machine = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        let host = first.get_one::<String>("node_id").cloned().unwrap_or_else(machine);
        let refuse = |problem| {
            clap::Error::raw(
                ErrorKind::InvalidValue,
                format!("the cluster file {} {problem}\n", path.display()),
            )
        };
        let settings = read(path).and_then(|file| file.settings_of(&host)).map_err(refuse)?;
        for (flag, value) in &settings {
            command = with_default(command, flag, value).map_err(refuse)?;
        }
        from_file = settings.into_keys().collect();
    }
    let command = environment::adapt(command);
    let matches = command.clone().try_get_matches_from(words)?;
    let mut args = Args::from_arg_matches(&matches)?;
    args.ignored_variables = environment::ignored(&command, &matches);
    Ok(ParsedArgs { args, command, matches, from_file })
}

fn read(path: &Path) -> Result<ClusterFile, String> {
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(|error| format!("cannot be read: {error}"))? as u64 > FILE_BYTES_MAX {
        return Err(format!("has more than {FILE_BYTES_MAX} bytes"));
    }
    serde_saphyr::from_str(&text).map_err(|error| format!("is not valid: {error}"))
}

impl ClusterFile {
    /// The settings of one host, with those that follow from the roles.
    fn settings_of(&self, host: &str) -> Result<FlagValues, String> {
        let own = self
            .hosts
            .get(host)
            .ok_or_else(|| format!("has no host {host:?}; add it, or give --node-id"))?;
        let mut voters = Vec::new();
        for (name, settings) in &self.hosts {
            if is_voter(name, settings)? {
                voters.push(name.as_str());
            }
        }
        let Some(first) = voters.first() else {
            return Err("has no host with `role: voter`".to_owned());
        };
        let mut settings = FlagValues::from([
            ("node-id".to_owned(), host.into()),
            ("advertise".to_owned(), host.into()),
            ("join".to_owned(), voters.iter().map(|voter| self.address(voter)).collect()),
            // Further voters are learners until they are needed.
            ("voters".to_owned(), [5, 3, 1].into_iter().find(|it| *it <= voters.len()).into()),
            ("bootstrap".to_owned(), (*first == host).into()),
            ("client".to_owned(), (!voters.contains(&host)).into()),
        ]);
        settings.extend(self.settings.clone());
        settings.extend(own.clone());
        settings.remove("role");
        Ok(settings)
    }

    /// The host and port at which a host serves HTTP.
    fn address(&self, host: &str) -> String {
        let text = |flag| self.hosts.get(host)?.get(flag).or(self.settings.get(flag))?.as_str();
        let port = text("listen").and_then(|listen| listen.rsplit(':').next()?.parse().ok());
        match text("advertise").unwrap_or(host) {
            mapped if super::config::is_host_and_port(mapped) => mapped.to_owned(),
            host => host_and_port(host, port.unwrap_or(HTTP_PORT)),
        }
    }
}

fn is_voter(host: &str, settings: &FlagValues) -> Result<bool, String> {
    match settings.get("role") {
        Some(role) if role == "voter" => Ok(true),
        Some(role) if role != "client" => {
            Err(format!("gives {host} the role {role}, not voter or client"))
        }
        Some(_) | None => Ok(false),
    }
}

fn with_default(command: Command, flag: &str, value: &Value) -> Result<Command, String> {
    let setting =
        command.get_arguments().find(|it| it.get_long() == Some(flag) && it.get_env().is_some());
    let id = match setting {
        Some(it) if it.is_hide_env_values_set() => {
            return Err(format!(
                "names {flag}, a secret that all its readers would see; give a file with it"
            ));
        }
        Some(setting) => setting.get_id().clone(),
        None => return Err(format!("names {flag:?}, which is no flag of ringrift-agent --help")),
    };
    let word = |value: &Value| match value {
        Value::String(text) => Ok(text.clone()),
        Value::Bool(_) | Value::Number(_) => Ok(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => Err(format!(
            "gives {flag} the value {value}; give a string, a number or a list of them"
        )),
    };
    let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let words = values.iter().map(word).collect::<Result<Vec<_>, _>>()?;
    Ok(command.mut_arg(id, |setting| setting.default_values(words)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "
settings: {listen: '0.0.0.0:9000', slots: 4, consensus-mode: hybrid}
hosts:
  a: {role: voter, advertise: 10.0.0.1}
  b: {role: voter, listen: '0.0.0.0:9001'}
  c: {role: voter, slots: 8, label: [rack=b, fast=yes]}
  d: {}
";

    fn parsed(file: &str, flags: &str) -> Result<Args, String> {
        let path = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
        std::fs::write(&path, file).map_err(|error| error.to_string())?;
        let line = format!("ringrift-agent --cluster-file {} {flags}", path.path().display());
        let words: Vec<OsString> = line.split_whitespace().map(OsString::from).collect();
        parse(&words).map(|parsed| parsed.args).map_err(|error| error.to_string())
    }

    #[test]
    fn all_hosts_join_the_voters_and_the_first_voter_starts_the_cluster() {
        let args_of = |host: &str| parsed(FILE, &format!("--node-id {host}")).unwrap();
        let a = args_of("a");
        let c = args_of("c");
        let d = args_of("d");
        assert_eq!(d.join, ["10.0.0.1:9000", "b:9001", "c:9000"]);
        assert_eq!(
            [&a, &c, &d].map(|args| (args.bootstrap, args.client)),
            [(true, false), (false, false), (false, true)]
        );
        assert_eq!((c.voters, c.advertise.as_deref()), (3, Some("c")));
        assert_eq!(c.label, ["rack=b", "fast=yes"]);
    }

    #[test]
    fn a_flag_wins_over_the_host_and_the_host_over_the_settings_of_all() {
        let slots = |flags| parsed(FILE, flags).unwrap().slots;
        assert_eq!(
            ["--node-id a", "--node-id c", "--node-id c --slots 1"].map(slots),
            [4, 8, 1].map(Some)
        );
    }

    #[test]
    fn a_wrong_file_is_refused_with_its_fault() {
        for (file, fault) in [
            ("hosts: {b: {role: voter}}", "has no host \"a\""),
            ("hosts: {a: {}}", "has no host with `role: voter`"),
            ("hosts: {a: {role: leader}}", "the role \"leader\""),
            ("hosts: {a: {role: voter, slot: 1}}", "names \"slot\""),
            ("hosts: {a: {role: voter, token: abc}}", "a secret"),
            ("hosts: {a: {role: voter, slots: {a: 1}}}", "give a string"),
            ("hosts: {a: {role: voter, slots: many}}", "--slots"),
            ("host: {}", "is not valid"),
        ] {
            let error = parsed(file, "--node-id a").unwrap_err();
            assert!(error.contains(fault), "{file}: {error}");
        }
    }

    #[test]
    fn fuzzed_files_are_read_or_refused() {
        ringrift_support::fuzz::check(&[FILE], 5_000, |bytes| {
            serde_saphyr::from_slice::<ClusterFile>(bytes)
                .is_ok_and(|file| file.settings_of("a").is_ok())
        });
    }
}
