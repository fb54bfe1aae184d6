//! `ringrift-agent --check-config`.

use std::fs::File;
use std::io::{self, Write as _};

use clap::Arg;
use clap::parser::ValueSource;
use ringrift_auth::SecretSource;
use ringrift_core::mode::Modes;
use ringrift_node::requests::convert;
use ringrift_node::settings::args::Args;
use ringrift_node::settings::cluster_file::ParsedArgs;
use ringrift_node::settings::config::{Config, ConfigError};
use ringrift_node::settings::environment;

/// Prints each setting of this process with its source, and the values that follow from them.
///
/// # Errors
/// The first setting that is wrong or contradicts another.
pub fn print(parsed: ParsedArgs) -> Result<(), ConfigError> {
    let print = |line: String| drop(writeln!(io::stdout(), "{line}"));
    parsed.command.get_arguments().filter_map(|setting| line(setting, &parsed)).for_each(print);
    let Args { membership, consensus, ignored_variables, .. } = &parsed.args;
    if let Some(warning) = parsed.args.resources.warning() {
        drop(writeln!(io::stderr(), "warning: {warning}"));
    }
    for variable in ignored_variables {
        print(format!(
            "warning: {variable} has no effect: it is unknown, or another setting overrides it"
        ));
    }
    for (flag, is_on, mode, without) in [
        ("swim", membership.swim_enabled, &membership.membership_mode, "http"),
        ("raft", consensus.raft_enabled, &consensus.consensus_mode, "bully"),
    ] {
        if let Some(mode) = mode.as_ref().filter(|mode| is_on == Some(false) && *mode != without) {
            print(format!(
                "\n--{flag}-enabled false contradicts the mode {mode}, and wins: the mode is {without}"
            ));
        }
    }
    let Config { data_dir, disk_limit, slots, secret, membership: it, modes, .. } =
        Config::from_args(parsed.args)?;
    if let SecretSource::File(path) = secret
        && let Err(error) = File::open(&path)
    {
        let problem = format!("is {}, which cannot be read: {error}", path.display());
        return Err(ConfigError::Setting { setting: "--token-file", problem });
    }
    print(format!("\nslots: {slots}\ndata directory: {}", data_dir.display()));
    print(format!("disk limit: {disk_limit} %"));
    print(if it.has_swim() {
        format!(
            "SWIM: failure timeout {:?}, ping interval {:?}, suspicion timeout {:?}, gossip interval {:?}",
            it.failure_timeout, it.probe_period, it.suspicion, it.gossip_period
        )
    } else {
        "SWIM: off".to_owned()
    });
    print(format!(
        "heartbeats, where they are used: every {:?}, failed after {:?}",
        it.heartbeat_interval, it.peer_timeout
    ));
    let wished = convert::mode::modes(modes.wish.over(Modes::default()));
    print(format!("modes: those of the cluster; a new one begins with {wished}"));
    print("the settings fit together".to_owned());
    Ok(())
}

fn line(setting: &Arg, parsed: &ParsedArgs) -> Option<String> {
    let ParsedArgs { args: _, command: _, matches: given, from_file } = parsed;
    let id = setting.get_id().as_str();
    let flag = setting.get_long()?;
    if setting.is_hide_set() || id == "check_config" {
        return None;
    }
    let variables = environment::sources(setting, given);
    let source = match given.value_source(id) {
        Some(ValueSource::CommandLine) => "flag".into(),
        _ if !variables.is_empty() => variables.join(", "),
        _ if from_file.iter().any(|named| named == flag) => "cluster file".into(),
        _ => "default".into(),
    };
    let value = match given.get_raw(id) {
        None => "-".to_owned(),
        Some(_) if setting.is_hide_env_values_set() => "(hidden)".to_owned(),
        Some(values) => values.map(|value| value.to_string_lossy()).collect::<Vec<_>>().join(","),
    };
    Some(format!("--{flag:<26} {value:<24} {source}"))
}
