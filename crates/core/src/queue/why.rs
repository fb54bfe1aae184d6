//! The reasons for which an item waits, as plain data. The machine finds the reason that applies. The views
//! of an item, of the queue and of a run show it, and a metric counts the items of each reason.

mod deadlock;
mod outlook;
mod reservation;

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

pub use deadlock::Deadlock;
pub use outlook::{Forecast, Outlook};
pub use reservation::Reservation;

use crate::health::{Absence, CRITICAL_PRIORITY_MIN};
use crate::id::{GroupName, NodeId, QueueName, RunId, WorkId};
use crate::queue::drain::MACHINE_ENDS;
use crate::queue::pool::Obstacle;
use crate::queue::process::SECRET;
use crate::queue::resources::ReportedBy;
use crate::time::{Moment, Span};

const NO_WORKERS: &str = "no node that runs tasks is alive; start an agent with --slots above 0";
const CHOOSE_CHECKPOINT: &str = "`ringrift retry RUN/INDEX --checkpoint DIGEST|none` ends the wait";

/// A reason for which an item waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// The cluster is unhealthy, and the item is not critical.
    Unhealthy(Absence),
    /// It avoids some node for this further time.
    Avoids(Span),
    /// It is kept for the nodes that have its inputs, for at most this further time.
    Prefers(Span),
    /// The nodes that hold its checkpoint are absent, and it waits for them for this further time.
    AbsentHolders(Span),
    /// Its node is setting up the run's directory.
    SettingUp {
        /// The node.
        node: NodeId,
        /// An item that has the output of the setup.
        work_id: WorkId,
        /// Further nodes that do so.
        others: usize,
    },
    /// Its queue lowers its priority to this cap.
    Capped(QueueName, u8),
    /// It cannot be claimed before a certain time.
    Delayed {
        /// The time from which it can be claimed.
        until: Moment,
        /// Time until then.
        left: Span,
        /// The error of the previous attempt, if this is a pause between attempts.
        after: Option<String>,
        /// The number of the next attempt, and of the last one that is allowed.
        attempt: [u32; 2],
    },
    /// A person has suspended its run.
    Suspended {
        /// The run.
        run: RunId,
    },
    /// Its run begins when others have ended.
    AfterRun {
        /// The first of them.
        run: RunId,
        /// How many more there are.
        others: usize,
        /// Whether the first is a gauntlet that must promote.
        must_promote: bool,
    },
    /// Other items have not ended.
    Dependencies {
        /// Number of these items.
        open: usize,
        /// The first of them.
        first: WorkId,
    },
    /// A worker holds another item of its group, or such an item is ahead of it.
    GroupBusy {
        /// The group.
        group: GroupName,
        /// Items of the group that are held.
        held: u64,
        /// Items of the group that wait.
        waiting: usize,
    },
    /// Its run has no items, since its queue takes no more of them.
    QueueFull {
        /// The queue.
        queue: QueueName,
        /// Items that wait there.
        queued: u64,
        /// The bound.
        limit: u64,
    },
    /// Workers hold as many items of its queue as the queue's settings allow.
    QueueMaxRunning {
        /// The queue.
        queue: QueueName,
        /// Items held.
        held: u64,
        /// The bound.
        limit: u32,
    },
    /// The held items of its queue use as much GPU as the queue's settings allow.
    QueueMaxGpu {
        /// The queue.
        queue: QueueName,
        /// Thousandths of a device that held items use.
        taken: u64,
        /// Thousandths that this item needs.
        asked: u32,
        /// The bound in thousandths.
        limit: u32,
    },
    /// No node is large enough, even when it is idle.
    NoNodeLargeEnough {
        /// Nodes with known capacity.
        nodes: usize,
        /// The first resource of which no node has enough; `None` if each is there, but not on one node.
        short: Option<Shortage>,
    },
    /// No known claimer could run it, even when all resources are free.
    NoCapableNode {
        /// Known claimers.
        claimers: usize,
        /// Claimers that accept other work types only.
        other_types: usize,
        /// Claimers among the rest that lack a capability.
        lacking_capabilities: usize,
        /// Claimers among the rest that lack a label.
        lacking_labels: usize,
        /// Claimers among the rest whose node is too small or has no known capacity.
        too_small: usize,
        /// The first label that it needs and no node has, such as `gpu=h100`.
        label: Option<String>,
    },
    /// The nodes that could run it lack the folder that it runs in, or one of its secrets.
    NoFolder {
        /// The folder.
        folder: String,
        /// The nodes that lack it.
        nodes: usize,
    },
    /// Its pool has fewer runners than its work needs.
    Runners {
        /// The pool.
        pool: String,
        /// The cause; `None` while the first runner starts.
        obstacle: Option<Obstacle>,
    },
    /// The nodes that could run it are drained.
    Drained {
        /// The first of them.
        node: NodeId,
        /// Why.
        reason: String,
        /// Its agent, which lets it go on by itself, or a person.
        by: ReportedBy,
        /// How many they are.
        nodes: usize,
    },
    /// The nodes that could run it have too few free resources now.
    NoRoom {
        /// Nodes that are large enough and, as far as known, meet its other needs.
        large_enough: usize,
        /// Nodes with known capacity.
        nodes: usize,
        /// The busy ones among those that are large enough.
        outlook: Outlook,
        /// A node that could run it now if it needed less of one resource. `most` is the amount that is free there.
        with_less: Option<(NodeId, Shortage)>,
        /// The reservation that it has, or that keeps it waiting.
        reservation: Option<Reservation>,
    },
    /// Its array has as many items held or retried as it may have.
    ArrayFull {
        /// The array's id: the id of its first item.
        array: WorkId,
        /// Items that are held or retried.
        outstanding: usize,
        /// The bound.
        limit: usize,
    },
    /// The cluster has reached its limit of unfinished items, so no further item of an array gets a record
    /// of its own.
    Full {
        /// Unfinished items.
        held: u64,
        /// The bound.
        limit: u64,
    },
    /// The unfinished items have reached the limit of their total size, so no further item of an array gets
    /// a record of its own.
    TooHeavy {
        /// Bytes of unfinished items.
        bytes: u64,
        /// The bound.
        limit: u64,
    },
    /// The tasks that hold its room wait for nested runs, which need that room too.
    Deadlock(Deadlock),
    /// Other items are ahead of it.
    InLine {
        /// Number of items ahead of it. Counting stops at a limit.
        ahead: usize,
        /// Whether counting stopped at that limit.
        or_more: bool,
        /// The other run that has most of them.
        run: Option<RunId>,
        /// The busy nodes that could run it.
        outlook: Outlook,
    },
    /// It is next, but no suitable claimer has asked since.
    NoClaimer {
        /// The busy nodes that could run it.
        outlook: Outlook,
        /// Number of capabilities that a claimer must have.
        capabilities: usize,
        /// Number of labels that a claimer must have.
        labels: usize,
        /// Whether no node that runs tasks is known to be alive.
        lacks_workers: bool,
    },
}

/// A resource of which an item needs more than any node has. Both numbers are thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shortage {
    /// The resource: one of it, and several.
    pub unit: [&'static str; 2],
    /// The amount that the item needs.
    pub asked: u64,
    /// The amount on the node that has most of it.
    pub most: u64,
}

impl Shortage {
    pub(crate) const GPUS: [&str; 2] = ["GPU", "GPUs"];
    pub(crate) const PROCESSORS: [&str; 2] = ["CPU", "CPUs"];
    pub(crate) const MEMORY: [&str; 2] = ["MiB of memory"; 2];
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [one, many] = self.unit;
        write!(f, "{} {}", Thousandths(self.asked), if self.asked == 1_000 { one } else { many })
    }
}

/// A number such as `0.25` or `2`.
struct Thousandths(u64);

impl fmt::Display for Thousandths {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 / 1_000, self.0 % 1_000) {
            (whole, 0) => write!(f, "{whole}"),
            (whole, part) => f.write_str(format!("{whole}.{part:03}").trim_end_matches('0')),
        }
    }
}

impl Reason {
    /// The reason in one word.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Unhealthy(_) => "cluster_unhealthy",
            Self::Avoids(_) | Self::Prefers(_) | Self::AbsentHolders(_) => "delayed",
            Self::SettingUp { .. } => "setting_up",
            Self::Delayed { .. } => "delayed",
            Self::Suspended { .. } => "suspended",
            Self::AfterRun { .. } => "after_run",
            Self::Dependencies { .. } => "dependencies",
            Self::GroupBusy { .. } => "group_busy",
            Self::QueueFull { .. } => "queue_full",
            Self::QueueMaxRunning { .. } => "queue_max_running",
            Self::QueueMaxGpu { .. } => "queue_max_gpu",
            Self::NoNodeLargeEnough { .. } => "no_node_large_enough",
            Self::NoCapableNode { .. } => "no_capable_node",
            Self::NoFolder { .. } => "no_folder",
            Self::Runners { .. } => "runners",
            Self::Drained { .. } => "drained",
            Self::NoRoom { .. } => "no_room",
            Self::ArrayFull { .. } => "array_full",
            Self::Full { .. } => "full",
            Self::TooHeavy { .. } => "too_heavy",
            Self::Capped(..) | Self::InLine { .. } => "in_line",
            Self::NoClaimer { .. } => "no_claimer",
            Self::Deadlock(_) => "deadlock",
        }
    }

    /// The numbers with their names: milliseconds, thousandths of GPU devices, or counts.
    #[must_use]
    pub fn numbers(&self) -> Vec<(&'static str, u64)> {
        let count = |number: &usize| *number as u64;
        match self {
            Self::Delayed { until, left, after: _, attempt: _ } => {
                vec![("until_ms", until.0), ("left_ms", left.0)]
            }
            Self::Suspended { run: _ }
            | Self::Runners { .. }
            | Self::Unhealthy(_)
            | Self::Avoids(_) => Vec::new(),
            Self::Prefers(left) | Self::AbsentHolders(left) => vec![("left_ms", left.0)],
            Self::Deadlock(deadlock) => vec![("callers", count(&deadlock.callers))],
            Self::Capped(_, cap) => vec![("max_priority", u64::from(*cap))],
            Self::AfterRun { others, .. } | Self::SettingUp { others, .. } => {
                vec![("others", count(others))]
            }
            Self::Dependencies { open, first: _ } => vec![("open", count(open))],
            Self::GroupBusy { group: _, held, waiting } => {
                vec![("held", *held), ("waiting", count(waiting))]
            }
            Self::QueueFull { queue: _, queued, limit } => {
                vec![("queued", *queued), ("limit", *limit)]
            }
            Self::QueueMaxRunning { queue: _, held, limit } => {
                vec![("held", *held), ("limit", u64::from(*limit))]
            }
            Self::QueueMaxGpu { queue: _, taken, asked, limit } => vec![
                ("taken_milli", *taken),
                ("asked_milli", u64::from(*asked)),
                ("limit_milli", u64::from(*limit)),
            ],
            Self::NoNodeLargeEnough { nodes, short } => {
                let short = short.map(|it| [("asked_milli", it.asked), ("largest_milli", it.most)]);
                let nodes = ("nodes", count(nodes));
                core::iter::once(nodes).chain(short.into_iter().flatten()).collect()
            }
            Self::NoCapableNode {
                claimers,
                other_types,
                lacking_capabilities,
                lacking_labels,
                too_small,
                label: _,
            } => vec![
                ("claimers", count(claimers)),
                ("other_types", count(other_types)),
                ("lacking_capabilities", count(lacking_capabilities)),
                ("lacking_labels", count(lacking_labels)),
                ("too_small", count(too_small)),
            ],
            Self::NoFolder { nodes, .. } | Self::Drained { nodes, .. } => {
                vec![("nodes", count(nodes))]
            }
            Self::NoRoom { large_enough, nodes, .. } => {
                vec![("large_enough", count(large_enough)), ("nodes", count(nodes))]
            }
            Self::ArrayFull { array: _, outstanding, limit } => {
                vec![("outstanding", count(outstanding)), ("limit", count(limit))]
            }
            Self::Full { held, limit } => vec![("held", *held), ("limit", *limit)],
            Self::TooHeavy { bytes, limit } => vec![("bytes", *bytes), ("limit", *limit)],
            Self::InLine { ahead, or_more, .. } => {
                vec![("ahead", count(ahead)), ("or_more", u64::from(*or_more))]
            }
            Self::NoClaimer { outlook, capabilities, labels, lacks_workers: _ } => vec![
                ("busy_nodes", count(&outlook.busy)),
                ("capabilities", count(capabilities)),
                ("labels", count(labels)),
            ],
        }
    }

    /// The needs that known claimers do not meet, such as `1 lack labels, 2 lack capabilities`.
    fn lacking(&self) -> String {
        let causes = self.numbers().into_iter().filter_map(|(name, count)| {
            let cause = match name {
                "other_types" => "accept other work types",
                "lacking_capabilities" => "lack capabilities",
                "lacking_labels" => "lack labels",
                "too_small" => "are too small or go away too soon",
                _ => return None,
            };
            (count > 0).then(|| format!("{count} {cause}"))
        });
        causes.collect::<Vec<_>>().join(", ")
    }

    /// The queue, group, item, folder, label, node or obstacle of a pool that the reason is about.
    #[must_use]
    pub fn about(&self) -> Option<String> {
        match self {
            Self::Suspended { run } | Self::AfterRun { run, .. } => Some(run.to_string()),
            Self::Dependencies { open: _, first } => Some(first.to_string()),
            Self::ArrayFull { array, outstanding: _, limit: _ } => Some(array.to_string()),
            Self::GroupBusy { group, .. } => Some(group.to_string()),
            Self::NoFolder { folder, nodes: _ } => Some(folder.clone()),
            Self::Runners { obstacle, .. } => obstacle.as_ref().map(|it| it.word.clone()),
            Self::Drained { node, .. } => Some(node.to_string()),
            Self::QueueFull { queue, .. }
            | Self::QueueMaxRunning { queue, .. }
            | Self::Capped(queue, _)
            | Self::QueueMaxGpu { queue, .. } => Some(queue.to_string()),
            Self::NoRoom { reservation, .. } => reservation.as_ref().and_then(Reservation::node),
            Self::NoCapableNode { label, .. } => label.clone(),
            Self::Deadlock(deadlock) => Some(deadlock.nested.to_string()),
            Self::InLine { run, .. } => run.as_ref().map(ToString::to_string),
            Self::Delayed { .. }
            | Self::NoNodeLargeEnough { .. }
            | Self::Full { .. }
            | Self::TooHeavy { .. }
            | Self::Unhealthy(_)
            | Self::Avoids(_)
            | Self::Prefers(_)
            | Self::AbsentHolders(_)
            | Self::SettingUp { .. }
            | Self::NoClaimer { .. } => None,
        }
    }
}

fn setting_up(f: &mut fmt::Formatter<'_>, node: &NodeId, id: WorkId, others: usize) -> fmt::Result {
    match others {
        0 => write!(f, "node {node} is")?,
        _ => write!(f, "node {node} and {others} more are")?,
    }
    write!(f, " setting up its directory; see `ringrift logs {id} --follow`")
}

fn absent_holders(f: &mut fmt::Formatter<'_>, left: Span) -> fmt::Result {
    let minutes = left.0.div_ceil(60_000);
    write!(
        f,
        "the nodes that hold its checkpoint are absent, and it waits for them for up to {minutes} min; {CHOOSE_CHECKPOINT}"
    )
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delayed { until: _, left, after: None, attempt: _ } => {
                write!(f, "it can be claimed in {left}")
            }
            Self::Delayed { until: _, left, after: Some(error), attempt: [next, last] } => {
                delayed(f, *left, *next, *last, error)
            }
            Self::Suspended { run } => {
                write!(f, "run {run} is suspended; it continues after `ringrift resume {run}`")
            }
            Self::Capped(queue, cap) => write!(f, "queue {queue} caps its priority at {cap}"),
            Self::Deadlock(deadlock) => deadlock.fmt(f),
            Self::Unhealthy(absence) => unhealthy(f, *absence),
            Self::SettingUp { node, work_id, others } => setting_up(f, node, *work_id, *others),
            Self::AbsentHolders(left) => absent_holders(f, *left),
            Self::Avoids(left) => write!(f, "it checks a node, so it needs another one for {left}"),
            Self::Prefers(left) => {
                write!(f, "it waits up to {left} for the node that has its data or its program")
            }
            Self::AfterRun { run, others, must_promote } => {
                after_run(f, run, *others, *must_promote)
            }
            Self::Dependencies { open, first } => {
                write!(f, "other items must end first: {open} unfinished, such as {first}")
            }
            Self::GroupBusy { group, held, waiting } => {
                write!(
                    f,
                    "group {group} allows one held item at a time: {held} held, {waiting} waiting"
                )
            }
            Self::QueueFull { queue, queued, limit } => {
                write!(f, "queue {queue} is full ({queued} waiting, limit {limit})")
            }
            Self::QueueMaxRunning { queue, held, limit } => {
                write!(f, "queue {queue} runs as many tasks as it may ({held}, limit {limit}); ")?;
                write!(f, "`ringrift queues set {queue} --max-running N` changes that")
            }
            Self::QueueMaxGpu { queue, taken, asked, limit } => {
                max_gpu(f, queue, *taken, *asked, *limit)
            }
            Self::NoNodeLargeEnough { nodes, short } => too_small(f, *nodes, short.as_ref()),
            Self::NoCapableNode { label: Some(label), .. } => no_label(f, label),
            Self::NoCapableNode { claimers, .. } => {
                write!(f, "none of {claimers} nodes can run it: {}", self.lacking())
            }
            Self::NoFolder { folder, nodes } => no_folder(f, folder, *nodes),
            Self::Runners { pool, obstacle } => runners(f, pool, obstacle.as_ref()),
            Self::Drained { node, reason, by, nodes } => drained(f, node, reason, *by, *nodes),
            Self::NoRoom { large_enough, nodes, outlook, with_less, reservation } => {
                f.write_str("no node has free capacity now; ")?;
                write!(f, "{large_enough} of {nodes} would be large enough")?;
                reservation.iter().try_for_each(|it| it.fmt(f))?;
                outlook.fmt(f)?;
                with_less.iter().try_for_each(|(node, short)| would_help(f, node, short))
            }
            Self::ArrayFull { array, outstanding, limit } => {
                write!(
                    f,
                    "{outstanding} items of array {array} are held or retried, and the limit is {limit}"
                )
            }
            Self::Full { held, limit } => {
                write!(f, "the cluster has {held} unfinished items, and its limit is {limit}")
            }
            Self::TooHeavy { bytes, limit } => {
                write!(f, "the unfinished items take {bytes} bytes, and the limit is {limit}")
            }
            Self::InLine { ahead, or_more, run, outlook } => {
                in_line(f, *ahead, *or_more, run.as_ref(), outlook)
            }
            Self::NoClaimer { lacks_workers: true, .. } => f.write_str(NO_WORKERS),
            Self::NoClaimer { outlook, .. } => write!(f, "it waits for a free slot{outlook}"),
        }
    }
}

fn no_label(f: &mut fmt::Formatter<'_>, label: &str) -> fmt::Result {
    write!(f, "no node has the label {label}; start one with `ringrift-agent --label {label}`")
}

fn runners(f: &mut fmt::Formatter<'_>, pool: &str, obstacle: Option<&Obstacle>) -> fmt::Result {
    match obstacle {
        None => write!(f, "it waits for the first runner of the pool {pool}"),
        Some(obstacle) => write!(f, "the pool {pool} lacks runners: {}", obstacle.message),
    }
}

fn would_help(f: &mut fmt::Formatter<'_>, node: &NodeId, short: &Shortage) -> fmt::Result {
    let free = Shortage { asked: short.most, ..*short };
    let asked = Thousandths(short.asked);
    write!(f, "; with {free} instead of {asked} it would fit on {node} now")
}

fn in_line(
    f: &mut fmt::Formatter<'_>,
    ahead: usize,
    or_more: bool,
    run: Option<&RunId>,
    outlook: &Outlook,
) -> fmt::Result {
    let more = if or_more { " or more" } else { "" };
    write!(f, "tasks ahead of it in the queue: {ahead}{more}")?;
    if let Some(run) = run {
        write!(f, ", including tasks of run {run}")?;
    }
    write!(f, "{outlook}; a higher priority lets it go first (`ringrift update`)")
}

fn no_folder(f: &mut fmt::Formatter<'_>, folder: &str, nodes: usize) -> fmt::Result {
    match nodes {
        1 => f.write_str("the only node that could run it lacks")?,
        nodes => write!(f, "all {nodes} nodes that could run it lack")?,
    }
    if let Some(name) = folder.strip_prefix(SECRET) {
        return write!(
            f,
            " the secret {name}; write it to secrets/{name} in the data directory of each agent"
        );
    }
    write!(f, " the directory {folder}; create it there, or send it with --upload")
}

fn max_gpu(
    f: &mut fmt::Formatter<'_>,
    queue: &QueueName,
    taken: u64,
    asked: u32,
    limit: u32,
) -> fmt::Result {
    write!(
        f,
        "held items of queue {queue} use {taken} thousandths of a GPU device and this item needs \
         {asked}, but the queue's limit is {limit}"
    )
}

fn delayed(
    f: &mut fmt::Formatter<'_>,
    left: Span,
    next: u32,
    last: u32,
    error: &str,
) -> fmt::Result {
    write!(
        f,
        "it can be tried again in {left} (attempt {next} of {last}); the last error was: {error}"
    )
}

fn unhealthy(f: &mut fmt::Formatter<'_>, absence: Absence) -> fmt::Result {
    write!(
        f,
        "the cluster is unhealthy ({absence}), so work with a priority below {CRITICAL_PRIORITY_MIN} waits; "
    )?;
    f.write_str("start those agents again, or raise the priority. A lost node counts for 15 minutes, and a voter until it is removed")
}

fn after_run(
    f: &mut fmt::Formatter<'_>,
    run: &RunId,
    others: usize,
    must_promote: bool,
) -> fmt::Result {
    match others {
        0 if must_promote => write!(f, "it begins if run {run} promotes its candidate"),
        others if must_promote => {
            write!(f, "it begins if run {run} promotes its candidate, and after {others} more")
        }
        0 => write!(f, "it begins when run {run} has ended"),
        others => write!(f, "it begins when run {run} and {others} more have ended"),
    }
}

fn drained(
    f: &mut fmt::Formatter<'_>,
    node: &NodeId,
    reason: &str,
    by: ReportedBy,
    nodes: usize,
) -> fmt::Result {
    match nodes {
        1 => write!(f, "the only node that could run it, {node}, is drained: {reason}")?,
        nodes => {
            write!(f, "all {nodes} nodes that could run it are drained, such as {node}: {reason}")?
        }
    }
    match by {
        ReportedBy::Agent if reason == MACHINE_ENDS => f.write_str(". Start another machine"),
        ReportedBy::Agent => f.write_str(". It gets work again when that is over"),
        ReportedBy::Operator => write!(f, ". It gets work again with `ringrift undrain {node}`"),
    }
}

fn too_small(f: &mut fmt::Formatter<'_>, nodes: usize, short: Option<&Shortage>) -> fmt::Result {
    if nodes == 0 {
        return f.write_str("no node has reported its capacity yet");
    }
    let Some(short) = short else {
        return write!(f, "none of {nodes} nodes has all that it needs");
    };
    let most = Thousandths(short.most);
    match nodes {
        1 => write!(f, "it needs {short}, and the only node has {most}")?,
        nodes => write!(f, "it needs {short}, and the best of {nodes} nodes has {most}")?,
    }
    if short.unit == Shortage::GPUS && short.most == 0 {
        f.write_str("; if a machine should have some, type `ringrift node probe` there")?;
    }
    Ok(())
}
