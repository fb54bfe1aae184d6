//! The parts that all runs have, on their own pages and in lists.

use ringrift_wire::run::{MatchupStatus, Phase, RunFailure, RunKind, RunStatus, Verdict};
use ringrift_wire::usage::UsageOfRun;
use ringrift_wire::usage::words::figure;
use ringrift_wire::work::{Pending, PendingReason};

use super::action;
use crate::figures::{amount, count, moment, part, percent, shortened, span};
use crate::frame::{Made, Page, Section};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Fact, Link, Mark, Part};

/// Characters of a sentence in a list. The page of its run has the rest.
const SENTENCE_CHARS_MAX: usize = 200;

/// The top of a run's page.
pub(super) fn head(run: &RunStatus, answer: String, lead: String, made: Made) -> Page {
    head_with(run, answer, lead, made, None)
}

/// The same with one more button.
pub(super) fn head_with(
    run: &RunStatus,
    answer: String,
    lead: String,
    made: Made,
    more: Option<Link>,
) -> Page {
    let report = Link::new("Report", format!("/ui/runs/{}/report", run.run_id));
    let buttons = [report].into_iter().chain(action::of_run(run, made)).chain(more).collect();
    let warnings = run.warnings.iter().map(|it| Part::Text(format!("▲ {it}")));
    Page::new(Section::Runs, answer, lead)
        .at([Link::new("Runs", "/ui/runs")], &run.run_id)
        .with([Part::Buttons(buttons)].into_iter().chain(warnings))
}

/// When a run ended and how long it took, or when it was submitted.
pub(super) fn time(run: &RunStatus, made: Made) -> Fact {
    let took = span(run.ended_at.unwrap_or(made.at) - run.submitted_at);
    match run.ended_at {
        Some(at) => Fact::new("Ended", moment(at, made.at), format!("after {took}")),
        None => Fact::new("Submitted", moment(run.submitted_at, made.at), format!("{took} ago")),
    }
}

/// The hours, the cost and the budget of a run.
pub(super) fn usage_facts(UsageOfRun { amounts, budget, .. }: &UsageOfRun) -> Vec<Fact> {
    let hours = amounts
        .gpu_load()
        .map(|load| Fact::new("GPU hours", figure(amounts.gpu_hours), format!("load {load}")));
    let cpu = Fact::new("CPU hours used", figure(amounts.cpu_busy_hours), "");
    let cost = (amounts.cost > 0.0).then(|| Fact::new("Cost", figure(amounts.cost), ""));
    let budget = budget.map(|budget| {
        Fact::new(
            "Budget",
            if budget.exhausted { "used up" } else { "not used up" },
            budget.to_string(),
        )
    });
    [hours, Some(cpu), cost, budget].into_iter().flatten().collect()
}

/// The setup, and the nodes that are left out.
pub(super) fn directory(run: &RunStatus) -> Vec<Part> {
    let texts = [("Setup", run.setup.clone()), ("Unused nodes", run.left_out_sentence())];
    let section = |(title, text): (&'static str, Option<String>)| {
        Some([Part::heading(title, ""), Part::Code(text?)])
    };
    texts.into_iter().filter_map(section).flatten().collect()
}

/// The reason for which it waits, if that does not end by itself.
pub(super) fn stuck(run: &RunStatus) -> Option<&Pending> {
    use PendingReason::{Deadlock, NoCapableNode, NoFolder, NoNodeLargeEnough};
    run.standstill().filter(|wait| {
        matches!(wait.reason, NoNodeLargeEnough | NoCapableNode | NoFolder | Deadlock)
    })
}

/// How far a test has come from its lower bound, 0, to its upper bound, 1.
pub(super) fn evidence(matchup: &MatchupStatus) -> Option<f64> {
    let [lower, upper] = matchup.llr_bounds?;
    Some((matchup.llr? - lower) / (upper - lower))
}

fn state(run: &RunStatus) -> Cell {
    let failed =
        if run.failed > 0 { format!(", {} failed", count(run.failed)) } else { String::new() };
    let (mark, text) = match (&run.phase, run.standstill()) {
        (Phase::Failed, _) => (Some(Mark::bad("failed")), run.message.clone()),
        (Phase::Succeeded, _) if matches!(run.verdict, None | Some(Verdict::Promote)) => {
            (None, format!("✓ {}", run.message))
        }
        (Phase::Succeeded | Phase::Cancelled | Phase::Unknown(_), _) => (None, run.message.clone()),
        (Phase::Active, _) if run.is_exhausted() => {
            (Some(Mark::warn("budget")), run.message.clone())
        }
        (Phase::Active, Some(reason)) if stuck(run).is_some() => {
            (Some(Mark::warn("stuck")), reason.message.clone())
        }
        (Phase::Active, Some(reason)) => (None, format!("○ waits: {}", reason.message)),
        (Phase::Active, None) if run.kind == RunKind::Job => {
            (None, format!("● {} of {}{failed}", count(run.done), amount(run.total, "task")))
        }
        (Phase::Active, None) if run.reason == Some(RunFailure::NeedsAttention) => {
            (Some(Mark::warn("needs attention")), run.message.clone())
        }
        (Phase::Active, None) if run.suspended => (None, format!("○ {}", run.message)),
        (Phase::Active, None) => (None, format!("● {}", run.message)),
    };
    Cell::of(shortened(&text, SENTENCE_CHARS_MAX)).marked(mark)
}

/// A list of runs.
pub(super) fn table<'a>(runs: impl Iterator<Item = &'a RunStatus>, made: Made) -> Table {
    let row = |run: &RunStatus| {
        // One rejection ends a gauntlet, so its weakest test tells how it stands.
        let gauge = run
            .matchups
            .iter()
            .filter_map(evidence)
            .reduce(f64::min)
            .map(percent)
            .map(CellPlot::Gauge);
        let plot = gauge.unwrap_or_else(|| CellPlot::Bar(percent(part(run.done, run.total))));
        let by = run.submitted_by.iter().filter(|by| *by != "secret").map(|by| format!(", {by}"));
        let (word, at) = run.ended_at.map_or(("since", run.submitted_at), |at| ("ended", at));
        [
            Cell::link(Link::run(&run.run_id)).more(format!(
                "{}{}",
                run.kind,
                by.collect::<String>()
            )),
            Cell::plot((run.phase == Phase::Active).then_some(plot)),
            state(run),
            Cell::of(format!("{word} {}", moment(at, made.at))),
        ]
    };
    Table::new([("Run", ""), ("Progress", "plot m"), ("State", ""), ("Time", "n m")], runs.map(row))
}
