//! The state of a run in one sentence.

use alloc::format;
use alloc::string::{String, ToString};

use super::{MatchupReport, RunItems, RunKind, RunReport};
use crate::queue::why::Reason;
use crate::run::{DecisionKind, RunOutcome, Verdict};

/// The sentence for `report`, whose own message is still empty.
pub(super) fn of(
    report: &RunReport,
    outcome: Option<&RunOutcome>,
    items: RunItems,
    waits: Option<&Reason>,
) -> String {
    match outcome {
        None => active(report, items, waits),
        Some(RunOutcome::Verdict(verdict)) => {
            format!("{}{}", verdict_sentence(report, *verdict), repeats(report))
        }
        Some(RunOutcome::Standings) => {
            let pairs = amount(report.done, "pair");
            let leader = leader(report, "is first");
            format!("{pairs}; {leader}{}", repeats(report))
        }
        Some(RunOutcome::Succeeded) if report.total == 1 => "done".to_string(),
        Some(RunOutcome::Succeeded) => format!("all {} done", amount(report.total, "task")),
        Some(RunOutcome::Failed { reason: _, message }) => message.clone(),
        Some(RunOutcome::Cancelled) => format!("cancelled after {}", done(report)),
    }
}

fn active(report: &RunReport, items: RunItems, waits: Option<&Reason>) -> String {
    let stand = match (report.kind, report.matchups.as_slice()) {
        (RunKind::Job, _) => format!("{} running", items.running),
        (RunKind::Gauntlet, [matchup]) => elo(matchup),
        (RunKind::Gauntlet, matchups) => {
            let decided = matchups.iter().filter(|matchup| matchup.decision.is_some()).count();
            format!("{decided} of {} match-ups decided", matchups.len())
        }
        (RunKind::Tournament, _) => leader(report, "leads"),
    };
    let RunItems { outstanding, running, crowded: _ } = items;
    let waiting = if let Some(reason @ (Reason::Suspended { .. } | Reason::AfterRun { .. })) = waits
    {
        format!("; {reason}")
    } else if outstanding > 0 && running == 0 {
        let verb = if outstanding == 1 { "waits" } else { "wait" };
        let items = amount(outstanding, "item");
        match waits {
            None => format!("; {items} {verb} for a free slot"),
            Some(reason) => format!("; {items} {verb}; reason of the first: {reason}"),
        }
    } else if items.wait_for_room() {
        let is_cluster = matches!(waits, Some(Reason::Full { .. } | Reason::TooHeavy { .. }));
        format!("; {} is full", if is_cluster { "the cluster" } else { "its queue" })
    } else {
        String::new()
    };
    format!("{}; {stand}{waiting}", done(report))
}

/// Finished and total amount of work.
fn done(report: &RunReport) -> String {
    let RunReport { done, total, kind, failed, .. } = report;
    match kind {
        RunKind::Job if *failed > 0 => {
            format!("{done} of {}, {failed} failed", amount(*total, "task"))
        }
        RunKind::Job => format!("{done} of {}", amount(*total, "task")),
        RunKind::Gauntlet => format!("{done} of at most {}", amount(*total, "pair")),
        RunKind::Tournament => format!("{done} of {}", amount(*total, "pair")),
    }
}

/// The Elo difference of a single match-up, from its first contestant's side.
fn elo(matchup: &MatchupReport) -> String {
    match super::difference(matchup.elo, matchup.elo_lower, matchup.elo_upper) {
        None if matchup.decision.is_some() && matchup.pairs_used > 0 => {
            format!("every game {}", if matchup.wins > 0 { "won" } else { "lost" })
        }
        None => "no figures yet".to_string(),
        Some(words) if !words.contains(char::is_numeric) => words,
        Some(figures) => format!("{figures} Elo"),
    }
}

fn verdict_sentence(report: &RunReport, verdict: Verdict) -> String {
    let word = verdict.as_str();
    if let [matchup] = report.matchups.as_slice() {
        let [candidate, baseline] = &matchup.contestants;
        let judgement = match verdict {
            Verdict::Promote => "passed",
            Verdict::Reject => "failed",
            Verdict::Inconclusive => "neither passed nor failed",
        };
        let pairs = amount(matchup.pairs_used.into(), "pair");
        let elo = elo(matchup);
        return format!("{word}: {candidate} {judgement} against {baseline} in {pairs}, {elo}");
    }
    let decided = |kind| report.matchups.iter().filter(move |one| one.decision == Some(kind));
    let used = report.matchups.iter().map(|matchup| u64::from(matchup.pairs_used)).sum();
    let pairs = amount(used, "pair");
    // The first rejection has ended all match-ups.
    if let Some(failed) = decided(DecisionKind::AcceptH0).next() {
        let baseline = &failed.contestants[1];
        let round = amount(failed.pairs_used.into(), "pair");
        return format!("{word}: failed against {baseline} after {round}, {pairs} in all");
    }
    let passed = decided(DecisionKind::AcceptH1).count();
    let all = report.matchups.len();
    format!("{word}: passed against {passed} of {all} baselines in {pairs}")
}

/// Number of pairs that were played again. A large number makes a verdict doubtful, since a contestant may
/// have caused the failures in games that it was losing.
fn repeats(report: &RunReport) -> String {
    if report.failed == 0 {
        return String::new();
    }
    format!("; {} without a score played again", amount(report.failed, "pair"))
}

/// The leader of the table, followed by `verb`.
fn leader(report: &RunReport, verb: &str) -> String {
    if let [only] = report.matchups.as_slice()
        && only.contestants[0] == only.contestants[1]
    {
        return format!(
            "{} has played {} against itself",
            only.contestants[0],
            amount(2 * report.done, "game")
        );
    }
    let Some(first) = report.standings.first().filter(|first| first.games > 0) else {
        return "no figures yet".to_string();
    };
    let is_in_all = |name: &String| report.matchups.iter().all(|it| it.contestants[0] == *name);
    if report.matchups.len() > 1
        && let Some(one) = report.standings.iter().find(|it| is_in_all(&it.name))
    {
        return format!("{} has {:.1} points from {} games", one.name, one.points, one.games);
    }
    let equal = report.standings.iter().filter(|line| line.place == 1).count();
    let points = first.points;
    let games = first.games;
    if equal > 1 {
        return format!("{equal} players share the lead with {points:.1} points");
    }
    format!("{} {verb} with {points:.1} points from {games} games", first.name)
}

/// A number with its noun.
fn amount(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{plural}")
}
