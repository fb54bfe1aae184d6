//! The final figures of a run as a table.

use ringrift_client::Client;
use ringrift_wire::builds::ContestantBuild;
use ringrift_wire::course::MatchupPath;
use ringrift_wire::run::{Decision, MatchupStatus, RunKind, RunStatus, Verdict};

use crate::output;

/// A difference that people care about, for the forecast of an undecided match-up.
const PRECISE_ELO: f64 = 10.0;
const LEGEND: &str = "\
LOS: probability that the first is the stronger one. LL LD LEVEL WD WW: pentanomial counts, pairs that it lost twice, ..., won twice.
LLR: log-likelihood ratio of the SPRT, which decides at a bound. --json has all figures.";

/// Prints the crosstable, and the verdict or the standings.
pub(crate) async fn show(client: &Client, status: &RunStatus) {
    // An engine has no Elo against itself.
    let has_figures = !status.matchups.iter().any(MatchupStatus::is_self_play);
    if has_figures {
        show_matchups(status);
        show_nodes(client, status).await;
    }
    for matchup in &status.matchups {
        if let Some(faults) = matchup.faults_in_words() {
            output::line(&format!("faults: {faults}"));
        }
    }
    for text in status.matchups.iter().filter_map(precision) {
        output::line(&text);
    }
    if let (Some(Verdict::Inconclusive), Some(matchup)) = (&status.verdict, status.matchups.first())
    {
        output::line(&how_to_go_on(status, matchup.pairs_max));
    }
    if has_figures && !status.matchups.is_empty() {
        output::line(LEGEND);
    }
    show_builds(status);
    if let Some(openings) = &status.openings {
        output::line(&format!("openings: {openings}"));
    }
    if let Some(compared) = &status.compared {
        output::line(&format!("played twice: {compared}"));
    }
    if !status.standings.is_empty() {
        show_standings(status);
    }
    if let Some(verdict) = &status.verdict {
        let reason = status.message.strip_prefix(verdict.as_str()).unwrap_or(&status.message);
        output::line("");
        output::line(&format!("verdict: {}{reason}", verdict.as_str().to_uppercase()));
    }
}

fn show_matchups(status: &RunStatus) {
    let mut table = output::table(&[
        "match-up",
        "pairs",
        "won",
        "drawn",
        "lost",
        "score",
        "elo (95 %)",
        "los",
        "ll ld level wd ww",
        "llr (bounds)",
        "decision",
    ]);
    for matchup in &status.matchups {
        table.add_row(row(matchup));
    }
    output::print_table(&table);
}

/// The advice for a test that has reached its last pair without a decision.
fn how_to_go_on(status: &RunStatus, pairs_max: u32) -> String {
    let available = status.openings.as_ref().map(|openings| openings.available);
    if available.is_some_and(|available| available <= pairs_max.into()) {
        return "stopped after the last opening; a longer test needs more openings".to_owned();
    }
    format!(
        "stopped at --pairs-max {pairs_max}; to continue: ringrift gauntlet extend {} --pairs-max N",
        status.run_id
    )
}

/// The programs, files and settings that the figures are about.
fn show_builds(status: &RunStatus) {
    let Some(builds) = &status.builds else { return };
    for ContestantBuild { name, command, limit, options, files, bench } in &builds.contestants {
        let comma = if options.is_empty() { "" } else { ", " };
        output::line(&format!("contestant {name}: {command} ({limit}{comma}{options})"));
        files.iter().for_each(|file| output::line(&format!("  {file}")));
        bench.iter().for_each(|bench| output::line(&format!("  bench: {bench}")));
    }
    if let Some(snapshot) = &status.upload {
        let setup = status.setup.as_ref().map(|it| format!(", set up by: {it}"));
        output::line(&format!("snapshot: {snapshot}{}", setup.unwrap_or_default()));
    }
    for (node, cause) in &builds.left_out {
        output::line(&format!("left out: node {node}: {cause}"));
    }
}

fn show_standings(status: &RunStatus) {
    output::line("");
    let mut table = output::table(&[
        "",
        "contestant",
        "points",
        "games",
        "won",
        "drawn",
        "lost",
        "elo against the others (95 %)",
    ]);
    for (row, line) in (1..).zip(&status.standings) {
        table.add_row([
            line.place.unwrap_or(row).to_string(),
            line.name.clone(),
            format!("{:.1}", line.points),
            line.games.to_string(),
            line.wins.to_string(),
            line.draws.to_string(),
            line.losses.to_string(),
            line.difference().unwrap_or_else(|| "-".to_owned()),
        ]);
    }
    output::print_table(&table);
}

/// Prints the results on each node, for the match-ups that more than one has played. A round robin has too many match-ups.
async fn show_nodes(client: &Client, status: &RunStatus) {
    if status.kind != RunKind::Gauntlet && status.matchups.len() > 1 {
        return;
    }
    let mut table = output::table(&[
        "node",
        "against",
        "played",
        "elo (95 %)",
        "ll ld level wd ww",
        "with a fault",
        "outlier",
    ]);
    let mut has_outlier = false;
    for (at, matchup) in status.matchups.iter().enumerate() {
        let path = format!("/runs/{}/path?matchup={at}", status.run_id);
        // The verdict must be shown even if the agents have just gone.
        let Ok(MatchupPath { nodes, .. }) = client.get(&path).await else { break };
        if nodes.len() <= 1 {
            continue;
        }
        for of_node in &nodes {
            has_outlier |= of_node.outlier().is_some();
            table.add_row([
                of_node.node.clone(),
                matchup.contestants[1].clone(),
                of_node.pairs.to_string(),
                of_node.difference().unwrap_or_else(|| "-".to_owned()),
                of_node.pentanomial.map(|count| count.to_string()).join(" "),
                of_node.faulty_pairs.to_string(),
                of_node.outlier().unwrap_or("-").to_uppercase(),
            ]);
        }
    }
    if !table.is_empty() {
        output::line("");
        output::print_table(&table);
        output::line("");
    }
    if has_outlier {
        output::line(
            "An outlier differs from the other nodes by more than chance. Its pairs still count: check its load and its engines.",
        );
    }
}

/// The Elo difference with its interval, such as `+13.3 (-0.9 to +26.7)`.
pub(crate) fn elo(matchup: &MatchupStatus) -> String {
    matchup.difference().unwrap_or_else(|| "-".to_owned())
}

/// The test's word on the first contestant.
const fn decision(matchup: &MatchupStatus) -> &'static str {
    match &matchup.decision {
        Some(Decision::AcceptH1) => "better",
        Some(Decision::AcceptH0) => "not better",
        Some(Decision::Inconclusive | Decision::Unknown(_)) | None => "-",
    }
}

/// How exactly a match-up without a decision is known: `new v old: known to ± 73 Elo after 30 pairs; ± 10 would take
/// about 1600`. `None` when the test decided, or when the interval has no ends.
fn precision(matchup: &MatchupStatus) -> Option<String> {
    let lower = matchup.elo_lower?;
    let upper = matchup.elo_upper?;
    if matches!(matchup.decision, Some(Decision::AcceptH0 | Decision::AcceptH1))
        || matchup.pairs_used == 0
        || matchup.is_self_play()
    {
        return None;
    }
    let half = (upper - lower) / 2.0;
    // The interval narrows with the square root of the number of pairs.
    let pairs = f64::from(matchup.pairs_used) * (half / PRECISE_ELO).powi(2);
    let more = (half > PRECISE_ELO).then(|| {
        format!("; ± {PRECISE_ELO:.0} would take about {:.0}", (pairs / 100.0).ceil() * 100.0)
    });
    let [first, second] = &matchup.contestants;
    Some(format!(
        "{first} v {second}: known to ± {half:.0} Elo after {} pairs{}",
        matchup.pairs_used,
        more.unwrap_or_default()
    ))
}

/// The state of the test with its bounds, such as `1.87 (-2.94, 2.94)`; `None` without a test.
pub(crate) fn llr(matchup: &MatchupStatus) -> Option<String> {
    let llr = matchup.llr?;
    let [low, high] = matchup.llr_bounds?;
    Some(format!("{llr:.2} ({low:.2}, {high:.2})"))
}

fn row(matchup: &MatchupStatus) -> [String; 11] {
    [
        format!("{} v {}", matchup.contestants[0], matchup.contestants[1]),
        matchup.pairs_used.to_string(),
        matchup.wins.to_string(),
        matchup.draws.to_string(),
        matchup.losses.to_string(),
        match matchup.pairs_used {
            0 => "-".to_owned(),
            _ => format!("{:.1} %", matchup.score * 100.0),
        },
        elo(matchup),
        matchup.los.map_or_else(|| "-".to_owned(), |los| format!("{:.1} %", los * 100.0)),
        matchup.pentanomial.map(|count| count.to_string()).join(" "),
        llr(matchup).unwrap_or_else(|| "-".to_owned()),
        decision(matchup).to_owned(),
    ]
}
