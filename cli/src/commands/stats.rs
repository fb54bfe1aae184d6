//! `ringrift stats`: statistics without a cluster.

mod sheet;
mod systems;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::value_parser;
use ringrift_ratings::bayeselo::{self, BayesElo};
use ringrift_ratings::schedule;
use ringrift_stats::estimate::{elo_of_nelo, nelo_error};
use ringrift_stats::likelihood::{closed_form_llr, normal_llr};
use ringrift_stats::{Bounds, Counts, Estimate, SprtModel, Status, Test, nelo};
use serde_json::{Value, json};
use sheet::Sheet;

use crate::output::{self, Failure};

/// Compute statistics, without a cluster.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Stats {
    /// Print the Elo and SPRT statistics of a match, also as other programs compute them.
    Test {
        /// Pentanomial counts of pairs (LL LD LEVEL WD WW), or three counts of single games (lost,
        /// drawn, won).
        #[arg(value_name = "COUNT", required = true, num_args = 1..=5, value_delimiter = ',')]
        counts: Vec<u32>,
        /// Read the hypotheses as logistic Elo, not as normalized Elo.
        #[arg(long)]
        logistic: bool,
        #[command(flatten)]
        test: TestFlags,
    },
    /// Print the expected number of pairs of an SPRT and its pass probability.
    Plan {
        /// Draw ratio. Only used to convert normalized Elo to logistic Elo.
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
#[derive(Debug, clap::Args)]
pub(crate) struct TestFlags {
    /// Lower hypothesis in normalized Elo.
    #[arg(long, default_value_t = 0.0, allow_negative_numbers = true, value_parser = super::elo::elo)]
    pub(crate) elo0: f64,
    /// Upper hypothesis in normalized Elo.
    #[arg(long, default_value_t = 30.0, allow_negative_numbers = true, value_parser = super::elo::elo)]
    pub(crate) elo1: f64,
    /// Probability of passing at the lower hypothesis.
    #[arg(long, default_value_t = 0.05, value_parser = part)]
    pub(crate) alpha: f64,
    /// Probability of failing at the upper hypothesis.
    #[arg(long, default_value_t = 0.05, value_parser = part)]
    pub(crate) beta: f64,
}

/// The rating system of another program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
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
#[derive(Debug, clap::Subcommand)]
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
    /// Plan successive halving: the better half of the candidates advances after each round.
    Halving {
        /// The number of candidates.
        #[arg(value_parser = value_parser!(u32).range(2..))]
        candidates: u32,
        /// The pairs of all rounds together.
        #[arg(long)]
        pairs: u32,
    },
}

fn part(text: &str) -> Result<f64, String> {
    text.parse()
        .ok()
        .filter(|part| (0.0..1.0).contains(part))
        .ok_or_else(|| format!("{text:?} must be at least 0 and below 1"))
}

pub(crate) fn run(command: Stats, json: bool) -> Result<ExitCode, Failure> {
    let sheet = match command {
        Stats::Test { counts, logistic, test } => {
            let model = if logistic { SprtModel::Logistic } else { SprtModel::Normalized };
            of_record(&counts, model, &test)?
        }
        Stats::Plan { draws, test } => plan(&test, draws)?,
        Stats::Rate { system, files } => systems::rate(system, &files)?,
        Stats::Schedule(kind) => of_schedule(&kind)?,
    };
    if json {
        output::json(&sheet.as_json())?
    } else {
        output::print_table(&sheet.as_table())
    }
    Ok(ExitCode::SUCCESS)
}

fn test_of(
    model: SprtModel,
    &TestFlags { elo0, elo1, alpha, beta }: &TestFlags,
) -> Result<Test, Failure> {
    Test::between(model, [elo0, elo1], Bounds::wald(alpha, beta))
        .map_err(|error| Failure::usage(error.to_string()))
}

fn of_record(counts: &[u32], model: SprtModel, flags: &TestFlags) -> Result<Sheet, Failure> {
    let test = test_of(model, flags)?;
    let hypotheses = [flags.elo0, flags.elo1];
    let mut sheet = Sheet::new(&[("figure", 0), ("value", 3), ("lower", 3), ("upper", 3)]);
    let is_empty = counts.iter().all(|count| *count == 0);
    match (<[u32; 5]>::try_from(counts), <[u32; 3]>::try_from(counts)) {
        (Ok(pairs), _) if !is_empty => {
            add_figures(&mut sheet, &pairs.into(), &test, model, hypotheses)
        }
        (_, Ok(games)) if !is_empty => {
            let games = Counts::from(games);
            add_figures(&mut sheet, &games, &test, model, hypotheses);
            let seen = BayesElo::of(&games);
            for (name, value) in [
                ("bayeselo", seen.map(|it| it.elo)),
                ("draw_elo", seen.map(|it| it.draw_elo)),
                ("los_of_cutechess", bayeselo::los_of_cutechess(&games)),
                ("llr_of_cutechess", bayeselo::llr_of_cutechess(hypotheses, &games)),
                ("llr_of_c_chess_cli", Some(normal_llr(hypotheses, &games))),
                ("bayesian_llr_of_fastchess", bayeselo::llr_of_fastchess(hypotheses, &games)),
                ("bayesian_llr_of_openbench", bayeselo::llr_of_openbench(hypotheses, &games)),
            ] {
                sheet.add(json!([name, value]));
            }
        }
        _ => {
            let text = "give five counts of pairs (LL LD LEVEL WD WW) or three of games (lost, drawn, won), not all 0";
            return Err(Failure::usage(text.to_owned()));
        }
    }
    Ok(sheet)
}

fn add_figures<const K: usize>(
    sheet: &mut Sheet,
    counts: &Counts<K>,
    test: &Test,
    model: SprtModel,
    hypotheses: [f64; 2],
) {
    sheet.add(json!(["score", counts.score()]));
    let is_decided = test.status(counts) != Status::Continue;
    for (name, estimate) in [
        ("elo_of_fixed_length", Estimate::fixed(counts)),
        ("elo_after_this_test", if is_decided { test.estimate(counts) } else { None }),
        ("elo_while_it_grows", Estimate::live(counts)),
    ] {
        sheet.add(estimate.map_or_else(
            || json!([name, null]),
            |estimate| json!([name, estimate.elo, estimate.lower, estimate.upper]),
        ));
    }
    let end = |side: f64| Some(nelo(counts)? + side * nelo_error(counts)?);
    sheet.add(json!(["nelo_of_fixed_length", nelo(counts), end(-1.0), end(1.0)]));
    sheet.add(json!([
        "los_of_fixed_length",
        Estimate::fixed(counts).and_then(|estimate| estimate.los)
    ]));
    sheet.add(json!(["llr", test.llr(counts), test.bounds().lower, test.bounds().upper]));
    sheet.add(json!(["llr_by_closed_form", closed_form_llr(model, hypotheses, counts)]));
    let decision = match test.status(counts) {
        Status::AcceptH1 => "better",
        Status::AcceptH0 => "not better",
        Status::Continue => "undecided",
    };
    sheet.add(json!(["decision", decision]));
}

fn plan(flags: &TestFlags, draws: f64) -> Result<Sheet, Failure> {
    let test = test_of(SprtModel::Normalized, flags)?;
    let mut sheet =
        Sheet::new(&[("true nelo", 1), ("true elo", 1), ("chance to pass", 3), ("mean pairs", 0)]);
    for part in [-1.0, 0.0, 0.5, 1.0, 2.0] {
        let truth = flags.elo0 + part * (flags.elo1 - flags.elo0);
        let expected = test.expectation(0.0, truth);
        sheet.add(json!([
            truth,
            elo_of_nelo(truth, draws),
            expected.map(|it| it.pass),
            expected.map(|it| it.pairs)
        ]));
    }
    Ok(sheet)
}

fn of_schedule(kind: &Schedule) -> Result<Sheet, Failure> {
    let (columns, rows): (&[_], Vec<Value>) = match *kind {
        Schedule::RoundRobin { players } => {
            let rounds = (1..).zip(schedule::circle_rounds(players.into()));
            let rows = rounds.flat_map(|(round, all)| {
                all.into_iter().map(move |[one, other]| json!([round, one + 1, other + 1]))
            });
            (&[("round", 0), ("player", 0), ("opponent", 0)], rows.collect())
        }
        Schedule::Gauntlet { players, seeds } => {
            let too_many =
                || Failure::usage(format!("--seeds {seeds} is more than the {players} players"));
            let row = |meet| {
                schedule::gauntlet(players, seeds, meet)
                    .map(|count| json!([meet, count]))
                    .ok_or_else(too_many)
            };
            (&[("seeds meet", 0), ("match ups", 0)], vec![row(false)?, row(true)?])
        }
        Schedule::Halving { candidates, pairs } => {
            let rounds = schedule::halving(candidates, pairs);
            if rounds.iter().any(|[_, each]| *each == 0) {
                let least = u64::from(candidates) * rounds.len() as u64;
                return Err(Failure::usage(format!(
                    "{candidates} candidates need --pairs {least} or more"
                )));
            }
            let rows = (1..).zip(rounds).map(|(round, [left, each])| json!([round, left, each]));
            (&[("round", 0), ("candidates", 0), ("pairs each", 0)], rows.collect())
        }
    };
    let mut sheet = Sheet::new(columns);
    rows.into_iter().for_each(|row| sheet.add(row));
    Ok(sheet)
}
