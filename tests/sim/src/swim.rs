//! Thousands of members with the agent's own failure detector, of which some are killed.
//!
//! All members know each other from the start. After a quiet time, in which bytes are counted, one machine falls silent
//! every half a second. The detection time is taken for each pair of a killed member and a survivor.

mod network;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use network::{Network, identity};
use rand::seq::SliceRandom as _;
use ringrift_cluster::membership::{Identity, MEMBERS_MAX, Profile};
use ringrift_system::clock::Clock;
use serde::Serialize;

/// The quiet time of 10,000 members. Fewer get a longer one, so that rare calls even out.
const QUIET: Duration = Duration::from_secs(2);
const KILL_PAUSE: Duration = Duration::from_millis(500);
/// Seconds after the last kill for which survivors that know nothing of it are waited for.
const WAIT_SECONDS_MAX: u32 = 20;
/// A slow member reads each message up to this much later.
const SLOWNESS: Duration = Duration::from_secs(2);

/// The settings of a simulation.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct SwimArgs {
    /// Members of the cluster. 10,000 need 4 GB of memory.
    #[arg(long, default_value_t = 100)]
    nodes: u16,
    /// Members that are killed.
    #[arg(long, default_value_t = 10)]
    kills: u16,
    /// Part of all packets that are lost, 0 to 1.
    #[arg(long, default_value_t = 0.01, value_parser = part)]
    loss: f64,
    /// Part of the members that read each message up to 2 s late, 0 to 1.
    #[arg(long, default_value_t = 0.0, value_parser = part)]
    slow: f64,
    /// The same seed gives the same figures.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print one line of JSON instead of several.
    #[arg(long)]
    json: bool,
}

fn part(text: &str) -> Result<f64, String> {
    text.parse()
        .ok()
        .filter(|part| (0.0..=1.0).contains(part))
        .ok_or_else(|| "give 0 to 1, such as 0.05".to_owned())
}

#[derive(Debug, Serialize)]
struct Figures {
    nodes: u16,
    /// All survivors learn of one kill at nearly the same time, so a 99th percentile needs hundreds of kills.
    kills: u16,
    simulated_s: f64,
    detection_s: Option<Percentiles>,
    /// Pairs of a survivor and a killed member that it had not declared failed at the end. They count with that time.
    undetected: usize,
    /// Members that any other declared failed while they were alive.
    false_down_healthy: usize,
    false_down_slow: usize,
    /// Bytes that the detector of a member sends in a second, without the facts of nodes: in the quiet time, and from the first kill on.
    bytes_per_node_s: f64,
    bytes_per_node_s_with_kills: f64,
    /// Real seconds: in all, and those that filled the members' lists before the start.
    wall_s: f64,
    setup_s: f64,
}

#[derive(Debug, Serialize)]
struct Percentiles {
    p50: f64,
    p99: f64,
    max: f64,
}

/// Returns the figures as JSON.
pub(crate) fn report(args: SwimArgs) -> Result<String, String> {
    let write = if args.json { serde_json::to_string } else { serde_json::to_string_pretty };
    write(&simulate(args)?).map_err(|error| error.to_string())
}

fn simulate(args: SwimArgs) -> Result<Figures, String> {
    let SwimArgs { nodes, kills, loss, slow, seed, json: _ } = args;
    if kills >= nodes || usize::from(nodes) > MEMBERS_MAX / 2 {
        return Err(format!(
            "--nodes is {nodes}; give more than --kills ({kills}) and at most {}",
            MEMBERS_MAX / 2
        ));
    }
    let clock = Clock::start();
    let mut network = cluster(Network::new(seed, loss), nodes);
    let setup_s = clock.monotonic().as_secs_f64();
    let mut numbers: Vec<usize> = (0..nodes.into()).collect();
    numbers.shuffle(&mut network.chance);
    let (victims, survivors) = numbers.split_at(kills.into());
    let slow: BTreeSet<usize> = (0..nodes)
        .zip(survivors)
        .filter(|(at, _)| f64::from(*at) + 0.5 < slow * f64::from(nodes))
        .map(|(_, it)| *it)
        .collect();
    for (_, node) in network.nodes.iter_mut().filter(|(number, _)| slow.contains(number)) {
        node.slowness = SLOWNESS;
    }
    let quiet = QUIET * (10_000 / u32::from(nodes)).min(100);
    let bytes_per_node_s = traffic(&mut network, |network| network.run(quiet));
    let mut killed = BTreeMap::new();
    let bytes_per_node_s_with_kills = traffic(&mut network, |network| {
        for victim in victims {
            network.nodes.remove(victim);
            killed.insert(*victim, network.now);
            network.run(KILL_PAUSE);
        }
        for _ in 0..WAIT_SECONDS_MAX {
            network.run(Duration::from_secs(1));
            if detections(network, &killed).1 == 0 {
                break;
            }
        }
    });
    if let Some(fault) = &network.fault {
        return Err(format!("a member refused an input: {fault}"));
    }
    let (times, undetected) = detections(&network, &killed);
    let at = |percent: usize| times[(times.len() * percent).div_ceil(100) - 1].as_secs_f64();
    let wrong =
        network.verdicts.iter().filter(|it| killed.get(&it.failed).is_none_or(|at| it.at < *at));
    let wrong: BTreeSet<usize> = wrong.map(|verdict| verdict.failed).collect();
    Ok(Figures {
        nodes,
        kills,
        simulated_s: network.now.as_secs_f64(),
        detection_s: (!times.is_empty()).then(|| Percentiles {
            p50: at(50),
            p99: at(99),
            max: at(100),
        }),
        undetected,
        false_down_healthy: wrong.difference(&slow).count(),
        false_down_slow: wrong.intersection(&slow).count(),
        bytes_per_node_s,
        bytes_per_node_s_with_kills,
        wall_s: clock.monotonic().as_secs_f64(),
        setup_s,
    })
}

/// Starts the members one after the other within a probe period, so that they do not probe at the same moment.
fn cluster(mut network: Network, nodes: u16) -> Network {
    let profile = Profile::default();
    let all: Vec<Identity> = (0..nodes.into()).map(|number| identity(number, 1)).collect();
    for (number, own) in all.iter().enumerate() {
        network.start(number, own.clone(), profile, &all);
        network.run(profile.probe_period / u32::from(nodes));
    }
    network
}

/// Bytes that each member sends in a second while `act` lets time pass.
fn traffic(network: &mut Network, act: impl FnOnce(&mut Network)) -> f64 {
    let bytes = network.bytes;
    let begin = network.now;
    act(network);
    ((network.bytes - bytes) as f64
        / network.nodes.len() as f64
        / (network.now - begin).as_secs_f64())
    .round()
}

/// The time that each survivor took for each killed member, in ascending order, and how many of them are still open.
fn detections(network: &Network, killed: &BTreeMap<usize, Duration>) -> (Vec<Duration>, usize) {
    let known: BTreeMap<_, _> =
        network.verdicts.iter().map(|it| ((it.observer, it.failed), it.at)).collect();
    let mut times = Vec::new();
    let mut open = 0;
    for observer in network.nodes.keys() {
        for (failed, killed_at) in killed {
            let known_at = known.get(&(*observer, *failed)).filter(|at| *at >= killed_at);
            open += usize::from(known_at.is_none());
            times.push(*known_at.unwrap_or(&network.now) - *killed_at);
        }
    }
    times.sort_unstable();
    (times, open)
}
