//! Judges the views of a cluster. The findings go into bug reports, so they quote no text of a user, except those of limits.

use ringrift_wire::doctor::{Finding, Topic};
use ringrift_wire::limits::NearLimit;
use ringrift_wire::status::{ClusterMembers, Peer, PeerLink, PeerState, Status};
use ringrift_wire::store::{BlobsAtRisk, DamagePlace, DamagedCopies, StoreStatus};
use ringrift_wire::tenancy::{DrainedNode, NodeCapacity, Nodes, ReportedBy};
use ringrift_wire::version::ProgramBuild;

use crate::commands::status::store_in_words;
use crate::output;

/// The leader calls each member several times a second.
const RAFT_SILENCE_SECONDS: f64 = 10.0;
/// A disk is worth a warning from here on, whatever `--disk-limit` allows.
const DISK_PERCENT_HIGH: u8 = 90;
pub(super) const SET_CLOCK: &str = "run `timedatectl set-ntp true` there";
const FREE_SPACE: &str = "free some space on the disk of its data directory";

/// Compares the build and version that an agent has reported with those of this command.
pub(super) fn version(build: Option<&ProgramBuild>, version: &str) -> Finding {
    let of_agent = ProgramBuild::reported(build, version);
    let own = ProgramBuild::current();
    if of_agent.differs_from(&own) {
        let message = format!("the agent has version {of_agent}, and this command {own}");
        return Topic::Versions.warning(message, "install the same build everywhere");
    }
    Topic::Versions.ok(format!("agent {of_agent}"))
}

pub(super) fn of_store(store: &StoreStatus) -> Finding {
    let message = store_in_words(store);
    match (&store.problem, &store.last_backup) {
        (Some(_), _) if store.has_second_writer => Topic::Store.failed(
            format!("a copy of this cluster has written backups too, so nothing is deleted: {message}"),
            "stop the agents that run on a copied data directory; `ringrift status` says how to end the alarm",
        ),
        (Some(_), _) if store.backups_continue => Topic::Store.failed(
            format!("the leader cannot read or delete some objects: {message}"),
            "`ringrift status` shows the error; check the rights of the credentials, and the bucket's lifecycle rules",
        ),
        (Some(_), _) => Topic::Store.failed(
            format!("the leader cannot update it: {message}"),
            "`ringrift status` shows the error; check --store and its credentials on all voters",
        ),
        (None, _) if store.backup_overdue => Topic::Store.warning(
            message,
            "the store hangs or its link is too slow; give workers --store, or raise --backup-every",
        ),
        (None, None) => {
            Topic::Store.warning(message, "`ringrift cluster backup --store` waits for one")
        }
        (None, Some(_)) => Topic::Store.ok(message),
    }
}

pub(super) fn of_blobs(BlobsAtRisk { lost, message, .. }: BlobsAtRisk, status: &Status) -> Finding {
    if lost > 0 {
        let remedy =
            "start the nodes that had them; `ringrift retry RUN --lost` computes outputs again";
        Topic::Data.warning(message, remedy)
    } else if status.alive_peers > 1 {
        Topic::Data.warning(message, "make room on a voter without a known end, or use --store")
    } else {
        Topic::Data.ok(format!("{message}, since this is the only node"))
    }
}

pub(super) fn of_limit(near: NearLimit) -> Finding {
    if near.reached {
        Topic::Limits.failed(near.message, &near.remedy)
    } else {
        Topic::Limits.warning(near.message, &near.remedy)
    }
}

pub(super) fn of_damage(damaged: &DamagedCopies) -> Finding {
    let message = format!("in the last day, {damaged}");
    match damaged.place {
        DamagePlace::File | DamagePlace::Directory => {
            let remedy =
                "let tasks copy an input before they change it; if none does, check the disk";
            Topic::Data.warning(message, remedy).on(&damaged.node_id)
        }
        DamagePlace::Store => {
            Topic::Store.warning(message, "check its disks, and that no other program writes there")
        }
    }
}

pub(super) fn of_status(status: &Status) -> Vec<Finding> {
    let voters = format!("{} of {} voters alive", status.voters_alive, status.voter_node_ids.len());
    let mut findings = vec![match (&status.joining, &status.leader_id) {
        (Some(reason), _) => Topic::Agents.failed(
            format!("{} has not joined a cluster: {reason}", status.node_id),
            "check --join, the secret and the firewall",
        ),
        (None, Some(leader)) if status.voter_quorum_ok => {
            Topic::Agents.ok(format!("leader {leader}, {voters}"))
        }
        (None, _) => Topic::Agents.failed(
            format!("no leader has a majority; {voters}"),
            "start the missing voters, and open the Raft port between them",
        ),
    }];
    if let Some(problem) = &status.problem {
        findings.push(Topic::Agents.failed(problem, "read the agent's log").on(&status.node_id));
    }
    for low in &status.low_disks {
        let message = format!("only {} MiB are free", low.free_bytes >> 20);
        findings.push(Topic::Disk.failed(message, FREE_SPACE).on(&low.node_id));
    }
    for (id, peer) in &status.peers {
        if peer.state == PeerState::Alive {
            findings.extend(of_peer(peer, status).into_iter().map(|finding| finding.on(id)));
        }
    }
    findings
}

/// Warns of each absent peer that the cluster still counts on. The others get one finding together, and with `names_all` also
/// one each.
pub(super) fn of_absent(status: &Status, nodes: &[NodeCapacity], names_all: bool) -> Vec<Finding> {
    let learners = status.learner_node_ids.as_deref().unwrap_or_default();
    let mut findings = Vec::new();
    let mut gone = 0;
    for (id, peer) in &status.peers {
        if peer.state == PeerState::Alive {
            continue;
        }
        let message = format!("its state is {}", peer.state);
        let finding = if status.voter_node_ids.contains(id) || learners.contains(id) {
            let remedy = "start its agent; if the machine is gone, `ringrift cluster remove` it";
            Topic::Agents.warning(message, remedy)
        } else if peer.state != PeerState::Failed || nodes.iter().any(|node| node.node_id == *id) {
            Topic::Agents
                .warning(message, "check its agent and its network, unless the machine is gone")
        } else {
            gone += 1;
            if !names_all {
                continue;
            }
            Topic::Agents.ok(format!("{message}, and the cluster no longer counts on it"))
        };
        findings.push(finding.on(id));
    }
    if gone > 0 {
        let machines = output::amount(gone, "machine");
        let message =
            format!("the cluster no longer counts on {machines} that left or failed; see --json");
        findings.push(Topic::Agents.ok(message));
    }
    findings
}

fn of_peer(peer: &Peer, status: &Status) -> Vec<Finding> {
    let mut findings = vec![ports(peer, status)];
    let Some(facts) = &peer.facts else {
        let remedy = "try again in a minute, or run `ringrift doctor --local` there";
        findings.push(Topic::Agents.warning("its version, clock and disk are not known", remedy));
        return findings;
    };
    findings.push(version(facts.build.as_ref(), &facts.version));
    findings.extend(facts.clock_skew_seconds.map(|skew| match skew {
        0 => Topic::Clock.ok("agrees with the voters"),
        _ => Topic::Clock.warning(format!("differs by {skew:+} s from the voters"), SET_CLOCK),
    }));
    findings.extend(facts.disk_percent.map(|used| match used {
        DISK_PERCENT_HIGH.. => Topic::Disk.warning(format!("{used} % used"), FREE_SPACE),
        _ => Topic::Disk.ok(format!("{used} % used")),
    }));
    let of_leader = status.leader_id.as_ref().and_then(|id| status.peers.get(id)?.facts.as_ref());
    if of_leader.is_some_and(|it| it.settings_hash != facts.settings_hash) {
        let remedy = "compare `ringrift-agent --check-config` on both";
        findings.push(Topic::Settings.warning("they differ from the leader's", remedy));
    }
    findings
}

fn ports(peer: &Peer, status: &Status) -> Finding {
    let Peer { http_address, swim_address, link, .. } = peer;
    if *link == Some(PeerLink::Relay) {
        Topic::Ports.ok("behind NAT, reached over its own connections")
    } else if status.http.circuits.get(http_address).is_some_and(|circuit| circuit.open) {
        let message = format!("calls from {} to {http_address} time out", status.node_id);
        Topic::Ports.failed(message, "open that TCP port, or start the agent with --behind-nat")
    } else if *link == Some(PeerLink::Tcp) {
        let message = format!("UDP to {swim_address} is blocked, so gossip uses TCP");
        Topic::Ports.warning(message, "open that UDP port")
    } else {
        Topic::Ports.ok(format!("alive at {http_address}"))
    }
}

pub(super) fn of_members(cluster: &ClusterMembers) -> Vec<Finding> {
    let silent = cluster.members.iter().filter(|member| {
        member.node_id != cluster.leader_id
            && member.state == PeerState::Alive
            && member.last_contact_seconds.is_none_or(|seconds| seconds > RAFT_SILENCE_SECONDS)
    });
    let findings = silent.map(|member| {
        let message = format!("the leader gets no reply from Raft at {}", member.raft_address);
        Topic::Ports
            .failed(message, "open that TCP port, and check --advertise")
            .on(&member.node_id)
    });
    findings.collect()
}

pub(super) fn of_nodes(Nodes { nodes, drained }: &Nodes) -> Vec<Finding> {
    let mut findings: Vec<_> =
        nodes.iter().flat_map(gpus).chain(drained.iter().map(drain)).collect();
    if nodes.is_empty() {
        findings.push(Topic::Task.warning(
            "no node runs tasks, so no GPU can be tested",
            "start an agent with slots, or set runners.min of a RunnerPool to 1",
        ));
    }
    findings
}

fn gpus(NodeCapacity { node_id, capacity, .. }: &NodeCapacity) -> Vec<Finding> {
    let cards = capacity.gpus.iter();
    let mut findings: Vec<_> = cards
        .map(|gpu| Topic::Gpus.ok(format!("{} ({}, {} MiB)", gpu.id, gpu.model, gpu.memory_mib)))
        .chain(capacity.gpu_faults.iter().map(|fault| Finding::of_gpu_fault(Topic::Gpus, fault)))
        .collect();
    if findings.is_empty() {
        findings.push(match capacity.gpu_devices {
            0 => Topic::Gpus.ok("no GPU"),
            count => Topic::Gpus.warning(
                format!("it offers {count}, which no driver confirms"),
                "install the driver, and start the agent without --gpus",
            ),
        });
    }
    findings.into_iter().map(|finding| finding.on(node_id)).collect()
}

fn drain(DrainedNode { node_id, reason, said_by, .. }: &DrainedNode) -> Finding {
    let message = format!("it takes no tasks: {reason}");
    let finding = match said_by {
        ReportedBy::Operator => {
            Topic::Task.warning("it is drained", &format!("`ringrift undrain {node_id}`"))
        }
        ReportedBy::Agent if reason.contains("--disk-limit") => {
            Topic::Disk.failed(message, FREE_SPACE)
        }
        ReportedBy::Agent => {
            Topic::Task.warning(message, "if it should stay, check --until and --exit-when-idle")
        }
    };
    finding.on(node_id)
}
