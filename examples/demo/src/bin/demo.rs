//! `make demo`: three agents learn Hex from random weights, while the leader and then the node that trains are killed.
//!
//! A second cluster runs the same seed at the same time, undisturbed. The exit status is 0 only if both end with the same
//! champion, both kills took place, and each shard was counted exactly once.

use std::collections::BTreeSet;
use std::error::Error;
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use clap::Parser;
use ringrift_demo::{AGENTS, AGREE_LIMIT, introduce, run_to_signal, say, three_agents};
use ringrift_harness::agents::{Binaries, Cluster, SECRET, wait_for};
use ringrift_wire::task::{TaskPage, TaskStatus};
use ringrift_wire::training::TrainingStatus;
use tokio::process::{Child, Command};

type Outcome<T> = Result<T, Box<dyn Error>>;

const SPEC: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../hexzero/training.yaml");
/// The shards and the games of one generation in that file.
const SHARDS: usize = 4;
const GAMES: u64 = 1_024;
/// Far longer than a slow machine needs for any step.
const STEP_LIMIT: Duration = Duration::from_secs(600);

/// Three agents learn Hex, while the leader and then the node that trains are killed.
#[derive(Debug, Parser)]
struct Args {
    /// The seed of the Training.
    #[arg(long, env = "SEED", default_value_t = 1)]
    seed: u64,
    /// Its last generation.
    #[arg(long, env = "GENERATIONS", default_value_t = 12, value_parser = clap::value_parser!(u32).range(6..))]
    generations: u32,
    /// Folder of the built programs; the one of this program when absent.
    #[arg(long, env = "RINGRIFT_BIN_DIR")]
    bin_dir: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    run_to_signal(demo(Args::parse())).await
}

async fn demo(args: Args) -> Outcome<()> {
    let binaries = Binaries::locate(args.bin_dir.clone())?;
    let (mut rough, folder) = three_agents(binaries.clone()).await?;
    let (calm, _calm_folder) = three_agents(binaries.clone()).await?;
    introduce(&rough).await?;
    say(&format!(
        "They learn Hex from random weights with seed {}. Three other agents do the same, and nobody kills them.\n",
        args.seed
    ));
    let mut views = [start(&rough, &args, Stdio::inherit)?, start(&calm, &args, Stdio::null)?];
    settled(&rough, args.generations / 5).await?;
    let leader = rough.leader().await?.ok_or("no agent leads")?;
    kill_for_a_while(&mut rough, leader, "the leader").await?;
    settled(&rough, args.generations / 2).await?;
    let trainer = wait_for("a node trains", STEP_LIMIT, || trainer(&rough)).await?;
    kill_for_a_while(&mut rough, trainer, "the node that trains").await?;
    for view in &mut views {
        if !tokio::time::timeout(STEP_LIMIT, view.wait()).await??.success() {
            return Err("a view ended with an error".into());
        }
    }
    say("");
    let champions =
        [examine(&rough, "with kills   ").await?, examine(&calm, "without kills").await?];
    if champions[0] != champions[1] {
        return Err("the champions differ".into());
    }
    let file = folder.path().join("champion");
    ringrift(&rough)
        .args(["data", "get", &champions[0]])
        .arg(&file)
        .stdout(Stdio::null())
        .status()
        .await?;
    let TrainingStatus { summary, generations, .. } = status(&rough).await?;
    let rating = generations
        .iter()
        .find(|it| Some(it.generation) == summary.champion)
        .and_then(|it| it.rating);
    let [elo, error] = rating.ok_or("the champion has no rating")?;
    drop((rough, calm));
    let hexzero = || Command::new(binaries.cli().with_file_name("hexzero"));
    let solved = hexzero()
        .args(["solve", "--positions", "1000", "--seed", "0", "--model"])
        .arg(&file)
        .output()
        .await?;
    let solved: serde_json::Value = serde_json::from_slice(&solved.stdout)?;
    say(&format!(
        "the same champion, rated {elo:+.0} ± {error:.0} over the first net; it finds a winning move in {} of {} late positions, by the exact solver",
        solved["right_with_search"], solved["positions"]
    ));
    if std::io::stdin().is_terminal() {
        say("");
        hexzero().args(["human", "--model"]).arg(&file).kill_on_drop(true).status().await?;
    }
    Ok(())
}

fn ringrift(cluster: &Cluster) -> Command {
    let mut command = Command::new(cluster.binaries.cli());
    command
        .args(["--agent", &cluster.addresses().join(","), "--token", SECRET])
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Starts the Training by the command line, as a user would.
fn start(cluster: &Cluster, args: &Args, output: fn() -> Stdio) -> Outcome<Child> {
    let seed = args.seed.to_string();
    let generations = args.generations.to_string();
    let words = [
        "training",
        "start",
        "--wait",
        "--file",
        SPEC,
        "--seed",
        &seed,
        "--generations",
        &generations,
    ];
    Ok(ringrift(cluster).args(words).stdout(output()).stderr(output()).spawn()?)
}

async fn status(cluster: &Cluster) -> Result<TrainingStatus, String> {
    let client = cluster.client().map_err(|error| error.to_string())?;
    client.get("/trainings/hex").await.map_err(|error| error.to_string())
}

async fn settled(cluster: &Cluster, generation: u32) -> Outcome<()> {
    let look =
        || async { Ok((status(cluster).await?.summary.settled >= generation).then_some(())) };
    Ok(wait_for(&format!("g{generation} has a verdict"), STEP_LIMIT, look).await?)
}

/// The agent that trains at this moment.
async fn trainer(cluster: &Cluster) -> Result<Option<usize>, String> {
    let client = cluster.client().map_err(|error| error.to_string())?;
    let generation = status(cluster).await?.summary.settled + 1;
    let page: TaskPage = client
        .get(&format!("/runs/hex.g{generation}.train/tasks"))
        .await
        .map_err(|error| error.to_string())?;
    let node = page
        .tasks
        .into_iter()
        .find(|task| task.status == TaskStatus::Running)
        .and_then(|task| task.node_id);
    Ok(cluster.agents.iter().position(|agent| Some(&agent.node_id) == node.as_ref()))
}

/// Kills an agent, and starts it again when the other two have come to a verdict without it.
async fn kill_for_a_while(cluster: &mut Cluster, at: usize, part: &str) -> Outcome<()> {
    let name = cluster.agents[at].node_id.clone();
    let pid = cluster.agents[at].pid().unwrap_or_default();
    cluster.agents[at].kill().await;
    say(&format!("       SIGKILL for {part}, {name} (pid {pid})"));
    let before =
        wait_for("the others reply", STEP_LIMIT, || async { status(cluster).await.map(Some) })
            .await?
            .summary;
    settled(cluster, before.generations_max.min(before.settled + 1)).await?;
    cluster.restart(at)?;
    cluster.wait_until_agreed(AGENTS, AGREE_LIMIT).await?;
    say(&format!("       {name} is back"));
    Ok(())
}

/// Counts the shards that the manifests name, prints the figures, and returns the digest of the champion.
async fn examine(cluster: &Cluster, title: &str) -> Outcome<String> {
    let client = cluster.client()?;
    let TrainingStatus { summary, generations, .. } = status(cluster).await?;
    let mut shards = Vec::new();
    for generation in generations.iter().skip(1) {
        let manifest = generation.manifest.as_ref().ok_or("a model has no manifest")?;
        let manifest = client.get_text(&format!("/data/{manifest}/content")).await?;
        let own = format!(" g{} ", generation.generation);
        shards.extend(
            manifest
                .lines()
                .filter_map(|line| line.split_once(&own))
                .map(|(digest, _)| digest.to_owned()),
        );
    }
    let distinct = BTreeSet::from_iter(&shards).len();
    let lost = (SHARDS * (generations.len() - 1)).saturating_sub(distinct);
    let twice = shards.len() - distinct;
    let champion = summary.champion_digest.ok_or("there is no champion")?;
    say(&format!(
        "{title}  {} games in {distinct} shards, {lost} lost, {twice} counted twice; champion {champion}",
        summary.games
    ));
    if lost + twice > 0 || summary.games != GAMES * u64::from(summary.generations_max) {
        return Err("the games are not those that were asked for".into());
    }
    Ok(champion)
}
