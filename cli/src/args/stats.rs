//! The flags of `ringrift elo` and `ringrift stats`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum, value_parser};
use ringrift_core::id::RunId;
use ringrift_wire::elo::ELO_MAX;

/// Rate all players of runs and files together.
#[derive(Debug, Args)]
pub(crate) struct Elo {
    /// Tournaments and gauntlets. A name must mean the same player in all of them.
    #[arg(value_name = "RUN")]
    pub(crate) runs: Vec<String>,
    /// A file with games: PGN, CSV or JSON lines. `-` reads standard input. Repeat the flag for more.
    #[arg(short, long = "file", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// A pool of the cluster's ratings. Without any run, file or pool, the pools are listed.
    #[arg(long, conflicts_with = "runs")]
    pub(crate) pool: Option<RunId>,
    /// Add the games of the files to this pool of the cluster instead. Import each game only once.
    #[arg(long, value_name = "POOL", requires = "files", conflicts_with_all = ["runs", "pool", "anchors", "export"])]
    pub(crate) import: Option<RunId>,
    /// Forget this pool of the cluster instead.
    #[arg(long, value_name = "POOL", conflicts_with_all = ["runs", "files", "pool", "anchors", "export"])]
    pub(crate) forget: Option<RunId>,
    /// Fix the rating of a player, such as `old=1500`. Repeat the flag for more [default: the mean is 0].
    #[arg(long = "anchor", value_name = "NAME=ELO", value_parser = anchor)]
    pub(crate) anchors: Vec<(String, f64)>,
    /// Print the counted results instead, as CSV or with --json as JSON lines. --file reads both.
    #[arg(long, conflicts_with = "anchors")]
    pub(crate) export: bool,
}

/// Compute statistics, without a cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum Stats {
    /// Print the Elo and the sequential test of a record, also as other programs compute them.
    Test {
        /// Five counts of pairs (LL LD LEVEL WD WW), or three of single games (lost, drawn, won).
        #[arg(value_name = "COUNT", required = true, num_args = 1..=5, value_delimiter = ',')]
        counts: Vec<u32>,
        /// Read the hypotheses as plain Elo, not as normalized Elo.
        #[arg(long)]
        logistic: bool,
        #[command(flatten)]
        test: TestFlags,
    },
    /// Print how many pairs a test takes, and how often it passes.
    Plan {
        /// The part of the games that is drawn. It only converts normalized Elo to plain Elo.
        #[arg(long, default_value_t = 0.5, value_parser = part)]
        draws: f64,
        #[command(flatten)]
        test: TestFlags,
    },
    /// Rate the players of files by the system of another program.
    Rate {
        /// The system.
        system: System,
        /// Files with games: PGN, CSV or JSON lines. `-` reads standard input.
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Print the rounds of a tournament, or the size of a gauntlet or a selection.
    #[command(subcommand)]
    Schedule(Schedule),
}

/// The settings of a sequential test, with the defaults of a gauntlet.
#[derive(Debug, Args)]
pub(crate) struct TestFlags {
    /// Lower hypothesis in normalized Elo.
    #[arg(long, default_value_t = 0.0, allow_negative_numbers = true, value_parser = elo)]
    pub(crate) elo0: f64,
    /// Upper hypothesis in normalized Elo.
    #[arg(long, default_value_t = 30.0, allow_negative_numbers = true, value_parser = elo)]
    pub(crate) elo1: f64,
    /// Probability of passing at the lower hypothesis.
    #[arg(long, default_value_t = 0.05, value_parser = part)]
    pub(crate) alpha: f64,
    /// Probability of failing at the upper hypothesis.
    #[arg(long, default_value_t = 0.05, value_parser = part)]
    pub(crate) beta: f64,
}

/// The rating system of another program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum System {
    /// One fit of single games, on the scale of Ordo.
    Ordo,
    /// One fit with a model of draws and a prior, with the defaults of BayesElo.
    Bayeselo,
    /// One fit with Davidson's model of draws.
    Davidson,
    /// Whole-history rating: one rating for each player and day.
    Whr,
    /// Elo's update after each game, with K = 32. It takes games of more than two players.
    Elo,
    /// Glicko-2, with each day as a period.
    Glicko2,
    /// TrueSkill. It takes games of more than two players.
    Trueskill,
    /// OpenSkill. It takes games of more than two players.
    Openskill,
}

/// A kind of schedule.
#[derive(Debug, Subcommand)]
pub(crate) enum Schedule {
    /// Print rounds in which all players meet once.
    RoundRobin {
        /// The number of players.
        #[arg(value_parser = value_parser!(u16).range(2..=1_000))]
        players: u16,
    },
    /// Count the match-ups when some players meet all others.
    Gauntlet {
        /// The number of all players.
        players: u32,
        /// The number of those that meet all others.
        #[arg(long, default_value_t = 1)]
        seeds: u32,
    },
    /// Divide pairs among candidates, of which the better half stays after each round.
    Halving {
        /// The number of candidates.
        #[arg(value_parser = value_parser!(u32).range(2..))]
        candidates: u32,
        /// The pairs of all rounds together.
        #[arg(long)]
        pairs: u32,
    },
}

fn elo(text: &str) -> Result<f64, String> {
    let elo = text.parse().ok().filter(|elo: &f64| elo.abs() <= ELO_MAX);
    elo.ok_or_else(|| format!("{text:?} must be a number from -{ELO_MAX} to {ELO_MAX}"))
}

fn part(text: &str) -> Result<f64, String> {
    text.parse()
        .ok()
        .filter(|part| (0.0..1.0).contains(part))
        .ok_or_else(|| format!("{text:?} must be at least 0 and below 1"))
}

fn anchor(text: &str) -> Result<(String, f64), String> {
    let (name, rating) = text.rsplit_once('=').ok_or("write NAME=ELO, such as old=1500")?;
    Ok((name.to_owned(), elo(rating)?))
}
