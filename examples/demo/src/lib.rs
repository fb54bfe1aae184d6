//! The parts that both demos share.

use std::process::ExitCode;
use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster};
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};

/// Agents of a demo, all of them voters.
pub const AGENTS: usize = 3;
/// How long three agents may take to agree on a leader.
pub const AGREE_LIMIT: Duration = Duration::from_secs(60);

/// Runs a demo until it ends, or a signal comes.
pub async fn run_to_signal(
    demo: impl Future<Output = Result<(), impl std::fmt::Display>>,
) -> ExitCode {
    let (Ok(mut interrupt), Ok(mut terminate)) =
        (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
    else {
        say("cannot listen for signals");
        return ExitCode::FAILURE;
    };
    // Dropping the demo's future ends every process that it started.
    tokio::select! {
        ended = demo => match ended {
            Ok(()) => ExitCode::SUCCESS,
            Err(problem) => {
                say(&format!("demo failed: {problem}"));
                ExitCode::FAILURE
            }
        },
        _ = interrupt.recv() => ExitCode::from(130),
        _ = terminate.recv() => ExitCode::from(143),
    }
}

/// Starts a cluster in a temporary folder.
///
/// # Errors
/// The cause, with the last lines of each agent.
pub async fn three_agents(binaries: Binaries) -> Result<(Cluster, TempDir), String> {
    let dir = tempfile::tempdir().map_err(|error| format!("no temporary folder: {error}"))?;
    let cluster =
        Cluster::start(binaries, dir.path(), AGENTS, 1).map_err(|error| error.to_string())?;
    cluster
        .wait_until_agreed(AGENTS, AGREE_LIMIT)
        .await
        .map_err(|error| format!("{error}\n{}", last_words(&cluster)))?;
    Ok((cluster, dir))
}

/// Prints a line for each agent.
///
/// # Errors
/// When no agent replies.
pub async fn introduce(cluster: &Cluster) -> Result<(), String> {
    let leader = cluster.leader().await.map_err(|error| error.to_string())?;
    for (at, agent) in cluster.agents.iter().enumerate() {
        let part = if Some(at) == leader { "  leader" } else { "" };
        say(&format!(
            "{}  http://{}  pid {}{part}",
            agent.node_id,
            agent.http,
            agent.pid().unwrap_or_default()
        ));
    }
    Ok(())
}

/// The last lines of every agent's log: what a person needs when the cluster does not come up.
fn last_words(cluster: &Cluster) -> String {
    let mut words = String::new();
    for agent in &cluster.agents {
        let log = std::fs::read_to_string(&agent.log).unwrap_or_default();
        let tail: Vec<&str> = log.lines().rev().take(5).collect();
        for line in tail.into_iter().rev() {
            words.push_str(&format!("{}: {line}\n", agent.node_id));
        }
    }
    words
}

/// Prints a line.
#[expect(clippy::print_stdout, reason = "the demo speaks to a person")]
pub fn say(text: &str) {
    println!("{text}");
}
