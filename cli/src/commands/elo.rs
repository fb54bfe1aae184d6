//! `ringrift elo`: one fit of all games of some runs and files, or of a pool of the cluster.

mod cluster;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_stats::rating::{FirstMove, Fit, Meeting, Pool, PoolError, Results, Transitivity};
use ringrift_wire::elo::ELO_MAX;
use ringrift_wire::elo::EloFit;
use ringrift_wire::run::{MatchupStatus, Phase, RunKind};
use ringrift_wire::spreadsheet;
use serde_json::json;

use crate::input::last;
use crate::input::record::{self, Entry, Names, ResultRow, Tally};
use crate::output::{self, Failure};

/// One-sided meetings that are named.
const SWEEPS_SHOWN_MAX: usize = 5;

/// Rate all players of runs and files together.
#[derive(Debug, clap::Args)]
pub(crate) struct Elo {
    /// Tournaments and gauntlets. A name must mean the same player in all of them.
    #[arg(value_name = "RUN")]
    pub(crate) runs: Vec<String>,
    /// A file with games: PGN, CSV or JSON lines, also as gzip or zip. `-` reads standard input. Can be repeated.
    #[arg(short, long = "file", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// A rating pool of the cluster. Without any run, file or pool, the pools are listed.
    #[arg(long, conflicts_with = "runs")]
    pub(crate) pool: Option<RunId>,
    /// Add the games of the files to this pool of the cluster instead. Import each game only once.
    #[arg(long, value_name = "POOL", requires = "files", conflicts_with_all = ["runs", "pool", "anchors", "export"])]
    pub(crate) import: Option<RunId>,
    /// Delete this rating pool instead.
    #[arg(long, value_name = "POOL", conflicts_with_all = ["runs", "files", "pool", "anchors", "export"])]
    pub(crate) forget: Option<RunId>,
    /// Fix the rating of a player, such as `old=1500`. Can be repeated [default: the mean is 0].
    #[arg(long = "anchor", value_name = "NAME=ELO", value_parser = anchor)]
    pub(crate) anchors: Vec<(String, f64)>,
    /// Print the counted results instead, as CSV or with --json as JSON lines. --file reads both.
    #[arg(long, conflicts_with = "anchors")]
    pub(crate) export: bool,
}

pub(super) fn elo(text: &str) -> Result<f64, String> {
    let elo = text.parse().ok().filter(|elo: &f64| elo.abs() <= ELO_MAX);
    elo.ok_or_else(|| format!("{text:?} must be a number from -{ELO_MAX} to {ELO_MAX}"))
}

fn anchor(text: &str) -> Result<(String, f64), String> {
    let (name, rating) = text.rsplit_once('=').ok_or("write NAME=ELO, such as old=1500")?;
    Ok((name.to_owned(), elo(rating)?))
}

impl From<PoolError> for Failure {
    fn from(error: PoolError) -> Self {
        Self::failed(error.to_string())
    }
}

pub(crate) async fn run(client: &Client, args: Elo, json: bool) -> Result<ExitCode, Failure> {
    if args.runs.is_empty() && args.files.is_empty() && args.pool.is_none() {
        return cluster::list(client, args.forget, json).await;
    }
    let mut tally = Tally::default();
    let mut runs = BTreeSet::new();
    if let Some(pool) = &args.pool {
        cluster::download(client, pool, &mut tally).await?;
    }
    for mut run_id in args.runs {
        last::resolve(client, &mut run_id).await?;
        if runs.insert(run_id.clone()) {
            add_run(client, &run_id, &mut tally).await?;
        }
    }
    for path in record::distinct(&args.files) {
        record::read(path, &mut |entry| tally.add(entry))?;
        tally.end_pairs();
    }
    let (names, meetings) = tally.finish();
    if let Some(pool) = &args.import {
        return cluster::import(client, pool, &names, &meetings, json).await;
    }
    if args.export {
        return export(&names, &meetings, json);
    }
    let anchor = |(name, elo): &(String, f64)| match names.find(name) {
        Some(player) => Ok((player, *elo)),
        None => Err(Failure::usage(format!("the anchor {name} has no games here"))),
    };
    let anchors = args.anchors.iter().map(anchor).collect::<Result<Vec<_>, _>>()?;
    if anchors.iter().map(|(player, _)| player).collect::<BTreeSet<_>>().len() < anchors.len() {
        return Err(Failure::usage("--anchor names a player twice".to_owned()));
    }
    let pools = pools(meetings)?;
    let fits = pools
        .iter()
        .map(|pool| pool.fit(&anchors, FirstMove::Averaged))
        .collect::<Result<Vec<_>, _>>()?;
    if pools.iter().zip(&fits).any(|(pool, fit)| pool.single_games() > 0 && fit.advantage.is_none())
    {
        output::note("the single games do not show the first-move advantage, so it counts as 0");
    }
    if json {
        let fits =
            fits.iter().map(|fit| EloFit::new(fit, 0, usize::MAX, |at| names.all[at].clone()));
        output::json(&json!({ "pools": Vec::from_iter(fits) }))?;
        return Ok(ExitCode::SUCCESS);
    }
    for (number, fit) in fits.iter().enumerate() {
        if number > 0 {
            output::line("");
        }
        output::print_table(&table(fit, &names.all));
        remarks(fit, &names.all).iter().for_each(|remark| output::line(remark));
    }
    Ok(ExitCode::SUCCESS)
}

/// Divides results into pools, of which there is at least one.
pub(crate) fn pools(meetings: Vec<Meeting>) -> Result<Vec<Pool>, Failure> {
    let pools = Pool::split(meetings)?;
    match pools.len() {
        0 => {
            return Err(Failure::failed(
                "there is no game between two different players yet".to_owned(),
            ));
        }
        1 => {}
        count => output::note(&format!(
            "no games link these {count} pools of players, so each has ratings of its own"
        )),
    }
    Ok(pools)
}

async fn add_run(client: &Client, run_id: &str, tally: &mut Tally) -> Result<(), Failure> {
    let status = client.run(run_id).await.map_err(|error| {
        if Path::new(run_id).is_file() {
            Failure::usage(format!("{run_id} is a file; rate its games with --file {run_id}"))
        } else {
            error.into()
        }
    })?;
    if !status.kind.has_games() {
        return Err(Failure::failed(format!("{run_id} is a Job without games")));
    }
    if status.kind == RunKind::Gauntlet {
        output::note(&format!(
            "the gauntlet {run_id} stops at an SPRT bound, so its games give a biased estimate; `ringrift get {run_id}` corrects for that"
        ));
    } else if status.phase == Phase::Active {
        output::note(&format!(
            "{run_id} is still running; the confidence intervals are not valid for repeated checks"
        ));
    }
    let counted =
        |it: MatchupStatus| Entry::Counted(it.contestants, Results::Pairs(it.pentanomial.into()));
    status
        .matchups
        .into_iter()
        .try_for_each(|matchup| tally.add(counted(matchup)))
        .map_err(Failure::failed)
}

fn export(names: &Names, meetings: &[Meeting], json: bool) -> Result<ExitCode, Failure> {
    let cell = |player: usize| {
        let name = &names.all[player];
        if json { name.clone() } else { spreadsheet::guarded(name).into_owned() }
    };
    let mut rows = meetings
        .iter()
        .map(|meeting| ResultRow::counted(meeting.players.map(cell), meeting.results));
    if json {
        rows.try_for_each(|row| output::json_line(&row))?;
    } else {
        let mut text = Vec::new();
        let mut writer = csv::Writer::from_writer(&mut text);
        rows.try_for_each(|row| writer.serialize(row))
            .map_err(|error| Failure::failed(error.to_string()))?;
        drop(writer);
        output::data(&text);
    }
    Ok(ExitCode::SUCCESS)
}

fn table(fit: &Fit, names: &[String]) -> comfy_table::Table {
    let mut table =
        output::table(&["", "player", "elo (95 %)", "score", "games", "above the next"]);
    for (place, line) in (1..).zip(&fit.ratings) {
        let error =
            if line.error > 0.0 { format!("± {:.1}", line.error) } else { "(anchor)".to_owned() };
        table.add_row([
            format!("{place}"),
            names[line.player].clone(),
            format!("{:+.1} {error}", line.elo),
            format!("{:.1} %", 100.0 * line.points / line.games as f64),
            line.games.to_string(),
            match line.above_next {
                Some(0.999..) => "> 99.9 %".to_owned(),
                Some(chance) => format!("{:.1} %", 100.0 * chance),
                None => "-".to_owned(),
            },
        ]);
    }
    table
}

fn remarks(fit: &Fit, names: &[String]) -> Vec<String> {
    let mut remarks: Vec<String> =
        fit.advantage.iter().map(|elo| format!("the first move is worth {elo:+.1} Elo")).collect();
    if !fit.sweeps.is_empty() {
        let named = fit
            .sweeps
            .iter()
            .take(SWEEPS_SHOWN_MAX)
            .map(|[won, lost]| format!("{} over {}", names[*won], names[*lost]));
        let more = (fit.sweeps.len() > SWEEPS_SHOWN_MAX)
            .then(|| format!("{} more", fit.sweeps.len() - SWEEPS_SHOWN_MAX));
        remarks.push(format!(
            "these players won every game, so their leads may be far larger: {}. Add an opponent between them",
            named.chain(more).collect::<Vec<_>>().join(", ")
        ));
    }
    remarks.extend(fit.transitivity.map(|check| {
        let Transitivity { chi_squared, freedom, p, surprise } = check;
        let degrees = if freedom == 1 { "degree" } else { "degrees" };
        let figures = format!("chi-squared {chi_squared:.1}, {freedom} {degrees} of freedom, p {p:.3}");
        let [better, worse] = surprise.map(|player| &names[player]);
        if check.has_cycle() {
            format!("the ratings do NOT explain the results ({figures}): {better} does too well against {worse}")
        } else {
            format!("the results do not contradict the ratings ({figures})")
        }
    }));
    remarks
}
