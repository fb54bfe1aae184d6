//! The machines of `--ssh`.

use clap::Parser as _;
use ringrift_core::id::NodeId;
use ringrift_core::queue::capability;

use super::{ConfigError, setting};
use crate::settings::args::{Args, SshArgs};

/// Machines that one agent reaches over SSH. Each costs it a process and a thread.
const HOSTS_MAX: usize = 64;

/// How an agent reaches machines without one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ssh {
    /// The command and its options, such as `ssh -p 2222`.
    pub command: Vec<String>,
    /// The machines.
    pub hosts: Vec<SshHost>,
}

/// A machine without an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshHost {
    /// Where `ssh` finds it: `anna@box`, or a name from its configuration.
    pub destination: String,
    /// Its name in the cluster: `box`.
    pub node_id: NodeId,
    /// Further flags for the agent there.
    pub flags: Vec<String>,
}

impl SshHost {
    /// The command line of the agent there, which serves HTTP on this port.
    #[must_use]
    pub fn words(&self, port: u16) -> Vec<String> {
        let Self { destination: _, node_id, flags } = self;
        let own = format!(
            "ringrift-agent --client --listen 127.0.0.1:{port} --swim-port 0 --node-id {node_id} --restarts-within 15"
        );
        let has_folder = flags.iter().any(|flag| flag.starts_with("--data-dir"));
        let folder =
            (!has_folder).then(|| format!("--data-dir=.local/state/ringrift-ssh/{node_id}"));
        let capabilities = [capability::OVER_SSH.to_owned(), capability::ssh_host(node_id)];
        let capabilities = capabilities.into_iter().map(|word| format!("--capability={word}"));
        let own = own.split(' ').map(str::to_owned).chain(folder).chain(capabilities);
        own.chain(flags.iter().cloned()).collect()
    }
}

pub(super) fn ssh(args: &SshArgs) -> Result<Ssh, ConfigError> {
    let SshArgs { ssh_hosts: texts, ssh_command: command } = args;
    let command = shlex::split(command).filter(|words| !words.is_empty()).ok_or_else(|| {
        setting("--ssh-command", format!("is {command:?}; give a command such as ssh -p 2222"))
    })?;
    let mut hosts: Vec<SshHost> = Vec::new();
    for text in texts.iter().filter(|text| !text.trim().is_empty()) {
        let host = host(text).map_err(|problem| setting("--ssh", problem))?;
        if hosts.iter().any(|other| other.node_id == host.node_id) {
            return Err(setting("--ssh", format!("names {} twice", host.node_id)));
        }
        hosts.push(host);
    }
    if hosts.len() > HOSTS_MAX {
        let problem = format!("names {} machines, at most {HOSTS_MAX}", hosts.len());
        return Err(setting("--ssh", problem));
    }
    Ok(Ssh { command, hosts })
}

fn host(text: &str) -> Result<SshHost, String> {
    let form = "give USER@HOST, and in the same quotes any flags for the agent there";
    let mut words = shlex::split(text).unwrap_or_default().into_iter();
    let destination = words.next().filter(|word| !word.starts_with('-'));
    let destination = destination.ok_or_else(|| format!("is {text:?}; {form}"))?;
    let name = destination.rsplit('@').next().unwrap_or_default();
    let node_id = name.parse().map_err(|error| {
        format!("is {text:?}: {name:?} cannot be the name of a node ({error}); give it another one in ~/.ssh/config")
    })?;
    let host = SshHost { destination, node_id, flags: words.collect() };
    match Args::try_parse_from(host.words(1)) {
        Ok(_args) => Ok(host),
        Err(error) => {
            let error = error.to_string();
            let first = error.lines().next().unwrap_or_default();
            Err(format!("is {text:?}: {}", first.trim_start_matches("error: ")))
        }
    }
}
