//! The page of one node: how busy it is, what it runs, how long it stays and what it costs.

use ringrift_wire::status::{Peer, PeerState};
use ringrift_wire::tenancy::{DrainedNode, NodeCapacity};
use ringrift_wire::usage::utilization::Utilization;
use ringrift_wire::usage::words::{figure, percent};
use ringrift_wire::usage::{IdleTask, UsageRow};

use super::action::Action;
use super::load::{self, Timeline};
use crate::figures::{amount, clock, date, or_dash, span, thousandths};
use crate::frame::{Made, Page, Section};
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Link, Mark, Part};

/// Tasks in the table.
pub const TASKS_SHOWN: usize = 100;
/// The times that the plots can show: the word in the link, the name of the tab, and the seconds.
const PERIODS: [(&str, &str, u32); 4] = [
    ("10m", "10 minutes", 600),
    ("hour", "Hour", 3_600),
    ("day", "Day", 86_400),
    ("month", "30 days", 30 * 86_400),
];

/// The seconds that a word of a link stands for; an hour by default.
#[must_use]
pub fn period(word: Option<&str>) -> u32 {
    let found = PERIODS.iter().find(|(own, ..)| Some(*own) == word);
    found.map_or(3_600, |(.., seconds)| *seconds)
}

/// A task that a node holds.
#[derive(Debug, Clone)]
pub struct HeldTask {
    /// Such as `sweep1/13` or `w42`.
    pub name: String,
    /// Thousandths of a GPU that it has reserved.
    pub gpu_milli: u64,
    /// The Unix time of its start, if it has started.
    pub started_at: Option<f64>,
}

/// The data of the page. A node that is gone has only its usage.
#[derive(Debug, Clone)]
pub struct NodeView {
    /// The node.
    pub name: String,
    /// It as a member of the cluster. A runner is none.
    pub peer: Option<Peer>,
    /// Its resources.
    pub capacity: Option<NodeCapacity>,
    /// Present while it takes no new tasks.
    pub drain: Option<DrainedNode>,
    /// The number of its tasks.
    pub held: u64,
    /// The oldest of them.
    pub tasks: Vec<HeldTask>,
    /// Those that leave their GPUs idle.
    pub idle_tasks: Vec<IdleTask>,
    /// Its rows of the usage by node: that of its tasks, and that of its idle time.
    pub usage: Vec<UsageRow>,
    /// The seconds that the plots show.
    pub period: u32,
    /// Its samples, or the reason for which there are none.
    pub utilization: Result<Utilization, String>,
}

impl NodeView {
    /// Whether it has failed or left. A runner is there as long as it has resources.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        match &self.peer {
            Some(peer) => peer.state == PeerState::Failed,
            None => self.capacity.is_none(),
        }
    }
}

/// The page.
#[must_use]
pub fn page(view: &NodeView, made: Made) -> Page {
    let NodeView { name, peer, capacity, drain, held, period, utilization, .. } = view;
    let answer = match held {
        _ if view.is_gone() => "It is gone".to_owned(),
        0 => "It runs no task".to_owned(),
        tasks => format!("It runs {}", amount(*tasks, "task")),
    };
    let drained = drain.iter().map(|drain| format!("It takes no new tasks: {}.", drain.reason));
    let faults = capacity.iter().flat_map(|node| &node.capacity.gpu_faults);
    let lead =
        Vec::from_iter(drained.chain(faults.map(|fault| format!("Bad GPU: {fault}.")))).join(" ");
    let action = if drain.is_some() { Action::Undrain } else { Action::Drain };
    let button = peer.as_ref().and_then(|_| action.button(name, made));
    let tab = |(word, text, seconds): (&str, &str, u32)| {
        Link::new(text, format!("/ui/nodes/{name}?last={word}")).current_if(seconds == *period)
    };
    let timeline = Timeline::Before { now: made.at, seconds: f64::from(*period) };
    let mut main = tasks(view, made);
    main.extend([Part::heading("Load", ""), Part::Tabs("Which time", PERIODS.map(tab).into())]);
    match utilization {
        Ok(samples) => main.extend(load::parts(samples, timeline)),
        Err(reason) => main.push(Part::Text(reason.clone())),
    }
    Page::new(Section::Nodes, answer, lead)
        .at([Link::new("Nodes", "/ui/nodes")], name)
        .with([Part::Buttons(button.into_iter().collect())])
        .split(main, vec![Part::heading("Node", ""), Part::Facts(facts(view, made))])
}

fn tasks(NodeView { held, tasks, idle_tasks, .. }: &NodeView, made: Made) -> Vec<Part> {
    let row = |task: &HeldTask| {
        let idle = idle_tasks.iter().find(|idle| idle.name == task.name);
        let state = match (idle, task.started_at) {
            (Some(idle), _) => Cell::of(format!("for {}", span(idle.idle_seconds)))
                .marked(Some(Mark::warn("idle GPU"))),
            (None, Some(_)) => Cell::of("● runs"),
            (None, None) => Cell::of("○ starts"),
        };
        [
            Cell::link(Link::work(&task.name)),
            state,
            Cell::of(or_dash((task.gpu_milli > 0).then(|| thousandths(task.gpu_milli)))),
            Cell::of(or_dash(task.started_at.map(|at| span(made.at - at)))),
        ]
    };
    let remark = if *held > tasks.len() as u64 {
        format!("the oldest {}", tasks.len())
    } else {
        String::new()
    };
    let columns = [("Task", ""), ("State", ""), ("GPUs", "n"), ("Time", "n m")];
    Table::new(columns, tasks.iter().map(row)).under("Tasks", remark)
}

fn facts(NodeView { capacity, usage, .. }: &NodeView, made: Made) -> Vec<Fact> {
    let mut facts = Vec::new();
    if let Some(node) = capacity {
        let devices = node.capacity.gpu_devices;
        if devices > 0 {
            let reserved =
                format!("{} of {devices} reserved", thousandths(node.reserved_gpu_milli));
            let model = node.capacity.gpus.first().map(|gpu| gpu.model.clone());
            facts.push(Fact::new("GPUs", reserved, model.unwrap_or_default()));
        }
        let cpus = thousandths(node.capacity.cpu_milli.into());
        let reserved = format!("{} of {cpus} reserved", thousandths(node.reserved_cpu_milli));
        facts.push(Fact::new("CPUs", reserved, ""));
        facts.extend(node.capacity.until.map(|until| {
            let at = format!("{} {} UTC", date(until), clock(until));
            Fact::new("Rental ends", format!("in {}", span(until - made.at)), at)
        }));
        facts.push(match node.price {
            Some(price) => Fact::new("Price", price.to_string(), "for an hour"),
            None => Fact::new("Price", "none", "the agent's `--price` sets one"),
        });
    }
    let cost: f64 = usage.iter().map(|row| row.amounts.cost).sum();
    if cost > 0.0 {
        let idle: f64 = usage.iter().filter(|row| row.idle).map(|row| row.amounts.cost).sum();
        facts.push(Fact::new(
            "Cost so far",
            figure(cost),
            format!("{} of it idle", percent(idle, cost)),
        ));
    }
    if let Some(UsageRow { amounts, .. }) = usage.iter().find(|row| !row.idle)
        && let Some(load) = amounts.gpu_load()
    {
        facts.push(Fact::new(
            "GPU hours of tasks",
            figure(amounts.gpu_hours),
            format!("load {load}"),
        ));
    }
    facts
}
