//! `ringrift status`.

mod versions;

use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_wire::limits::{NearLimit, NearLimits};
use ringrift_wire::status::{
    Health, NodeFacts, Peer, PeerLink, PeerState, RaftStats, Role, Status, WorkStats,
};
use ringrift_wire::store::{BlobsAtRisk, DamagedCopies, StoreStatus};
use ringrift_wire::usage::{IdleTask, IdleTasks};
use serde::Serialize;

use crate::output::{self, Failure};

/// Failed agents that are named below the table. A rented fleet loses dozens in an hour.
const GONE_NAMED_MAX: usize = 5;
/// Tasks with idle GPUs that are named. Those of one Job usually share their cause.
const IDLE_NAMED_MAX: usize = 5;
/// With more agents, a terminal gets no rows for healthy clients: they would scroll the summary and the problems away.
const TERMINAL_ROWS_MAX: usize = 100;

/// The output with `--json`.
#[derive(Serialize)]
struct Report {
    status: Status,
    work: WorkStats,
    #[serde(skip_serializing_if = "Option::is_none")]
    store: Option<StoreStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at_risk: Option<BlobsAtRisk>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    damaged: Vec<DamagedCopies>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    idle_tasks: Vec<IdleTask>,
}

/// Only the leader knows the store, and the status must appear without one too.
const STORE_TIMEOUT: Duration = Duration::from_secs(3);

/// Counting the users of a million blobs takes seconds.
const LIMITS_TIMEOUT: Duration = Duration::from_secs(10);

/// `None` if the cluster cannot tell.
pub(super) async fn store(client: &Client, status: &Status) -> Option<StoreStatus> {
    if status.leader_id.is_none() || !status.voter_quorum_ok {
        return None;
    }
    let ask = |path| tokio::time::timeout(STORE_TIMEOUT, client.get::<StoreStatus>(path));
    // The search for blobs at risk may take too long among millions of results.
    let (whole, brief) = tokio::join!(ask("/cluster/store"), ask("/cluster/store?brief=true"));
    if whole.is_err() && brief.is_ok() {
        output::note("the leader is too busy to count the blobs at risk; see `ringrift events`");
    }
    whole.or(brief).ok()?.ok()
}

/// With their users, if a replica tells them in time.
pub(super) async fn near_limits(client: &Client, status: &Status) -> Vec<NearLimit> {
    // Only a client agent does not know whether there are any.
    let may_ask_voter = status.role == Role::Client && status.voters_alive > 0;
    if status.near_limits.is_empty() && !may_ask_voter {
        return Vec::new();
    }
    match tokio::time::timeout(LIMITS_TIMEOUT, client.get::<NearLimits>("/cluster/limits")).await {
        Ok(Ok(named)) => named.limits,
        Ok(Err(_)) | Err(_) => status.near_limits.clone(),
    }
}

pub(super) fn store_in_words(store: &StoreStatus) -> String {
    let backup = store.last_backup.as_ref().map_or("no backup seen yet".to_owned(), |it| {
        let age = Duration::from_millis(store.now_ms.saturating_sub(it.created_ms));
        format!("last backup {} ago", output::age(age.as_secs_f64()))
    });
    let overdue = if store.backup_overdue { ", so the next is overdue" } else { "" };
    format!(
        "{}, {} to upload; {backup}{overdue}",
        output::amount(store.stored as u64, "blob"),
        store.pending
    )
}

fn print_store(store: &StoreStatus) {
    let location = store.location.as_deref().unwrap_or_default();
    output::line(&format!("store {location}: {}", store_in_words(store)));
    if let Some(problem) = &store.problem {
        let state = if store.backups_continue {
            "backups continue, but the store has a problem"
        } else {
            "the store is not up to date, and the leader keeps trying"
        };
        output::line(&format!("{state}: {problem}"));
    }
}

/// One line, since a task that changes its inputs does so on every node.
fn print_damage(damaged: &[DamagedCopies]) {
    let Some(first) = damaged.first() else { return };
    let advice = if damaged.len() > 1 { "lists more" } else { "has the remedy" };
    output::line(&format!("in the last day, {first}; `ringrift doctor` {advice}"));
}

/// Empty if the cluster cannot tell, or if the caller has no token.
async fn idle_tasks(client: &Client) -> Vec<IdleTask> {
    let reply = tokio::time::timeout(STORE_TIMEOUT, client.get::<IdleTasks>("/idle_tasks")).await;
    reply.ok().and_then(Result::ok).unwrap_or_default().tasks
}

fn print_idle_tasks(tasks: &[IdleTask]) {
    for task in tasks.iter().take(IDLE_NAMED_MAX) {
        output::line(&format!("{} {}", task.name, task.in_words()));
    }
    if let more @ 1.. = tasks.len().saturating_sub(IDLE_NAMED_MAX) {
        output::line(&format!("{more} more with idle GPUs; --json lists them"));
    }
}

/// Longer than a client agent takes to ask a voter three times, and to give up.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Says why there is no output yet, and goes on waiting.
async fn patiently<T>(
    asked: &str,
    request: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, Failure> {
    let mut request = std::pin::pin!(request);
    if let Ok(reply) = tokio::time::timeout(REPLY_TIMEOUT, &mut request).await {
        return Ok(reply?);
    }
    output::note(&format!(
        "{asked} has not replied for {REPLY_TIMEOUT:?}, and may be overloaded; still waiting"
    ));
    Ok(request.await?)
}

pub(crate) async fn run(client: &Client, json: bool) -> Result<ExitCode, Failure> {
    let mut status = patiently("the agent", client.status()).await?;
    let work = patiently("a voter", client.get::<RaftStats<WorkStats>>("/raft/work"));
    let (work, store, limits, idle_tasks) = tokio::join!(
        work,
        store(client, &status),
        near_limits(client, &status),
        idle_tasks(client)
    );
    status.near_limits = limits;
    let work = work.map(|work| work.stats);
    let at_risk = store.as_ref().and_then(|store| store.at_risk.clone());
    let damaged = store.as_ref().map(|store| store.damaged.clone()).unwrap_or_default();
    let store = store.filter(|store| store.location.is_some());
    if json {
        output::json(&Report { status, work: work?, store, at_risk, damaged, idle_tasks })?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(reason) = &status.joining {
        output::line(&format!("not yet part of a cluster: {reason}"));
    }
    let leader = status.leader_id.as_deref().unwrap_or("none");
    output::line(&format!(
        "leader {leader}, {} of {} voters alive, {} alive; {} has been up for {}",
        status.voters_alive,
        status.voter_node_ids.len(),
        output::amount(status.alive_peers.into(), "agent"),
        status.node_id,
        output::age(status.uptime_seconds),
    ));
    versions::lines(&status).iter().for_each(|line| output::line(line));
    let voters = status.voter_node_ids.len();
    if status.joining.is_none()
        && usize::try_from(status.voters_alive).is_ok_and(|alive| alive * 2 <= voters)
    {
        output::line(
            "no majority of the voters is alive, so nothing can be submitted; `ringrift ls` says what to do",
        );
    }
    work.iter().for_each(|stats| print_work(stats, &status));
    store.iter().for_each(print_store);
    at_risk.iter().for_each(|it| output::line(&format!("data at risk: {}", it.message)));
    print_damage(&damaged);
    print_idle_tasks(&idle_tasks);
    for near in &status.near_limits {
        output::line(&format!("a limit {}", near.warning()));
    }
    print_agents(&status);
    status.warnings.iter().for_each(|warning| output::line(warning));
    tell_of_other_settings(&status);
    tell_of_clocks(&status);
    // An agent that does not serve says why in `joining`.
    let health = patiently("the agent", client.get::<Health>("/health")).await.ok();
    if let Some(notice) = health.and_then(|health| health.notice)
        && !status.warnings.contains(&notice)
    {
        output::line(&notice);
    }
    work.map(|_| ExitCode::SUCCESS)
}

fn print_work(stats: &WorkStats, status: &Status) {
    output::line(&format!(
        "work: {} pending, {} claimed, {} running, {} completed, {} failed, {} cancelled; {} active",
        stats.pending,
        stats.claimed,
        stats.running,
        stats.completed,
        stats.failed,
        stats.cancelled,
        output::amount(status.swim_raft.raft.pending_jobs, "run"),
    ));
}

/// A failed agent gets a row only while the log counts on it.
fn print_agents(status: &Status) {
    let mut table = output::table(&["agent", "state", "part", "http", "swim", "raft", "facts"]);
    let is_brief = output::is_terminal() && status.alive_peers as usize > TERMINAL_ROWS_MAX;
    let mut gone = Vec::new();
    let mut healthy = 0;
    for (id, peer) in &status.peers {
        let part = part_in_log(status, id, peer);
        if part.is_none() && peer.state == PeerState::Failed {
            gone.push(id.as_str());
            continue;
        }
        let is_healthy = peer.state == PeerState::Alive && peer.link != Some(PeerLink::Tcp);
        if is_brief && part.is_none() && is_healthy {
            healthy += 1;
            continue;
        }
        table.add_row([
            id.as_str(),
            peer.state.as_str(),
            part.unwrap_or(if peer.raft_address.is_some() { "none" } else { "client" }),
            &peer.http_address,
            &swim(peer),
            peer.raft_address.as_deref().unwrap_or("-"),
            &peer.facts.as_ref().map_or_else(|| "unknown".to_owned(), in_words),
        ]);
    }
    output::print_table(&table);
    if healthy > 0 {
        let clients = output::amount(healthy, "healthy client");
        output::line(&format!("and {clients}, which `ringrift status | less` lists"));
    }
    let (named, others) = gone.split_at(gone.len().min(GONE_NAMED_MAX));
    let more = match others.len() {
        0 => String::new(),
        count => format!(" and {count} more, which --json lists"),
    };
    if !named.is_empty() {
        output::line(&format!("failed or left: {}{more}", named.join(", ")));
    }
}

fn part_in_log(status: &Status, id: &String, peer: &Peer) -> Option<&'static str> {
    if status.leader_id.as_ref() == Some(id) {
        Some("leader")
    } else if status.voter_node_ids.contains(id) {
        Some("voter")
    } else {
        let learners = status.learner_node_ids.as_ref();
        learners.map_or(peer.raft_address.is_some(), |it| it.contains(id)).then_some("learner")
    }
}

fn tell_of_clocks(status: &Status) {
    for (id, peer) in &status.peers {
        if let Some(warning) = peer.clock_warning() {
            output::line(&format!("{id} {warning}"));
        }
    }
}

fn tell_of_other_settings(status: &Status) {
    let hash = |id: &String| {
        let peer = status.peers.get(id).filter(|peer| peer.state != PeerState::Failed)?;
        Some(&peer.facts.as_ref()?.settings_hash)
    };
    let Some(of_leader) = status.leader_id.as_ref().and_then(hash) else { return };
    let others = status.peers.keys().filter(|id| hash(id).is_some_and(|hash| hash != of_leader));
    let names = others.map(String::as_str).collect::<Vec<_>>().join(", ");
    if !names.is_empty() {
        output::line(&format!(
            "settings differ from the leader's: {names}; compare `ringrift-agent --check-config` on both"
        ));
    }
}

/// The address of gossip, or the way that the agent takes instead.
fn swim(peer: &Peer) -> String {
    match &peer.link {
        Some(PeerLink::Tcp) => format!("{} (UDP blocked)", peer.swim_address),
        Some(PeerLink::Heartbeats) => "none (heartbeats)".to_owned(),
        Some(PeerLink::Relay) => "none (behind NAT)".to_owned(),
        Some(PeerLink::Udp | PeerLink::Unknown(_)) | None => peer.swim_address.clone(),
    }
}

/// For example `load 3.5, disk 41 %, 4 s ago`.
fn in_words(facts: &NodeFacts) -> String {
    let load = facts.load.map_or_else(|| "unknown".to_owned(), |load| format!("{load:.1}"));
    let disk = facts.disk_percent.map_or_else(|| "unknown".to_owned(), |used| format!("{used} %"));
    format!("load {load}, disk {disk}, {} s ago", facts.age_seconds)
}
