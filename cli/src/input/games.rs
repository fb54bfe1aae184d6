//! The flags that gauntlets and tournaments share.

use std::path::PathBuf;

use clap::Args;
use ringrift_wire::rules::{DrawRule, ResignRule, Variant};
use ringrift_wire::run::Play;

use super::after::After;
use super::budget::BudgetFlags;
use super::game_files::GameFiles;
use super::game_runner::RunnerFlags;
use super::resources::Resources;
use crate::output::Failure;

/// How games are submitted.
#[derive(Debug, Args)]
pub(crate) struct GamesRun {
    #[command(flatten)]
    pub(crate) play: PlayFlags,
    /// Option of an engine, such as `new:Hash=64`, or of all engines, such as `Hash=64`. Can be repeated; options
    /// are sent in this order.
    #[arg(long = "option", value_name = "[CONTESTANT:]OPTION=VALUE")]
    pub(crate) options: Vec<String>,
    /// Id of the run [default: made from the current time]. If the id exists, that run is watched and no
    /// new one is started.
    #[arg(long)]
    pub(crate) run_id: Option<String>,
    /// If a run with this id has finished, delete it and start again.
    #[arg(long, requires = "run_id")]
    pub(crate) again: bool,
    #[command(flatten)]
    pub(crate) awaited: After,
    /// Queue of the run's pairs; it must exist [default: that of a file, else `default`].
    #[arg(long, env = "RINGRIFT_QUEUE")]
    pub(crate) queue: Option<String>,
    #[command(flatten)]
    pub(crate) files: GameFiles,
    #[command(flatten)]
    pub(crate) resources: Resources,
    #[command(flatten)]
    pub(crate) budget: BudgetFlags,
    #[command(flatten)]
    pub(crate) watch: GamesWatch,
}

/// How games are watched and saved.
#[derive(Debug, Args)]
pub(crate) struct GamesWatch {
    /// Submit the run and return without watching it.
    #[arg(long)]
    pub(crate) detach: bool,
    /// Append the games to this file as they end: as PGN, or with `--runner` as lines of JSON. Games that
    /// it already has are skipped. A name that ends in `.gz` gives gzip.
    #[arg(long, value_name = "FILE", conflicts_with = "detach")]
    pub(crate) pgn: Option<PathBuf>,
    /// The same for games of Go, as an SGF collection.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["detach", "pgn"])]
    pub(crate) sgf: Option<PathBuf>,
}

/// How games are played.
#[derive(Debug, Args)]
pub(crate) struct PlayFlags {
    #[command(flatten)]
    runner: RunnerFlags,
    /// Players in one game of the runner, 2 to 8. One contestant takes one seat and the other takes the rest;
    /// then they swap [default: 2].
    #[arg(long, value_name = "COUNT")]
    players: Option<u8>,
    /// Maximum number of concurrent pairs per match-up [default: 32].
    #[arg(long, value_name = "PAIRS")]
    parallelism: Option<u32>,
    /// Priority of the pairs, 0 to 100; larger numbers run first. Tests of one queue and priority share the slots [default: 50].
    #[arg(long)]
    priority: Option<u8>,
    /// End a game after this number of plies [default: 400, or three for each point of a larger Go board].
    #[arg(long, value_name = "PLIES")]
    plies_max: Option<u16>,
    /// Engine response timeout. An engine that is silent for longer loses the game [default: 10].
    #[arg(long, value_name = "SECONDS")]
    reply_timeout: Option<u64>,
    /// Time by which an engine may exceed its clock or move time [default: 10].
    #[arg(long, value_name = "MILLISECONDS")]
    time_margin: Option<u64>,
    /// Kind of chess: standard or chess960 [default: standard].
    #[arg(long, conflicts_with = "runner")]
    variant: Option<Variant>,
    /// Adjudicate draws by score in centipawns, such as `movenumber=34,movecount=8,score=20`.
    #[arg(long, value_name = "SETTINGS", conflicts_with = "runner")]
    draw: Option<DrawRule>,
    /// Adjudicate losses by score in centipawns, such as `movecount=3,score=600`. With `twosided=true`, the opponent
    /// must score the game as decided too.
    #[arg(long, value_name = "SETTINGS", conflicts_with = "runner")]
    resign: Option<ResignRule>,
    /// Scale time limits to each node's speed. They are meant for a machine on which the first baseline, or a
    /// tournament's second contestant, searches this many nodes per second.
    #[arg(long, value_name = "NPS", conflicts_with = "runner")]
    scale_nps: Option<u64>,
    /// Log each line to and from the engines, for `ringrift logs`.
    #[arg(long)]
    log_dialogue: bool,
    /// Let one process of a UCI engine play this many pairs, 1 to 20 [default: 1 under a time limit, 20 otherwise].
    #[arg(long, value_name = "PAIRS", conflicts_with = "runner")]
    keep_engines: Option<u32>,
    /// Write each move's node count into the PGN.
    #[arg(long, conflicts_with = "runner")]
    pgn_nodes: bool,
    /// Run each engine with the argument `bench` on each node, and play only where its node count agrees: with the other
    /// nodes, with the `Bench:` line of its --revision, and with a count given here.
    #[arg(long, value_name = "CONTESTANT=NODES", num_args = 0.., value_parser = node_count, conflicts_with = "runner")]
    bench: Option<Vec<(String, u64)>>,
    /// Seed that shuffles the openings. Give the seed of an earlier run to play its openings again
    /// [default: each run has its own].
    #[arg(long)]
    seed: Option<u64>,
}

fn node_count(text: &str) -> Result<(String, u64), &'static str> {
    let read =
        text.split_once('=').and_then(|(name, count)| Some((name.to_owned(), count.parse().ok()?)));
    read.ok_or("expected a contestant and its node count, such as new=4712710")
}

impl PlayFlags {
    /// Lets the flags override the settings of a run.
    pub(crate) fn put_into(self, play: &mut Play) -> Result<(), Failure> {
        play.runner = self.runner.over(play.runner.take()).map_err(Failure::usage)?;
        play.time_margin_ms = self.time_margin.unwrap_or(play.time_margin_ms);
        play.rules.variant = self.variant.unwrap_or(play.rules.variant);
        play.rules.draw = self.draw.or(play.rules.draw);
        play.rules.resign = self.resign.or(play.rules.resign);
        play.rules.scale_nps = self.scale_nps.or(play.rules.scale_nps);
        play.rules.log_dialogue |= self.log_dialogue;
        play.rules.keep_engines = self.keep_engines.or(play.rules.keep_engines);
        play.rules.pgn_nodes |= self.pgn_nodes;
        if let Some(counts) = self.bench {
            play.bench.get_or_insert_default().extend(counts);
        }
        play.players = self.players.or(play.players);
        play.window = self.parallelism.unwrap_or(play.window);
        play.priority = self.priority.unwrap_or(play.priority);
        play.plies_max = self.plies_max.or(play.plies_max);
        play.reply_timeout_seconds = self.reply_timeout.unwrap_or(play.reply_timeout_seconds);
        play.seed = self.seed.or(play.seed);
        Ok(())
    }
}
