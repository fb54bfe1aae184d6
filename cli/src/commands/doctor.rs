//! `ringrift doctor`: checks a cluster or this machine, and prints each finding with its remedy.

mod cluster;
mod kubernetes;
mod trial;
mod voters;

use std::error::Error;
use std::process::ExitCode;

pub(crate) use kubernetes::check_installation;
use ringrift_client::{Client, ClientError};
use ringrift_wire::doctor::{Finding, Grade, MachineReport, Topic};
use ringrift_wire::status::Status;
use ringrift_wire::tenancy::Nodes;
use serde_json::json;

use super::nodes::agent_program;
use crate::connection::DEFAULT_AGENT;
use crate::output::{self, Failure};

const THIS_MACHINE: &str = "this machine";

/// The flags of `ringrift doctor`.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Doctor {
    /// Check only this machine, without asking an agent.
    #[arg(long)]
    pub(crate) local: bool,
    /// Check only this node of the cluster.
    #[arg(long, value_name = "NAME", conflicts_with = "local")]
    node: Option<String>,
    /// Start no task, and compute on no GPU.
    #[arg(long)]
    no_tasks: bool,
    /// With --local, the flags of the agent, such as --listen and --data-dir.
    #[arg(last = true, value_name = "AGENT_FLAG", requires = "local")]
    agent_flags: Vec<String>,
    /// The findings of the kubectl plugin.
    #[arg(skip)]
    pub(crate) installation: Vec<Finding>,
}

pub(crate) async fn run(client: &Client, flags: Doctor, json: bool) -> Result<ExitCode, Failure> {
    let mut findings = flags.installation.clone();
    let is_default = client.address().ends_with(DEFAULT_AGENT);
    if flags.local {
        return print(of_machine(&flags).await, json);
    }
    match client.status().await {
        Ok(status) => findings.extend(of_cluster(client, &status, &flags, json).await?),
        Err(error) => {
            let is_about_here = flags.installation.is_empty() && flags.node.is_none();
            findings
                .push(unreachable(error, is_default && is_about_here && cfg!(target_os = "linux")));
            if is_about_here {
                findings.extend(of_machine(&flags).await);
            }
        }
    }
    print(findings, json)
}

/// The checks that start no task, for `ringrift debug`.
pub(super) async fn passive(client: &Client, status: Option<&Status>) -> Vec<Finding> {
    let flags = Doctor { no_tasks: true, ..Doctor::default() };
    let mut findings = of_machine(&flags).await;
    // The error of a setting quotes its value, which may be a secret.
    findings.retain(|finding| !matches!(finding.check, Topic::Settings | Topic::Store));
    if let Some(status) = status {
        findings.extend(of_cluster(client, status, &flags, false).await.unwrap_or_default());
        // These name locks and their owners. The status has the same figures.
        findings.retain(|finding| finding.check != Topic::Limits);
    }
    findings
}

/// A machine may be checked before its agent is started.
fn unreachable(error: ClientError, may_lack_agent: bool) -> Finding {
    let message = error.to_string();
    let failure = Failure::from(error);
    if failure.exit != output::EXIT_UNREACHABLE {
        return Topic::Agents.failed(failure.message, "check --agent and --token-file");
    }
    let finding = Topic::Agents.failed(message, "start `ringrift-agent`, or name one with --agent");
    Finding { status: if may_lack_agent { Grade::Warning } else { Grade::Failed }, ..finding }
}

async fn of_cluster(
    client: &Client,
    status: &Status,
    flags: &Doctor,
    json: bool,
) -> Result<Vec<Finding>, Failure> {
    let is_wanted = |node: &String| flags.node.as_ref().is_none_or(|only| only == node);
    let mut findings = cluster::of_status(status);
    let store = super::status::store(client, status).await;
    let has_backup = store.as_ref().is_some_and(|store| store.last_backup.is_some());
    if let Some(store) = store {
        findings.extend(store.location.is_some().then(|| cluster::of_store(&store)));
        findings.extend(store.damaged.iter().map(cluster::of_damage));
        findings.extend(store.at_risk.map(|it| cluster::of_blobs(it, status)));
    }
    findings.extend(
        super::status::near_limits(client, status).await.into_iter().map(cluster::of_limit),
    );
    let (nodes, members) = tokio::join!(client.get::<Nodes>("/nodes"), client.members());
    findings.extend(members.iter().flat_map(cluster::of_members));
    findings.extend(members.iter().flat_map(|members| voters::losses(members, has_backup)));
    let with_capacity = nodes.as_ref().map(|nodes| nodes.nodes.as_slice()).unwrap_or_default();
    findings.extend(cluster::of_absent(status, with_capacity, json || flags.node.is_some()));
    match nodes {
        Ok(mut nodes) => {
            findings.extend(cluster::of_nodes(&nodes));
            nodes.nodes.retain(|node| is_wanted(&node.node_id));
            if let Some(node) = &flags.node
                && nodes.nodes.is_empty()
                && !status.peers.contains_key(node)
            {
                let text = format!("no node has the name {node}; `ringrift nodes` lists them");
                return Err(Failure::usage(text));
            }
            if !flags.no_tasks {
                findings.extend(trial::on_all(client, nodes).await);
            }
        }
        Err(error) => findings.push(Topic::Agents.failed(
            format!("cannot list the nodes: {error}"),
            "this needs a leader and the cluster's secret; --local checks a machine without them",
        )),
    }
    findings.retain(|finding| finding.node_id.as_ref().is_none_or(is_wanted));
    Ok(findings)
}

async fn of_machine(flags: &Doctor) -> Vec<Finding> {
    // No agent can run here.
    if !cfg!(target_os = "linux") {
        return Vec::new();
    }
    let findings = match ask_program(flags).await {
        Ok(report) => {
            let version = cluster::version(report.build.as_ref(), &report.version);
            [vec![version], report.findings].concat()
        }
        Err(error) => vec![Topic::Versions.failed(
            format!("cannot run `ringrift-agent doctor`: {error}"),
            "install ringrift-agent of the same version beside ringrift",
        )],
    };
    findings.into_iter().map(|finding| finding.on(THIS_MACHINE)).collect()
}

async fn ask_program(flags: &Doctor) -> Result<MachineReport, Box<dyn Error>> {
    let mut command = tokio::process::Command::new(agent_program());
    command.arg("doctor").args(flags.no_tasks.then_some("--no-tasks"));
    let output = command.arg("--").args(&flags.agent_flags).output().await?;
    if !output.status.success() {
        return Err(format!("it ended with {}", output.status).into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Prints the findings of an installation whose agents kubectl cannot reach. Its pods usually show why.
pub(crate) fn print_without_agents(
    flags: &Doctor,
    cause: &Failure,
    json: bool,
) -> Result<(), Failure> {
    let finding =
        Topic::Agents.failed(&cause.message, "check the pods, --context and --installed-in");
    print([flags.installation.clone(), vec![finding]].concat(), json).map(drop)
}

/// Prints the findings by node. The exit status is 1 if a check failed.
fn print(mut findings: Vec<Finding>, json: bool) -> Result<ExitCode, Failure> {
    findings.sort_by(|one, other| (&one.node_id, one.check).cmp(&(&other.node_id, other.check)));
    let count =
        |grade: Grade| findings.iter().filter(|finding| finding.status == grade).count() as u64;
    let passed = count(Grade::Ok);
    let warnings = count(Grade::Warning);
    let failed = count(Grade::Failed);
    if json {
        output::json(&json!({ "ok": failed == 0, "findings": findings }))?;
    } else {
        for of_node in findings.chunk_by(|one, other| one.node_id == other.node_id) {
            output::line(of_node[0].node_id.as_deref().unwrap_or("cluster"));
            of_node.iter().for_each(print_one);
        }
        let warnings = output::amount(warnings, "warning");
        output::line(&format!("\n{passed} passed, {warnings}, {failed} failed"));
    }
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn print_one(Finding { node_id: _, check, status, message, remedy }: &Finding) {
    let status = match status {
        Grade::Ok => "ok",
        Grade::Warning => "warning",
        Grade::Failed => "FAILED",
    };
    let check = format!("{check:?}").to_lowercase();
    output::line(&format!("  {status:8} {check:11} {message}"));
    if let Some(remedy) = remedy {
        output::line(&format!("{:23}remedy: {remedy}", ""));
    }
}
