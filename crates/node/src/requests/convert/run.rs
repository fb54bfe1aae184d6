//! Runs between the wire and the core.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::failure::FailureKind;
use ringrift_core::queue::item::Needs;
use ringrift_core::queue::pool;
use ringrift_core::queue::resources::Demand;
use ringrift_core::queue::why::Reason;
use ringrift_core::queue::workspace::Workspace;
use ringrift_core::run::book::StoredBook;
use ringrift_core::run::copies::PairCopies;
use ringrift_core::run::report::{self, MatchupReport, RunReport, Standing};
use ringrift_core::run::{self as core, Fallen, Faults, Openings, Parameters, Run, Score, opening};
use ringrift_core::time::Span;
use ringrift_match::chess::Game;
use ringrift_snapshot::Patterns;
use ringrift_wire::rules::Variant;
use ringrift_wire::run as wire;

use super::{builds, demand, resources, unix_seconds};
use crate::requests::failure::Failure;

/// Pairs before a verdict. With fewer, the error of the difference is not known well.
pub(super) const PAIRS_MIN_DEFAULT: u32 = 20;

/// A spec that can be run. `path` is where it stands in the body. The id of the run gives its seed, if the
/// spec names none.
pub fn spec(path: &str, id: &RunId, spec: wire::RunSpec) -> Result<core::RunSpec, Failure> {
    let (kind, spec) = match spec {
        wire::RunSpec::Job(job) => ("job", job_spec(job).map(core::RunSpec::Job)),
        wire::RunSpec::Gauntlet(gauntlet) => {
            ("gauntlet", gauntlet_spec(gauntlet, id).map(core::RunSpec::Gauntlet))
        }
        wire::RunSpec::Tournament(tournament) => {
            ("tournament", tournament_spec(tournament, id).map(core::RunSpec::Tournament))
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
    validated(path, "job", job_with(job, table).map(core::RunSpec::Job))
}

fn validated(
    path: &str,
    kind: &str,
    spec: Result<core::RunSpec, Failure>,
) -> Result<core::RunSpec, Failure> {
    let path = if path.is_empty() { String::new() } else { format!("{path}.{kind}.") };
    let validated = spec.and_then(|mut spec| {
        spec.validate().map_err(|error| Failure::invalid(error.field, error.problem))?;
        spec.narrow_window();
        spec.reserve_threads();
        Ok(spec)
    });
    validated.map_err(|failure| failure.rename(|field| format!("{path}{field}")))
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

pub(super) fn job_spec(job: wire::JobSpec) -> Result<core::JobSpec, Failure> {
    if !job.each_blobs.is_empty() {
        return Err(Failure::invalid("each_blobs", "is for POST /runs only"));
    }
    let each = parameters(&job.each);
    job_with(job, each)
}

fn job_with(job: wire::JobSpec, mut each: Parameters) -> Result<core::JobSpec, Failure> {
    let wire::JobSpec {
        argv,
        env,
        cwd,
        upload,
        setup,
        output,
        on_disconnect,
        grace_seconds,
        each: _,
        each_blobs: _,
        completions,
        parallelism,
        max_attempts,
        timeout_seconds,
        priority,
        labels,
        resources,
        max_failures,
        task_deadline_seconds,
        retry_on,
        persistent,
    } = job;
    let kind = |(at, text): (usize, &String)| {
        let refuse = |problem| Failure::invalid(format!("retry_on[{at}]"), problem);
        text.parse::<FailureKind>().map_err(refuse)
    };
    let retry_on = retry_on.iter().enumerate().map(kind).collect::<Result<_, _>>()?;
    each.bind(persistent, argv.iter().chain(env.values()))
        .map_err(|error| Failure::invalid(error.field, error.problem))?;
    let mut spec = core::JobSpec {
        completions: match (completions, u32::try_from(each.count())) {
            (1, Ok(tasks)) if tasks > 0 => tasks,
            (given, _) => given,
        },
        task: core::Task {
            argv,
            env,
            workspace: workspace("", cwd, upload, setup, output)?,
            each,
            persistent,
            retry_on,
            on_disconnect: on_disconnect.map(Into::into).unwrap_or_default(),
            grace: grace_seconds.map(Span::seconds),
        },
        parallelism,
        attempts_max: max_attempts,
        attempt_timeout: Span::seconds(timeout_seconds),
        priority,
        needs: Needs { capabilities: BTreeSet::new(), labels, demand: demand(resources)? },
        failures_max: max_failures,
        task_deadline: task_deadline_seconds.map(Span::seconds),
    };
    spec.needs.capabilities = spec.program().local_files();
    Ok(spec)
}

/// `prefix` is the path of the fields. `upload` must be a digest, since only clients can read a path.
fn workspace(
    prefix: &str,
    cwd: Option<String>,
    upload: Option<String>,
    setup: Option<String>,
    output: Vec<String>,
) -> Result<Workspace, Failure> {
    let upload = upload.map(BlobId::try_from).transpose().map_err(|problem| {
        let problem = format!("{problem}; use `ringrift data put --snapshot DIR`");
        Failure::invalid(format!("{prefix}upload"), problem)
    })?;
    let workspace = Workspace { cwd, upload, setup, output };
    // The patterns are bounded before they are compiled.
    workspace.check(prefix).map_err(|error| Failure::invalid(error.field, error.problem))?;
    Patterns::new(&workspace.output).map_err(|problem| {
        Failure::invalid(format!("{prefix}output"), format!("is not valid: {problem}"))
    })?;
    Ok(workspace)
}

/// One row for each entry. A name that an entry lacks has no value there.
fn parameters(each: &[BTreeMap<String, String>]) -> Parameters {
    let names: BTreeSet<&String> = each.iter().flat_map(BTreeMap::keys).collect();
    let row = |entry: &BTreeMap<String, String>| {
        names.iter().map(|name| entry.get(*name).cloned().unwrap_or_default()).collect()
    };
    Parameters {
        rows: each.iter().map(row).collect(),
        names: names.into_iter().cloned().collect(),
        braces: core::Braces::Plain,
        stored: None,
    }
}

fn gauntlet_spec(gauntlet: wire::GauntletSpec, id: &RunId) -> Result<core::GauntletSpec, Failure> {
    let wire::GauntletSpec { candidate, baselines, play, stop, resources } = gauntlet;
    Ok(core::GauntletSpec {
        candidate: candidate.into(),
        baselines: baselines.into_iter().map(Into::into).collect(),
        stop: stop_of(stop, &play),
        play: play_of(play, id, demand(resources)?)?,
    })
}

fn tournament_spec(
    tournament: wire::TournamentSpec,
    id: &RunId,
) -> Result<core::TournamentSpec, Failure> {
    let wire::TournamentSpec { contestants, play, pairs, resources } = tournament;
    Ok(core::TournamentSpec {
        contestants: contestants.into_iter().map(Into::into).collect(),
        play: play_of(play, id, demand(resources)?)?,
        pairs,
        has_duels: false,
    })
}

pub(super) fn play_of(play: wire::Play, id: &RunId, demand: Demand) -> Result<core::Play, Failure> {
    let wire::Play {
        seed,
        opening_plies,
        openings,
        book,
        unpinned,
        plies_max,
        reply_timeout_seconds,
        time_margin_ms,
        rules,
        window,
        priority,
        cwd,
        upload,
        setup,
        output,
        env,
        labels,
        runner,
        players,
    } = play;
    Ok(core::Play {
        seed: seed.unwrap_or_else(|| opening::seed_of(id)),
        unpinned,
        openings: match (book, &runner) {
            (Some(book), None) if openings.is_empty() => Openings::Stored(
                book.parse().map_err(|problem: String| Failure::invalid("play.book", problem))?,
            ),
            (Some(_), _) => {
                return Err(Failure::invalid(
                    "play.book",
                    "must be left out with play.openings or play.runner",
                ));
            }
            _ if !openings.is_empty() => positions(&openings, rules.variant)?,
            (None, Some(runner)) => Openings::Numbered(runner.openings),
            (None, None) => Openings::Quiet(opening_plies),
        },
        plies_max,
        reply_timeout: Span::seconds(reply_timeout_seconds),
        time_margin: Span(time_margin_ms),
        rules: rules.into(),
        window,
        priority,
        demand,
        workspace: workspace("play.", cwd, upload, setup, output)?,
        env,
        labels,
        capabilities: [].into(),
        runner: runner.map(|runner| runner.argv).unwrap_or_default(),
        players,
        counts_repeats_once: false,
    })
}

/// The positions of a book, each of them once.
fn positions(texts: &[String], variant: Variant) -> Result<Openings, Failure> {
    if texts.len() > limits::OPENINGS_MAX {
        let problem =
            format!("must be at most {}, not {}; use play.book", limits::OPENINGS_MAX, texts.len());
        return Err(Failure::invalid("play.openings", problem));
    }
    let (mut positions, mut seen) = (Vec::new(), BTreeSet::new());
    for (at, text) in texts.iter().enumerate() {
        let game = Game::from_fen(text, variant).map_err(|error| {
            Failure::invalid(format!("play.openings[{at}]"), format!("must be a position: {error}"))
        })?;
        if seen.insert(game.position()) {
            // The text names the rating pool, so default counters are left out.
            positions.push(
                Some(game.fen())
                    .filter(|it| !it.ends_with(" 0 1"))
                    .unwrap_or_else(|| game.position()),
            );
        }
    }
    Ok(Openings::Book(positions.into()))
}

/// A test ends when a stored book is used up.
pub(super) fn stop_of(stop: wire::Stop, play: &wire::Play) -> core::Stop {
    let wire::Stop {
        pairs_min,
        pairs_max,
        model,
        elo0_milli,
        elo1_milli,
        alpha_ppm,
        beta_ppm,
        baselines,
    } = stop;
    let sprt = core::Sprt { model: model.into(), elo0_milli, elo1_milli, alpha_ppm, beta_ppm };
    let against =
        |wire::Hypotheses { elo0_milli, elo1_milli }| core::Hypotheses { elo0_milli, elo1_milli };
    let baselines = baselines.into_iter().map(|(name, own)| (name, against(own))).collect();
    let book = play.book.as_ref().and_then(|it| it.parse::<StoredBook>().ok());
    let pairs_max = book.map_or(pairs_max, |book| book.count.min(pairs_max));
    let pairs_min = pairs_min.unwrap_or(PAIRS_MIN_DEFAULT.min(pairs_max));
    core::Stop { pairs_min, pairs_max, sprt, baselines }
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
    let openings = run.spec.play().map(|play| used_openings(play, &matchups));
    let Workspace { cwd, upload, setup, output } = run.spec.program().workspace.clone();
    wire::RunStatus {
        run_id: run.id.to_string(),
        queue: run.queue.to_string(),
        pool: run.spec.pool().map(str::to_owned),
        submitted_by: machine.author_of_run(&run.id).map(ToString::to_string),
        resources: resources(&run.spec.program().demand),
        kind: kind.into(),
        command: Some(builds::command(&run.spec)),
        builds: builds::of(machine, run),
        cwd,
        left_out: Vec::new(),
        declined: machine.declines_in_words(&run.id),
        upload: upload.map(String::from),
        setup,
        output,
        phase: phase.into(),
        suspended: machine.is_suspended(&run.id),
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
        verdict: verdict.map(Into::into),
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
    }
}

fn used_openings(play: &core::Play, matchups: &[MatchupReport]) -> wire::OpeningsStatus {
    wire::OpeningsStatus {
        // Match-ups share their openings, so the longest one has met all that were used.
        used: matchups.iter().map(|matchup| matchup.pairs_used).max().unwrap_or(0),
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
        decision: decision.map(Into::into),
        faults,
    }
}

pub(super) fn standing(standing: Standing) -> wire::Standing {
    let Standing { name, points, games, wins, draws, losses, elo, elo_lower, elo_upper } = standing;
    wire::Standing { name, points, games, wins, draws, losses, elo, elo_lower, elo_upper }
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
    let next_offset = rest.next().map(|_| offset.saturating_add(pairs.len() as u64));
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
