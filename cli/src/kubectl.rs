//! `kubectl ringrift`: this program under the name `kubectl-ringrift`.
//!
//! It asks kubectl for the Service of the agents and for its Secret or a token of the namespace, and forwards a port to it. `job/sweep/13` stands for task 13
//! of the object `sweep`.

use std::ffi::OsString;
use std::path::Path;

use clap::FromArgMatches as _;

use crate::commands::doctor::{self, Doctor};
use crate::commands::optimization::Optimization;
use crate::commands::training::Training;
use crate::commands::{Args, Command, help};
use crate::connection::{Connection, DEFAULT_AGENT};
use crate::kubernetes::Kubectl;
use crate::kubernetes::login::Login;
use crate::kubernetes::tunnel::Tunnel;
use crate::output::{self, Failure};

const PROGRAM: &str = "kubectl-ringrift";
/// The label of the agents' Service, and its annotations: the name of the Secret and, with self-service, those of the voters.
const SERVICE_LABEL: &str = "ringrift.dev/cluster-name";
const SERVICES: &str = r#"jsonpath={range .items[*]}{.metadata.name} {.metadata.annotations.ringrift\.dev/secret} {.metadata.annotations.ringrift\.dev/self-service-pods}{"\n"}{end}"#;
/// The flags that are for kubectl, and the one that names the namespace of the installation.
const FLAGS: [&str; 6] =
    ["--namespace", "--context", "--cluster", "--kubeconfig", "--as", INSTALLED_IN];
const INSTALLED_IN: &str = "--installed-in";
/// Other namespaces are not searched, since any tenant could give a Service that label.
const INSTALLED_IN_DEFAULT: &str = "ringrift";
/// The kinds of objects that are runs, with their short names.
const KINDS: [(&str, &str); 5] = [
    ("job", "rrj"),
    ("gauntlet", "rrg"),
    ("tournament", "rrt"),
    ("training", "rrtr"),
    ("optimization", "rro"),
];
const HELP: &str = "As a plugin of kubectl:
  Name a run by its object: job/NAME, gauntlet/NAME, training/NAME and so on. Task 13 is job/NAME/13.
  Write a file in a directory of such a name as ./training/FILE.
  -n, --namespace, --context, --cluster, --kubeconfig and --as go to kubectl.
  With self-service, uploads and lists are those of the namespace.
  `ui` forwards a port until you press Ctrl-C.
  --installed-in names the namespace of RingRift [default: ringrift].";

/// The way to the agents.
pub(crate) type Access = (Tunnel, Option<Login>);

/// Whether this program was started as a plugin of kubectl.
pub(crate) fn is_plugin(words: &[OsString]) -> bool {
    words
        .first()
        .is_some_and(|program| Path::new(program).file_name().is_some_and(|name| name == PROGRAM))
}

/// Reads the command line of the plugin, and connects it to the agents of the Kubernetes cluster.
pub(crate) fn connect(words: Vec<OsString>) -> Result<(Args, Option<Access>), Failure> {
    let (mut flags, words) = split(words);
    let installation =
        flags.iter().position(|flag| flag.starts_with(INSTALLED_IN)).map(|at| flags.remove(at));
    let kubectl = Kubectl(flags);
    let own = words.iter().position(|word| word == "--").unwrap_or(words.len());
    let named = words[..own].iter().find_map(|word| object(word.to_str()?));
    let named_object = named.map(|(kind, name, _)| format!("{kind}/{name}"));
    let words = words.into_iter().enumerate().map(|(at, word)| {
        let named = if at < own { word.to_str().and_then(object) } else { None };
        match named {
            Some((kind, name, task)) => {
                kubectl.run_of(kind, name).map(|run| format!("{run}{task}").into())
            }
            None => Ok(word),
        }
    });
    let command = help::command()
        .before_help(HELP)
        .mut_subcommands(|subcommand| subcommand.before_help(HELP));
    let matches = command.get_matches_from(words.collect::<Result<Vec<_>, _>>()?);
    let mut args = Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match &mut args.command {
        Command::Submit(submit) => submit.kubectl = Some(kubectl.clone()),
        Command::Apply(apply) => apply.kubectl = Some(kubectl.clone()),
        Command::Resolve(resolve) => resolve.input.kubectl = Some(kubectl.clone()),
        Command::Training(Training::Manifest(flags)) => {
            flags.namespace = kubectl.namespace().map(str::to_owned).or(flags.namespace.take())
        }
        _ => {}
    }
    if let Some((object, is_suspended)) = named_object.as_ref().zip(suspension(&args.command))
        && let Err(failure) = set_suspend(&kubectl, object, is_suspended)
    {
        output::note(&format!(
            "spec.suspend of {object} may undo this command: {}",
            failure.message
        ));
    }
    let names_agent = args.connection.agents.iter().any(|agent| agent != DEFAULT_AGENT);
    if !args.command.needs_agent() || names_agent {
        return Ok((args, None));
    }
    let namespace = installation
        .as_deref()
        .and_then(|flag| flag.split_once('='))
        .map_or(INSTALLED_IN_DEFAULT, |(_, name)| name);
    if let Command::Doctor(Doctor { installation, .. }) | Command::Debug { installation, .. } =
        &mut args.command
    {
        *installation = doctor::check_installation(namespace, |words| kubectl.ask(words));
    }
    let is_for_namespace = named_object.is_some() && uploads_to_run(&args.command)
        || uploads_for_object(&args.command, &kubectl);
    let tunnel = open(&kubectl, namespace, is_for_namespace, &mut args.connection);
    if let (Err(failure), Command::Doctor(flags)) = (&tunnel, &args.command) {
        doctor::print_without_agents(flags, failure, args.json)?;
    }
    Ok((args, Some(tunnel?)))
}

/// Whether a command pauses its run or resumes it; `None` if it does neither.
const fn suspension(command: &Command) -> Option<bool> {
    match command {
        Command::Suspend(_)
        | Command::Training(Training::Pause { .. })
        | Command::Optimization(Optimization::Pause(_)) => Some(true),
        Command::Resume(_)
        | Command::Training(Training::Resume { .. })
        | Command::Optimization(Optimization::Resume(_)) => Some(false),
        _ => None,
    }
}

/// The controller makes a run follow its object, and replaces outdated pods before it resumes one.
fn set_suspend(kubectl: &Kubectl, object: &str, is_suspended: bool) -> Result<(), Failure> {
    let patch = format!(r#"--patch={{"spec":{{"suspend":{is_suspended}}}}}"#);
    kubectl.ask(&["patch", object, "--type=merge", &patch])?;
    if !is_suspended {
        kubectl.ask(&["wait", object, "--for=condition=Suspended=false", "--timeout=30s"])?;
    }
    Ok(())
}

/// Pods read only the uploads of their own namespace, so an administrator must make these for it too.
fn uploads_for_object(command: &Command, kubectl: &Kubectl) -> bool {
    match command {
        Command::Apply(_) | Command::Resolve(_) | Command::Training(Training::Manifest(_)) => true,
        Command::Submit(submit) => submit.image.is_some(),
        Command::Data(_) => kubectl.namespace().is_some(),
        _ => false,
    }
}

fn uploads_to_run(command: &Command) -> bool {
    matches!(command, Command::Retry(_) | Command::Training(Training::Update(_)))
}

/// Points the connection at the agents of the installation in this namespace.
fn open(
    kubectl: &Kubectl,
    namespace: &str,
    is_for_namespace: bool,
    connection: &mut Connection,
) -> Result<Access, Failure> {
    let services = kubectl.ask(&[
        "get",
        "services",
        "--namespace",
        namespace,
        "--selector",
        SERVICE_LABEL,
        "--output",
        SERVICES,
    ]);
    let services = services.map_err(|it| {
        if it.message.contains("orbidden") {
            Failure::failed(format!(
                "{}; check {INSTALLED_IN}, or ask for the chart's selfService.enabled",
                it.message
            ))
        } else {
            it
        }
    })?;
    let [service] = services.lines().collect::<Vec<_>>()[..] else {
        let count = services.lines().count();
        return Err(Failure::usage(format!(
            "the namespace {namespace} has {count} installations of RingRift; name a namespace that has one with {INSTALLED_IN}"
        )));
    };
    let mut parts = service.split_whitespace();
    let name = parts.next().unwrap_or_default();
    let secret = parts.next();
    // Forwarding to a Service needs the right to list all pods beside it.
    let mut targets = Vec::from_iter(parts.map(|pod| format!("pod/{pod}")));
    let has_self_service = !targets.is_empty();
    let mut login = None;
    if let (Some(secret), None, None) = (secret, &connection.token, &connection.token_file) {
        let output = "--output=go-template={{.data.token | base64decode}}";
        let read = || kubectl.ask(&["get", "secret", secret, "--namespace", namespace, output]);
        match (!has_self_service || !is_for_namespace).then(read) {
            Some(Ok(token)) => connection.token = Some(token),
            Some(Err(it)) if !has_self_service => {
                return Err(Failure::failed(format!(
                    "{}; or give a token with --token-file",
                    it.message
                )));
            }
            // The voters do not choose the audience, or they could ask for the tokens of another installation.
            Some(Err(_)) | None => {
                login = Some(Login::new(kubectl, format!("ringrift:{namespace}/{name}"))?)
            }
        }
    }
    if !has_self_service {
        targets.push(format!("service/{name}"));
    }
    let tunnel = Tunnel::open(kubectl, namespace, targets)?;
    connection.agents = vec![tunnel.address.clone()];
    connection.cluster = None;
    connection.proxy = None;
    connection.leave_this_machine();
    Ok((tunnel, login))
}

/// Takes the [`FLAGS`] out of a command line, each as `--flag=value`. The command of a task begins after `--`.
fn split(words: Vec<OsString>) -> (Vec<String>, Vec<OsString>) {
    let mut flags = Vec::new();
    let mut rest = Vec::new();
    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next() {
        // `logs -n 50` asks for the last lines.
        let is_number =
            words.peek().is_some_and(|next| next.to_string_lossy().parse::<u64>().is_ok());
        let text =
            if word == "-n" && !is_number { FLAGS[0].into() } else { word.to_string_lossy() };
        match text.split_once('=') {
            Some((flag, _)) if FLAGS.contains(&flag) => flags.push(text.into_owned()),
            None if FLAGS.contains(&&*text) => {
                flags.push(format!("{text}={}", words.next().unwrap_or_default().display()))
            }
            _ if word == "--" => rest.extend([word].into_iter().chain(words.by_ref())),
            _ => rest.push(word),
        }
    }
    (flags, rest)
}

/// `job/sweep/13` is the short name `rrj`, the name `sweep`, and `/13`. kubectl prints the kind as `job.ringrift.dev`. `jobs/a.yaml` is a file.
fn object(word: &str) -> Option<(&'static str, &str, &str)> {
    let (kind, rest) = word.split_once('/')?;
    let kind = kind.trim_end_matches(".ringrift.dev");
    let (_, short) = KINDS.iter().find(|(long, short)| [*long, *short].contains(&kind))?;
    let (name, task) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((short, name, task))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_of_kubectl_are_taken_out_but_not_those_of_a_task() {
        let (flags, rest) = split(
            "plugin -n lab submit -n 50 --context=west -- head -n 3"
                .split(' ')
                .map(OsString::from)
                .collect(),
        );
        assert_eq!(flags, ["--namespace=lab", "--context=west"]);
        assert_eq!(rest, ["plugin", "submit", "-n", "50", "--", "head", "-n", "3"]);
        assert_eq!(
            (object("job/sweep/13"), object("rrg/g"), object("sweep/13")),
            (Some(("rrj", "sweep", "/13")), Some(("rrg", "g", "")), None)
        );
        assert_eq!(["jobs/a", "job.ringrift.dev/a"].map(object), [None, Some(("rrj", "a", ""))]);
    }
}
