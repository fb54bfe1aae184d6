//! Runs between the wire and the core.

use std::collections::BTreeMap;

use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::queue::pool;
use ringrift_core::queue::why::Reason;
use ringrift_core::queue::workspace::Workspace;
use ringrift_core::run::copies::PairCopies;
use ringrift_core::run::report::{self, MatchupReport, RunReport, Standing};
use ringrift_core::run::{self as core, Fallen, Faults, Parameters, Run, Score};
use ringrift_match::chess::Game;
use ringrift_snapshot::Patterns;
use ringrift_spec::check::SpecError;
use ringrift_spec::gauntlet::http::gauntlet_spec;
use ringrift_spec::job::http::{job_spec, job_with};
use ringrift_spec::parsers::{ChessPosition, Parsers};
use ringrift_spec::tournament::http::tournament_spec;
use ringrift_wire::rules::Variant;
use ringrift_wire::run as wire;

use super::words;
use super::{builds, resources, unix_seconds};
use crate::requests::failure::Failure;

pub(super) const PARSERS: Parsers = Parsers {
    patterns: |patterns| Patterns::new(patterns).map(drop).map_err(|error| error.to_string()),
    position: |text, is_chess960| {
        let variant = if is_chess960 { Variant::Chess960 } else { Variant::Standard };
        let game = Game::from_fen(text, variant).map_err(|error| error.to_string())?;
        Ok(ChessPosition { fen: game.fen(), epd: game.position() })
    },
};

/// A spec that can be run. `path` is where it stands in the body. The id of the run gives its seed, if the
/// spec names none.
pub fn spec(path: &str, id: &RunId, spec: wire::RunSpec) -> Result<core::RunSpec, Failure> {
    let (kind, spec) = match spec {
        wire::RunSpec::Job(job) => ("job", job_spec(PARSERS, job).map(core::RunSpec::Job)),
        wire::RunSpec::Gauntlet(gauntlet) => {
            ("gauntlet", gauntlet_spec(PARSERS, gauntlet, id).map(core::RunSpec::Gauntlet))
        }
        wire::RunSpec::Tournament(tournament) => {
            ("tournament", tournament_spec(PARSERS, tournament, id).map(core::RunSpec::Tournament))
        }
        wire::RunSpec::Training(_) | wire::RunSpec::Optimization(_) => {
            return Err(Failure::invalid(path, "must be a Job, a gauntlet or a tournament here"));
        }
    };
    validated(path, kind, spec)
}

/// The same for a Job whose table is stored in blobs.
pub fn spec_with_table(
    path: &str,
    job: wire::JobSpec,
    table: Parameters,
) -> Result<core::RunSpec, Failure> {
    validated(path, "job", job_with(PARSERS, job, table).map(core::RunSpec::Job))
}

fn validated(
    path: &str,
    kind: &str,
    spec: Result<core::RunSpec, SpecError>,
) -> Result<core::RunSpec, Failure> {
    let path = if path.is_empty() { String::new() } else { format!("{path}.{kind}.") };
    let validated = spec.and_then(|mut spec| {
        spec.validate()?;
        spec.narrow_window();
        spec.reserve_threads();
        Ok(spec)
    });
    validated.map_err(|failure| failure.rename(|field| format!("{path}{field}")).into())
}

/// The need of an item that only the runners of a pool may run.
pub(super) fn need_of_pool(name: &str) -> Result<String, Failure> {
    let problem = || format!("is {name:?}, not a namespace and a name such as lab:gpu");
    pool::is_name(name)
        .then(|| pool::capability(name))
        .ok_or_else(|| Failure::invalid("pool", problem()))
}

/// Lets only the runners of a pool run the items of a spec.
pub fn put_into_pool(spec: &mut core::RunSpec, name: &str) -> Result<(), Failure> {
    let capabilities = match spec {
        core::RunSpec::Job(spec) => &mut spec.needs.capabilities,
        core::RunSpec::Gauntlet(spec) => &mut spec.play.capabilities,
        core::RunSpec::Tournament(spec) => &mut spec.play.capabilities,
    };
    capabilities.insert(need_of_pool(name)?);
    Ok(())
}

/// A run as callers see it, with the reasons for which the first of its waiting items waits.
pub fn status(machine: &Machine, run: &Run, waits: &[Reason]) -> wire::RunStatus {
    let items = machine.run_items(&run.id);
    let RunReport {
        kind,
        phase,
        done,
        total,
        running,
        failed,
        message,
        verdict,
        reason,
        matchups,
        standings,
    } = report::explained(run, items, waits.first());
    let openings = run.spec.play().map(|play| used_openings(&run.spec, play, &matchups));
    let Workspace { cwd, upload, setup, output } = run.spec.program().workspace.clone();
    let status = wire::RunStatus {
        run_id: run.id.to_string(),
        queue: run.queue.to_string(),
        pool: run.spec.pool().map(str::to_owned),
        submitted_by: machine.author_of_run(&run.id).map(ToString::to_string),
        resources: resources(&run.spec.program().demand),
        kind: words::run_kind(kind),
        command: Some(builds::command(&run.spec)),
        builds: builds::of(machine, run),
        cwd,
        left_out: Vec::new(),
        images: super::provenance::images(machine, &run.id),
        without_image: super::provenance::without_image(machine, &run.id),
        declined: machine.declines_in_words(&run.id),
        warnings: [super::provenance::warnings(machine, &run.id), super::caveats::of(run)].concat(),
        upload: upload.map(String::from),
        setup,
        output,
        phase: words::phase(phase),
        suspended: machine.is_suspended(&run.id),
        budget: None,
        parallelism: run.spec.parallelism(),
        priority: run.spec.priority(),
        version: run.version,
        log_index: machine.applied().index,
        submitted_at: unix_seconds(run.submitted),
        ended_at: run.ended.map(unix_seconds),
        done,
        total,
        running,
        failed,
        message,
        waits: super::reasons(waits),
        queue_full: items.wait_for_room(),
        verdict: verdict.map(words::verdict),
        reason: reason.map(Into::into),
        matchups: (0..)
            .zip(matchups)
            .map(|(at, report)| {
                let faults = run.ledger.faults(at, report.pairs_used).map(faults_of);
                matchup(report, faults)
            })
            .collect(),
        standings: standings.into_iter().map(standing).collect(),
        openings,
        failures: run.failures.iter().map(failure).collect(),
        compared: machine.copies_of(&run.id).and_then(compared),
        results: BTreeMap::new(),
    };
    super::usage::with_budget(machine, &run.id, status)
}

fn used_openings(
    spec: &core::RunSpec,
    play: &core::Play,
    matchups: &[MatchupReport],
) -> wire::OpeningsStatus {
    // Match-ups share their openings, so the longest one has met all that were used.
    let pairs = matchups.iter().map(|matchup| matchup.pairs_used).max().unwrap_or(0);
    wire::OpeningsStatus {
        used: if spec.is_self_play() { 2 * pairs } else { pairs },
        available: play.openings.available(),
        seed: play.seed,
    }
}

fn compared(&PairCopies { same, other, .. }: &PairCopies) -> Option<wire::ComparedPairs> {
    (same + other > 0).then_some(wire::ComparedPairs { same, other })
}

const fn faults_of(faults: Faults) -> wire::Faults {
    let Faults { crashes, hangs, illegal_moves, time_losses } = faults;
    wire::Faults { crashes, hangs, illegal_moves, time_losses }
}

fn matchup(report: MatchupReport, faults: [wire::Faults; 2]) -> wire::MatchupStatus {
    let MatchupReport {
        contestants,
        pairs_done,
        pairs_used,
        pairs_max,
        pairs_expected,
        pentanomial,
        wins,
        draws,
        losses,
        score,
        elo,
        elo_lower,
        elo_upper,
        los,
        llr,
        llr_bounds,
        decision,
    } = report;
    wire::MatchupStatus {
        contestants,
        pairs_done,
        pairs_used,
        pairs_max,
        pairs_expected,
        pentanomial,
        wins,
        draws,
        losses,
        score,
        elo,
        elo_lower,
        elo_upper,
        los,
        llr,
        llr_bounds,
        decision: decision.map(words::decision),
        faults,
    }
}

pub(super) fn standing(standing: Standing) -> wire::Standing {
    let Standing { name, place, points, games, wins, draws, losses, elo, elo_lower, elo_upper } =
        standing;
    wire::Standing {
        name,
        place: Some(place),
        points,
        games,
        wins,
        draws,
        losses,
        elo,
        elo_lower,
        elo_upper,
    }
}

fn failure(fallen: &Fallen) -> wire::FailureStatus {
    let Fallen { origin, error } = fallen;
    wire::FailureStatus { matchup: origin.matchup, index: origin.index, error: error.clone() }
}

/// One page of a run's ledger, match-up by match-up in index order.
pub fn ledger(run: &Run, offset: u64, limit: usize) -> wire::LedgerPage {
    let mut skip = usize::try_from(offset).unwrap_or(usize::MAX);
    let mut rest = run.ledger.pairs.iter().enumerate().flat_map(|(at, pairs)| {
        let skipped = skip.min(pairs.len());
        skip -= skipped;
        pairs.skipping(skipped).map(move |(index, pair)| (at, index, pair))
    });
    let pairs: Vec<_> =
        rest.by_ref().take(limit).map(|(at, index, pair)| ledger_pair(at, index, pair)).collect();
    let has_more = rest.next().is_some();
    let next_offset = if has_more { Some(offset.saturating_add(pairs.len() as u64)) } else { None };
    wire::LedgerPage { run_id: run.id.to_string(), pairs, next_offset }
}

pub fn ledger_pair(matchup: usize, index: u32, pair: &core::Pair) -> wire::LedgerPair {
    wire::LedgerPair {
        matchup: u16::try_from(matchup).unwrap_or(u16::MAX),
        index,
        work_id: pair.work_id.to_string(),
        node: pair.node.to_string(),
        scores: pair.scores().map(points),
        moves_hashes: pair.games.each_ref().map(|game| hash(game.moves_hash)),
    }
}

const fn points(score: Score) -> f64 {
    match score {
        Score::Win => 1.0,
        Score::Draw => 0.5,
        Score::Loss => 0.0,
    }
}

fn hash(moves_hash: u64) -> String {
    format!("{moves_hash:016x}")
}
