//! `ringrift gauntlet`: from the submission to the verdict.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use ringrift_client::Client;
use ringrift_wire::games::ExtendRun;
use ringrift_wire::manifest::{Spelling, number};
use ringrift_wire::pair::Contestant;
use ringrift_wire::run::Hypotheses;
use ringrift_wire::run::Verdict;
use ringrift_wire::run::{
    GauntletSpec, Model, Play, RunSpec, RunStatus, Stop, Submit, default_queue,
};
use ringrift_wire::work::Resources;

use super::{games, submit, wait};
use crate::input::file::{RunFile, respelled};
use crate::input::games::{GamesRun, GamesWatch};
use crate::input::values::verdicts;
use crate::input::{contestant, openings};
use crate::output::{self, Failure, crosstable, watch};

/// Test a candidate against baselines.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Gauntlet {
    /// Submit a gauntlet and watch it until its verdict.
    ///
    /// Each match-up is a sequential probability ratio test (SPRT) on game pairs. The command `own`
    /// selects the built-in chess engine.
    ///
    /// Exit status: 0 if the gauntlet reached a verdict with the required number of valid pairs, 4
    /// if the run failed or was cancelled, 5 if the verdict differs from `--expect`.
    Run(Box<GauntletRun>),
    /// Give an inconclusive or active gauntlet more pairs, and watch it.
    ///
    /// It keeps its pairs and its error rates. The exit status is that of `gauntlet run`.
    Extend(GauntletExtend),
}

/// Give an inconclusive or active gauntlet more pairs, and watch it.
#[derive(Debug, clap::Args)]
pub(crate) struct GauntletExtend {
    /// Id of the run.
    pub(crate) run_id: String,
    /// New maximum number of pairs per match-up, including those already played.
    #[arg(long)]
    pairs_max: u32,
    #[command(flatten)]
    watch: GamesWatch,
    /// Exit with status 5 if the verdict differs.
    #[arg(long, value_parser = verdicts())]
    expect: Option<Verdict>,
}

/// Submit a gauntlet and watch it until its verdict.
#[derive(Debug, clap::Args)]
pub(crate) struct GauntletRun {
    /// YAML or JSON file: a Gauntlet as a custom resource, or the body of `POST /runs`. `-` reads standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["candidate", "baselines"])]
    pub(crate) file: Option<PathBuf>,
    /// The candidate, as `NAME=COMMAND@nodes=N` (or `@depth=N`, `@movetime=MS`, or a clock in
    /// seconds `@tc=10+0.1`). The command `own` is the built-in chess engine.
    #[arg(long, value_parser = contestant::parse, required_unless_present = "file")]
    pub(crate) candidate: Option<Contestant>,
    /// A baseline, in the same form. Can be repeated.
    #[arg(long = "baseline", value_parser = contestant::parse, required_unless_present = "file")]
    pub(crate) baselines: Vec<Contestant>,
    #[command(flatten)]
    pub(crate) run: GamesRun,
    /// Minimum number of valid pairs per match-up before a verdict [default: 20, or --pairs-max if
    /// that is smaller].
    #[arg(long)]
    pub(crate) pairs_min: Option<u32>,
    /// Maximum number of pairs per match-up, after which it is inconclusive [default: 2000].
    #[arg(long)]
    pub(crate) pairs_max: Option<u32>,
    /// Lower SPRT hypothesis (H0) in normalized Elo: a candidate that is at most this much better
    /// is rejected [default: 0].
    #[arg(long, allow_negative_numbers = true, value_parser = thousandths)]
    pub(crate) elo0: Option<i32>,
    /// Upper SPRT hypothesis (H1) in normalized Elo: a candidate that is at least this much better
    /// is promoted [default: 30].
    #[arg(long, allow_negative_numbers = true, value_parser = thousandths)]
    pub(crate) elo1: Option<i32>,
    /// Probability of promoting a candidate that is no better [default: 0.05]. With ten such
    /// candidates, the probability that one of them is promoted is 40 %; with 0.005 it is 5 %.
    #[arg(long, value_parser = millionths)]
    pub(crate) alpha: Option<u32>,
    /// Probability of rejecting a candidate that is better by --elo1 [default: 0.05].
    #[arg(long, value_parser = millionths)]
    pub(crate) beta: Option<u32>,
    /// Elo scale of the hypotheses [default: normalized].
    #[arg(long, value_parser = models())]
    pub(crate) model: Option<Model>,
    /// Other hypotheses for one baseline, as `NAME=ELO0..ELO1`. Can be repeated. With
    /// `champion=0..30` the candidate must beat `champion`; with `old=-30..0` it must only not be
    /// worse than `old`.
    #[arg(long = "against", value_name = "NAME=ELO0..ELO1", value_parser = hypotheses)]
    pub(crate) against: Vec<(String, Hypotheses)>,
    /// Exit with status 5 if the verdict differs.
    #[arg(long, value_parser = verdicts())]
    pub(crate) expect: Option<Verdict>,
}

/// Converts a probability such as `0.05` to millionths.
fn millionths(text: &str) -> Result<u32, String> {
    let digits = text.strip_prefix("0.").filter(|digits| digits.len() <= 6);
    let digits = digits.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
    let parsed = digits.and_then(|digits| format!("{digits:0<6}").parse().ok());
    parsed.ok_or_else(|| format!("{text:?} must be a probability such as 0.05"))
}

/// Converts an Elo difference such as `-1.75` to thousandths.
fn thousandths(text: &str) -> Result<i32, String> {
    let milli = number::scaled(text, 3).and_then(|milli| milli.try_into().ok());
    milli.ok_or_else(|| {
        format!("{text:?} must be a number with at most three decimals, such as 2.5")
    })
}

fn models() -> impl TypedValueParser<Value = Model> {
    PossibleValuesParser::new(["normalized", "logistic"])
        .map(|word| if word == "logistic" { Model::Logistic } else { Model::Normalized })
}

fn hypotheses(text: &str) -> Result<(String, Hypotheses), String> {
    let milli = |elo: &str| thousandths(elo).ok();
    let read = || {
        let (name, range) = text.rsplit_once('=')?;
        let (elo0, elo1) = range.split_once("..")?;
        let own = Hypotheses { elo0_milli: milli(elo0)?, elo1_milli: milli(elo1)? };
        Some((name.to_owned(), own))
    };
    read().ok_or_else(|| format!("{text:?} must be NAME=ELO0..ELO1, such as champion=0..30"))
}

pub(crate) async fn carry_out(
    client: &Client,
    command: Gauntlet,
    json: bool,
) -> Result<ExitCode, Failure> {
    match command {
        Gauntlet::Run(args) => run(client, *args, json).await,
        Gauntlet::Extend(args) => extend(client, args, json).await,
    }
}

pub(crate) async fn run(
    client: &Client,
    args: GauntletRun,
    json: bool,
) -> Result<ExitCode, Failure> {
    let file = args.file.as_deref().map(RunFile::read).transpose()?;
    let budget = args.run.budget.over(file.as_ref().and_then(|file| file.budget));
    let (id, queue, given, spelling) = match file {
        Some(RunFile { run_id, queue, budget: _, spec: RunSpec::Gauntlet(spec), spelling }) => {
            (run_id, queue, Some(spec), spelling)
        }
        Some(_) => {
            let text = "the file has no gauntlet; submit other runs with `ringrift submit -f`";
            return Err(Failure::usage(text.to_owned()));
        }
        None => (None, None, None, Spelling::default()),
    };
    let run_id = args.run.run_id.clone().or(id).unwrap_or_else(|| submit::fresh_id("gauntlet"));
    let detach = args.run.watch.detach;
    let again = args.run.again;
    let after = args.run.awaited.after.clone();
    let expect = args.expect.clone();
    let queue = args.run.queue.clone().or(queue).unwrap_or_else(default_queue);
    let recorder = games::GameRecorder::open(&args.run.watch)?;
    let files = args.run.files.clone();
    let path = args.file.clone();
    let mut spec = spec(args, given)?;
    let contestants = std::iter::once(&mut spec.candidate).chain(&mut spec.baselines).collect();
    files.apply(client, &mut spec.play, contestants, path.as_deref()).await?;
    if let Some(count) = openings::fewer_than(spec.stop.pairs_max, &spec.play) {
        output::note(&format!(
            "the book limits the test to {}",
            output::amount(count.into(), "pair")
        ));
    }
    let submit =
        Submit { after, budget, ..Submit::new(run_id.clone(), queue, RunSpec::Gauntlet(spec)) };
    let submitted =
        submit::register(client, &submit, again).await.map_err(|it| respelled(it, &spelling))?;
    if detach {
        if json {
            output::json(&submitted)?;
        } else {
            output::line(&format!("run {} {}", submitted.run_id, submitted.status));
            submit::warn_if_nodes_are_left_out(client, &run_id).await;
        }
        return Ok(ExitCode::SUCCESS);
    }
    recorder.during(client, &run_id, verdict(client, &run_id, expect, json)).await
}

async fn extend(client: &Client, args: GauntletExtend, json: bool) -> Result<ExitCode, Failure> {
    let GauntletExtend { run_id, pairs_max, watch, expect } = args;
    let recorder = games::GameRecorder::open(&watch)?;
    let path = format!("/runs/{run_id}/extend");
    let body = ExtendRun { pairs_max, owner: None };
    let status: RunStatus = client.post(&path, &body).await?;
    if !watch.detach {
        return recorder.during(client, &run_id, verdict(client, &run_id, expect, json)).await;
    }
    if json {
        output::json(&status)?;
    } else {
        output::line(&format!("run {run_id} extended: {}", status.message));
    }
    Ok(ExitCode::SUCCESS)
}

/// Watches a gauntlet to its end, and prints its figures.
async fn verdict(
    client: &Client,
    run_id: &str,
    expect: Option<Verdict>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let status = watch::to_the_end(client, run_id, json).await?;
    if json {
        output::json(&status)?;
    } else {
        crosstable::show(client, &status).await;
        games::tell_a_fault(client, &status).await;
    }
    match &status.verdict {
        Some(verdict) => {
            Ok(wait::other_verdict(verdict, expect).unwrap_or_else(|| wait::exit_code(&status)))
        }
        None => Ok(output::fail(
            &format!("run {run_id} {} without a verdict: {}", status.phase, status.message),
            wait::EXIT_RUN_FAILED,
        )),
    }
}

fn spec(args: GauntletRun, given: Option<GauntletSpec>) -> Result<GauntletSpec, Failure> {
    let mut spec = match (given, args.candidate) {
        (Some(spec), _) => spec,
        (None, Some(candidate)) => GauntletSpec {
            candidate,
            baselines: args.baselines,
            play: Play::default(),
            stop: Stop::default(),
            resources: Resources::default(),
        },
        (None, None) => {
            return Err(Failure::usage("give --file, or --candidate and --baseline".to_owned()));
        }
    };
    let mut contestants: Vec<_> =
        std::iter::once(&mut spec.candidate).chain(&mut spec.baselines).collect();
    contestant::set_options(&args.run.options, &mut contestants)?;
    spec.resources = args.run.resources.over(spec.resources);
    spec.stop.pairs_max = args.pairs_max.unwrap_or(spec.stop.pairs_max);
    spec.stop.pairs_min = args.pairs_min.or(spec.stop.pairs_min);
    spec.stop.elo0_milli = args.elo0.unwrap_or(spec.stop.elo0_milli);
    spec.stop.elo1_milli = args.elo1.unwrap_or(spec.stop.elo1_milli);
    spec.stop.model = args.model.unwrap_or(spec.stop.model);
    spec.stop.beta_ppm = args.beta.unwrap_or(spec.stop.beta_ppm);
    spec.stop.alpha_ppm = args.alpha.unwrap_or(spec.stop.alpha_ppm);
    args.run.play.put_into(&mut spec.play)?;
    spec.stop.baselines.extend(args.against);
    Ok(spec)
}
