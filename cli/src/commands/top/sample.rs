//! Asks the cluster for all that `ringrift top` shows.

use std::io::Write as _;

use ringrift_client::{Client, ClientError};
use ringrift_wire::event::Events;
use ringrift_wire::run::{RunList, RunStatus};
use ringrift_wire::status::{PeerState, RaftStats, WorkStats};
use ringrift_wire::task::TaskPage;
use ringrift_wire::tenancy::Nodes;

use crate::commands::logs::last_lines;
use crate::commands::{events, nodes, queues};
use crate::output::Failure;

/// Events of one request, and the most requests of one sample: more than the agents keep.
const EVENTS_PAGE: usize = 1_000;
const EVENT_PAGES_MAX: usize = 100;
/// Events, and bytes of a log, that the next sample reads again: enough for a large terminal.
const EVENTS_SHOWN: u64 = 200;
const LOG_BYTES_SHOWN: u64 = 64 * 1024;
const KEYS: &str = "\
up, down   choose a run, or scroll the nodes or queues; also k and j
PgUp PgDn  scroll them by a screen
a          list all runs, or the active ones
/          list the runs, nodes or queues with this text; Enter keeps it, Esc clears it
w          show why the chosen run waits
l          show the output of one of its tasks: a running one, else a failed one
c          cancel it, after confirmation
r n u e    show runs, nodes, queues, events
Esc        go back to the runs, or quit
q          quit";

/// The subject of the view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Pane {
    #[default]
    Runs,
    Nodes,
    Queues,
    Events,
    /// The output of a task of this run.
    Log(String),
    Keys,
}

impl Pane {
    /// Whether its text is a table that can be scrolled and filtered.
    pub(super) const fn is_table(&self) -> bool {
        matches!(self, Self::Nodes | Self::Queues)
    }
}

/// The part of a table that is shown.
#[derive(Default)]
pub(super) struct Viewport {
    /// Only rows with this text count.
    pub(super) filter: String,
    pub(super) first: usize,
    /// Rows below the title.
    pub(super) height: usize,
}

/// Where the next sample begins to read.
#[derive(Debug, Clone, Default)]
pub(super) struct Bookmarks {
    event: u64,
    /// The path of a log, and a byte in it.
    log: (String, u64),
}

/// The state of the cluster at one refresh of the view.
pub(super) struct ClusterSample {
    pub(super) leader: String,
    /// Those that are alive, and all.
    pub(super) voters: [usize; 2],
    pub(super) agents: u32,
    /// Those that are reserved, and all.
    pub(super) gpus: [f64; 2],
    /// Agents that take no tasks, such as `a3 is failed`.
    pub(super) lost: Vec<String>,
    pub(super) work: WorkStats,
    pub(super) runs: Vec<RunStatus>,
    /// The pane that was open, and its text, which begins with a title.
    pub(super) pane: Pane,
    pub(super) text: String,
    pub(super) marks: Bookmarks,
}

impl ClusterSample {
    pub(super) async fn fetch(
        client: &Client,
        pane: Pane,
        mut marks: Bookmarks,
    ) -> Result<Self, Failure> {
        let status = client.status().await?;
        let work: RaftStats<WorkStats> = client.get("/raft/work").await?;
        let runs: RunList = client.get("/runs").await?;
        let all: Nodes = client.get("/nodes").await?;
        let lost = status.peers.iter().filter(|(_, peer)| peer.state != PeerState::Alive);
        let lost = lost.map(|(id, peer)| format!("{id} is {}", peer.state));
        let drained =
            all.drained.iter().map(|it| format!("{} is drained: {}", it.node_id, it.reason));
        let reserved: u64 = all.nodes.iter().map(|node| node.reserved_gpu_milli).sum();
        let gpus: u32 = all.nodes.iter().map(|node| u32::from(node.capacity.gpu_devices)).sum();
        Ok(Self {
            lost: lost.chain(drained).collect(),
            voters: [status.voters_alive as usize, status.voter_node_ids.len()],
            agents: status.alive_peers,
            gpus: [reserved as f64 / 1_000.0, gpus.into()],
            leader: status.leader_id.unwrap_or_else(|| "none".to_owned()),
            work: work.stats,
            runs: runs.runs,
            text: match &pane {
                Pane::Runs => String::new(),
                Pane::Nodes => nodes::text(all),
                Pane::Queues => queues::text(&client.get("/queues").await?),
                Pane::Events => last_events(client, &mut marks.event).await?,
                Pane::Log(run_id) => {
                    log(client, run_id, &mut marks.log).await.unwrap_or_else(|it| it.to_string())
                }
                Pane::Keys => KEYS.to_owned(),
            },
            pane,
            marks,
        })
    }

    /// The text in a viewport, which is moved back if it is past the end. Of events and logs, the end matters.
    pub(super) fn lines(&self, view: &mut Viewport) -> String {
        match (&self.pane, self.text.split_once('\n')) {
            (Pane::Events | Pane::Log(_), Some((title, rest))) => {
                let end = last_lines(rest.as_bytes(), Some(view.height));
                format!("{title}\n{}", String::from_utf8_lossy(end))
            }
            (pane, Some((title, rest))) if pane.is_table() => {
                let rows = Vec::from_iter(rest.lines().filter(|row| row.contains(&view.filter)));
                view.first = view.first.min(rows.len().saturating_sub(view.height));
                let end = rows.len().min(view.first + view.height);
                format!("{title}\n{}", rows[view.first..end].join("\n"))
            }
            _ => self.text.clone(),
        }
    }
}

async fn last_events(client: &Client, mark: &mut u64) -> Result<String, ClientError> {
    let mut after = *mark;
    let mut lines = vec!["EVENTS".to_owned()];
    for _ in 0..EVENT_PAGES_MAX {
        let page: Events = client.get(&format!("/events?after={after}&max={EVENTS_PAGE}")).await?;
        lines.extend(page.events.iter().map(events::sentence));
        *mark = page.next.saturating_sub(EVENTS_SHOWN).max(*mark);
        if page.events.len() < EVENTS_PAGE {
            break;
        }
        after = page.next;
    }
    Ok(lines.join("\n"))
}

async fn log(
    client: &Client,
    run_id: &str,
    mark: &mut (String, u64),
) -> Result<String, ClientError> {
    for status in ["running", "failed", "done"] {
        let page: TaskPage =
            client.get(&format!("/runs/{run_id}/tasks?limit=1&status={status}")).await?;
        if let Some(task) = page.tasks.first() {
            let item = task.work_id.as_deref().unwrap_or_default();
            let path = format!("/work/{item}/logs?attempt={}", task.attempts);
            let from = if mark.0 == path { mark.1 } else { 0 };
            let mut bytes = Vec::new();
            client.download(&format!("{path}&from={from}"), |part| bytes.write_all(part)).await?;
            *mark = (path, from + (bytes.len() as u64).saturating_sub(LOG_BYTES_SHOWN));
            let text = String::from_utf8_lossy(&bytes);
            return Ok(format!("==> {} {status} <==\n{}", task.task, text.replace('\r', "\n")));
        }
    }
    Ok(format!("no task of {run_id} has begun"))
}
