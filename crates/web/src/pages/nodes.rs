//! The page of the nodes: which machine is missing or broken, and where there is room.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_wire::status::{PeerState, Status};
use ringrift_wire::tenancy::{NodeCapacity, Nodes};

use super::action::Action;
use crate::figures::{amount, count, or_dash, part, percent, thousandths};
use crate::frame::{Made, Page, Section};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Link, Mark, Part};

/// Nodes on one page.
const SHOWN_MAX: usize = 200;

/// `held` has the number of tasks of each node. The table leaves out the first `offset` nodes.
#[must_use]
pub fn page(
    status: &Status,
    nodes: &Nodes,
    held: &BTreeMap<String, u64>,
    offset: usize,
    made: Made,
) -> Page {
    let capacities: BTreeMap<&String, &NodeCapacity> =
        nodes.nodes.iter().map(|it| (&it.node_id, it)).collect();
    let names: BTreeSet<&String> = status.peers.keys().chain(capacities.keys().copied()).collect();
    let row = |name: &String| {
        row(
            name,
            status,
            nodes,
            capacities.get(name).copied(),
            held.get(name).copied().unwrap_or(0),
            made,
        )
    };
    let mut rows: Vec<[Cell; 9]> = names.into_iter().map(row).collect();
    rows.sort_by_key(|[_, state, ..]| state.mark.is_none());
    let troubled: Vec<_> = rows
        .iter()
        .filter_map(|[name, state, ..]| Some((&name.text, &state.mark.as_ref()?.word)))
        .collect();
    let answer = match troubled.as_slice() {
        [] if rows.len() == 1 => "The only node is well".to_owned(),
        [] => format!("All {} are well", amount(rows.len() as u64, "node")),
        [(name, _)] => format!("{name} needs you"),
        many => format!("{} need you", amount(many.len() as u64, "node")),
    };
    let (reserved, devices) = reserved_gpus(&nodes.nodes);
    let gpus = if devices > 0 {
        format!("{reserved} of {} are reserved.", amount(devices, "GPU"))
    } else {
        "No node has a GPU.".to_owned()
    };
    let lead = format!("The nodes hold {}. {gpus}", amount(held.values().sum(), "task"));
    // Nodes may have left since the link was made.
    let offset = offset.min(rows.len().saturating_sub(1) / SHOWN_MAX * SHOWN_MAX);
    let end = rows.len().min(offset + SHOWN_MAX);
    let link = |text, offset: usize| Link::new(text, format!("/ui/nodes?offset={offset}"));
    let previous = (offset > 0).then(|| link("Previous nodes", offset.saturating_sub(SHOWN_MAX)));
    let next = (end < rows.len()).then(|| link("Next nodes", end));
    let links: Vec<Link> = previous.into_iter().chain(next).collect();
    let mut remark = "those that need attention first".to_owned();
    if !links.is_empty() {
        remark = format!("{} to {}; {remark}", count(offset as u64 + 1), count(end as u64));
    }
    let columns = [
        ("Node", ""),
        ("State", ""),
        ("GPUs reserved", "m"),
        ("CPUs reserved", "n m"),
        ("Load, 1 min", "n m"),
        ("Memory used", "n w"),
        ("Disk used", "n w"),
        ("Tasks", "n"),
        ("Action", "n"),
    ];
    Page::new(Section::Nodes, answer, lead)
        .with((!links.is_empty()).then_some(Part::Buttons(links)))
        .with(Table::new(columns, rows.drain(offset..end)).under("Nodes", remark))
}

/// The reserved GPUs as text, such as `2.5`, and the number of all GPUs.
pub(super) fn reserved_gpus(nodes: &[NodeCapacity]) -> (String, u64) {
    let devices = nodes.iter().map(|it| u64::from(it.capacity.gpu_devices)).sum();
    (thousandths(nodes.iter().map(|it| it.reserved_gpu_milli).sum()), devices)
}

fn row(
    name: &String,
    status: &Status,
    nodes: &Nodes,
    node: Option<&NodeCapacity>,
    held: u64,
    made: Made,
) -> [Cell; 9] {
    let peer = status.peers.get(name);
    let drain = nodes.drained.iter().find(|it| it.node_id == *name);
    let faults = node.map(|it| it.capacity.gpu_faults.join("; ")).filter(|it| !it.is_empty());
    let state = match (peer.map(|it| &it.state), faults, drain) {
        (Some(PeerState::Failed), _, _) => Cell::default().marked(Some(Mark::warn("gone"))),
        (Some(PeerState::Suspected), _, _) => Cell::default().marked(Some(Mark::warn("silent"))),
        (_, Some(faults), _) => Cell::default().marked(Some(Mark::warn("bad GPU"))).more(faults),
        (_, None, Some(drain)) => Cell::of("○ drained").more(&drain.reason),
        (_, None, None) => Cell::of(if held > 0 { "● works" } else { "○ ready" }),
    };
    let role = match name {
        _ if status.leader_id.as_ref() == Some(name) => "leads",
        _ if status.voter_node_ids.contains(name) => "voter",
        _ => "",
    };
    let gpus = node.filter(|it| it.capacity.gpu_devices > 0).map(|it| {
        let devices = u64::from(it.capacity.gpu_devices);
        let models = BTreeSet::from_iter(it.capacity.gpus.iter().map(|gpu| gpu.model.as_str()));
        let plot = Some(CellPlot::Bar(percent(part(it.reserved_gpu_milli, 1_000 * devices))));
        Cell { plot, ..Cell::of(format!("{} of {devices}", thousandths(it.reserved_gpu_milli))) }
            .more(Vec::from_iter(models).join(", "))
    });
    let cpus = node.map(|it| {
        format!(
            "{} of {}",
            thousandths(it.reserved_cpu_milli),
            thousandths(it.capacity.cpu_milli.into())
        )
    });
    let facts = peer.filter(|it| it.state != PeerState::Failed).and_then(|it| it.facts.as_ref());
    let [memory, disk] = facts
        .map_or([None; 2], |it| [it.memory_percent, it.disk_percent])
        .map(|it| Cell::of(or_dash(it.map(|it| format!("{it} %")))));
    let action = peer.and_then(|_| {
        if drain.is_some() { Action::Undrain } else { Action::Drain }.button(name, made)
    });
    [
        Cell::link(Link::node(name)).more(role),
        state,
        gpus.unwrap_or_else(|| Cell::of("–")),
        Cell::of(or_dash(cpus)),
        Cell::of(or_dash(facts.and_then(|it| it.load).map(|load| format!("{load:.1}")))),
        memory,
        disk,
        Cell::of(count(held))
            .more(facts.map(|it| amount(it.slots.into(), "slot")).unwrap_or_default()),
        action.map_or_else(|| Cell::of("–"), Cell::link),
    ]
}
