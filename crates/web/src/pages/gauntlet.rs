//! The page of a gauntlet: whether the candidate is better, how sure that is, and when we will know.

use ringrift_wire::course::{MatchupPath, PathPoint, TestOutlook};
use ringrift_wire::run::{Decision, LedgerPair, MatchupStatus, Phase, RunStatus, Verdict};

use super::games::{self, Lineup};
use super::run;
use crate::figures::{amount, count, interval, or_dash, percent, signed, span};
use crate::frame::{Made, Page};
use crate::parts::chart::{Captions, Chart, Pen};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Fact, Link, Part};

/// From this chance on, an end is called probable.
const PROBABLE: f64 = 0.8;
/// The axis of the lead is at least so long on each side of the estimate, in Elo.
const ELO_REACH_MIN: f64 = 20.0;

/// The match-up that tells most: the one that rejected the candidate, else the weakest one.
#[must_use]
pub fn deciding(run: &RunStatus) -> u16 {
    let weight = |it: &MatchupStatus| run::evidence(it).unwrap_or(0.5);
    (0..)
        .zip(&run.matchups)
        .min_by(|one, other| weight(one.1).total_cmp(&weight(other.1)))
        .map_or(0, |(at, _)| at)
}

/// The two hypotheses of a match-up.
#[derive(Debug, Clone, Copy)]
pub struct Question {
    /// The lead that should be rejected, and the lead that should pass.
    pub leads: [f64; 2],
    /// Whether their unit is normalised Elo.
    pub is_normalised: bool,
}

/// The page, with the `path` and the `question` of one match-up, and its `last` pairs.
#[must_use]
pub fn page(
    run: &RunStatus,
    path: &MatchupPath,
    question: Option<Question>,
    lineup: &Lineup,
    last: &[LedgerPair],
    made: Made,
) -> Page {
    let shown = run.matchups.get(usize::from(path.matchup));
    let mut lead = shown
        .filter(|it| it.elo.is_some() && run.phase != Phase::Failed)
        .map_or_else(|| format!("{}.", run.message), lead);
    if path.nodes.iter().any(|node| node.outlier().is_some()) {
        lead += " The results differ between nodes; see below.";
    }
    let mut facts = path.outlook.map(|it| outlook(run, it)).unwrap_or_default();
    facts.extend(question.map(|Question { leads: [low, high], is_normalised }| {
        let unit = if is_normalised {
            "the two hypotheses, in normalised Elo"
        } else {
            "the two hypotheses, in Elo"
        };
        Fact::new("Test", format!("{low} against {high}"), unit)
    }));
    facts.extend(games::facts(run, made));
    let columns = [
        ("Opponent", ""),
        ("State", "t"),
        ("Pairs", "n m"),
        ("Lead in Elo", "n"),
        ("LLR", "n w"),
        ("Test", "plot m"),
        ("Lost both", "n w"),
        ("Lost one", "n w"),
        ("Level", "n w"),
        ("Won one", "n w"),
        ("Won both", "n w"),
    ];
    let opponents =
        Table::new(columns, run.matchups.iter().enumerate().map(|(at, it)| opponent(run, at, it)));
    let note = "A pair is two games from one opening with sides swapped. The lead has a 95 % confidence interval. The test (SPRT) ends when its log-likelihood ratio (LLR) reaches one of its two bounds.";
    run::head(run, answer(run, path.outlook), lead, made)
        .split(
            charts(run, path).into_iter().map(Part::Chart).collect(),
            vec![Part::heading("Outlook", ""), Part::Facts(facts)],
        )
        .with(opponents.under("Opponents", "the candidate must pass against each"))
        .with([Part::Note(note.to_owned())])
        .with(games::nodes(run, path))
        .with(lineup.parts(run))
        .with(games::foot(run, last))
}

/// The time for so many pairs, at the pace of the last ones. `None` while no pair runs.
fn time_for(pairs: u32, run: &RunStatus, pair_seconds: Option<f64>) -> Option<String> {
    if run.running == 0 {
        return None;
    }
    pair_seconds.map(|each| span(each * f64::from(pairs)))
}

fn answer(run: &RunStatus, outlook: Option<TestOutlook>) -> String {
    let candidate =
        run.matchups.first().map_or("The candidate", |matchup| matchup.contestants[0].as_str());
    let is_last =
        run.matchups.iter().filter(|matchup| matchup.decision != Some(Decision::AcceptH1)).count()
            == 1;
    let outlook = if is_last { outlook } else { None };
    match (&run.phase, &run.verdict, outlook) {
        (Phase::Failed, _, _) => "The gauntlet failed".to_owned(),
        (Phase::Cancelled, _, _) => format!("Cancelled after {}", amount(run.done, "pair")),
        (_, Some(Verdict::Promote), _) => format!("{candidate} passed: promote it"),
        (_, Some(Verdict::Reject), _) => format!("{candidate} did not pass: reject it"),
        (_, Some(Verdict::Inconclusive), _) => "Inconclusive: the pairs ran out".to_owned(),
        _ if run.suspended => "Not decided yet, and suspended".to_owned(),
        (_, _, Some(TestOutlook { pass, inconclusive, pairs: [_, half, _], pair_seconds })) => {
            let end = match pass {
                PROBABLE.. => "probably promoted",
                _ if inconclusive >= PROBABLE => "probably inconclusive",
                _ if 1.0 - pass - inconclusive >= PROBABLE => "probably rejected",
                _ if inconclusive >= 0.5 => "it may end inconclusive",
                _ => "it may end",
            };
            format!(
                "Not decided yet; {end} in about {}",
                time_for(half, run, pair_seconds).unwrap_or_else(|| amount(half.into(), "pair"))
            )
        }
        (_, _, None) => "Not decided yet".to_owned(),
    }
}

fn outlook(run: &RunStatus, outlook: TestOutlook) -> Vec<Fact> {
    let TestOutlook { pass, inconclusive, pairs, pair_seconds } = outlook;
    let [early, half, late] = pairs.map(|number| count(number.into()));
    let times = time_for(pairs[0], run, pair_seconds).zip(time_for(pairs[2], run, pair_seconds));
    let times = times.map(|(early, late)| {
        if early == late {
            format!(", that is {late}")
        } else {
            format!(", that is {early} to {late}")
        }
    });
    let spread = if early != late {
        format!("{early} to {late} in half of all cases")
    } else if inconclusive >= 0.5 {
        "until the limit of pairs".to_owned()
    } else {
        "in most cases".to_owned()
    };
    let percentage = |share: f64| match share {
        0.975.. => "> 95 %".to_owned(),
        ..0.025 => "< 5 %".to_owned(),
        _ => format!("~{:.0} %", (share * 20.0).round() * 5.0),
    };
    let reject = percentage(1.0 - pass - inconclusive);
    let pass = percentage(pass);
    let inconclusive = percentage(inconclusive);
    vec![
        Fact::new(
            "Forecast for this test",
            format!("{pass} pass"),
            format!(
                "{reject} reject, {inconclusive} inconclusive at the limit of pairs; from a thousand simulations"
            ),
        ),
        Fact::new(
            "Still to play",
            format!("~{half} pairs"),
            format!("{spread}{}", times.unwrap_or_default()),
        ),
    ]
}

/// The figures of a match-up in words.
fn lead(matchup: &MatchupStatus) -> String {
    let [candidate, baseline] = &matchup.contestants;
    let pairs = amount(matchup.pairs_used.into(), "pair");
    let elo = matchup.elo.unwrap_or_default().round();
    let stand = if elo == 0.0 {
        format!("{candidate} and {baseline} are level after {pairs}.")
    } else if elo > 0.0 {
        format!("{candidate} leads {baseline} by {elo:.0} Elo after {pairs}.")
    } else {
        format!("{candidate} is {:.0} Elo behind {baseline} after {pairs}.", -elo)
    };
    match (matchup.elo_lower, matchup.elo_upper) {
        (Some(lower), Some(upper)) => format!(
            "{stand} With 95 % confidence the true lead lies between {} and {}.",
            signed(lower, 0),
            signed(upper, 0)
        ),
        (_, _) => stand,
    }
}

fn opponent(run: &RunStatus, at: usize, matchup: &MatchupStatus) -> [Cell; 11] {
    let state = match matchup.decision {
        Some(Decision::AcceptH1) => "✓ passed",
        Some(Decision::AcceptH0) => "not passed",
        None if run.phase == Phase::Active && !run.suspended => "● plays",
        Some(Decision::Inconclusive) => "inconclusive",
        Some(Decision::Unknown(_)) | None => "not decided",
    };
    let [lost_both, lost, level, won, won_both] =
        matchup.pentanomial.map(|it| Cell::of(count(it.into())));
    [
        Cell::link(Link::new(
            &matchup.contestants[1],
            format!("/ui/runs/{}?matchup={at}", run.run_id),
        )),
        Cell::of(state),
        Cell::of(count(matchup.pairs_used.into())),
        Cell::of(or_dash(matchup.elo.map(|elo| signed(elo, 0)))).more(interval(
            matchup.elo,
            matchup.elo_lower,
            matchup.elo_upper,
        )),
        Cell::of(or_dash(matchup.llr.map(|llr| signed(llr, 2)))),
        Cell::plot(run::evidence(matchup).map(percent).map(CellPlot::Gauge)),
        lost_both,
        lost,
        level,
        won,
        won_both,
    ]
}

/// The charts of one match-up of a gauntlet or a tournament. They share their axis of pairs.
#[must_use]
pub fn charts(run: &RunStatus, path: &MatchupPath) -> Vec<Chart> {
    let Some((matchup, last)) = run.matchups.get(usize::from(path.matchup)).zip(path.points.last())
    else {
        return Vec::new();
    };
    let pairs = f64::from(last.pairs) + path.outlook.map_or(0.0, |it| f64::from(it.pairs[2]));
    let across = [0.0, 1.05 * pairs];
    [evidence_chart(matchup, path, across), elo_chart(matchup, &path.points, across)]
        .into_iter()
        .flatten()
        .collect()
}

fn evidence_chart(matchup: &MatchupStatus, path: &MatchupPath, across: [f64; 2]) -> Option<Chart> {
    let [lower, upper] = matchup.llr_bounds?;
    let points = path.points.iter().filter_map(|point| Some([f64::from(point.pairs), point.llr?]));
    let now = points.clone().next_back()?;
    let [low, high] =
        points.clone().fold([lower, upper], |[low, high], [_, llr]| [low.min(llr), high.max(llr)]);
    let remark = format!("log-likelihood ratio against {}", matchup.contestants[1]);
    let room = 0.12 * (high - low);
    let llr = signed(now[1], 2);
    let passes = signed(upper, 2);
    let fails = signed(lower, 2);
    let finding = format!(
        "It stands at {llr} after {} pairs. The candidate passes at {passes}, and is rejected at {fails}.",
        now[0]
    );
    let captions =
        Captions { name: "evidence", title: "LLR after each pair", unit: "pairs of games" };
    let mut chart = Chart::new(captions, remark, finding, [across, [low - room, high + room]]);
    for (bound, shift, text) in
        [(upper, -6, format!("pass at {passes}")), (lower, 16, format!("reject at {fails}"))]
    {
        chart.draw(Pen::Bound, across.map(|pairs| [pairs, bound]));
        chart.write([0.0, bound], [4, shift], "say", text);
    }
    if let Some(TestOutlook { pass, pairs, .. }) =
        path.outlook.filter(|outlook| (outlook.pass - 0.5).abs() >= PROBABLE - 0.5)
    {
        let (bound, shift) = if pass > 0.5 { (upper, -8) } else { (lower, 16) };
        let [early, half, late] = pairs.map(|more| [now[0] + f64::from(more), bound]);
        // A test whose pairs run out ends at neither bound.
        if late[0] < f64::from(matchup.pairs_max) {
            chart.draw(Pen::Area, [now, early, late]);
            chart.write(half, [0, shift], "mid", "likely end".to_owned());
        }
    }
    chart.draw(Pen::Data, [[0.0; 2]].into_iter().chain(points));
    chart.point_out(now, llr);
    Some(chart)
}

fn elo_chart(matchup: &MatchupStatus, points: &[PathPoint], across: [f64; 2]) -> Option<Chart> {
    let known = points.iter().filter_map(|point| Some((f64::from(point.pairs), point.elo?, point)));
    let (pairs, elo, last) = known.clone().next_back()?;
    let distances =
        [last.elo_lower, last.elo_upper].into_iter().flatten().map(|end| (end - elo).abs());
    let reach = 2.5 * distances.fold(ELO_REACH_MIN, f64::max);
    let ends = [(elo - reach).min(-reach / 4.0), (elo + reach).max(reach / 4.0)];
    let remark = format!(
        "{}, with an anytime-valid 95 % confidence interval",
        matchup.contestants.join(" over ")
    );
    // The path has the raw estimates. The final one differs only if the test could correct it for stopping early.
    let lead = signed(matchup.elo.unwrap_or(elo), 0);
    let words = if matchup.decision.is_some() && lead != signed(elo, 0) {
        format!("{lead} Elo, corrected for the stop")
    } else {
        format!("{lead} Elo")
    };
    let finding = format!(
        "The lead is {words}; confidence interval: {}.",
        interval(matchup.elo, matchup.elo_lower, matchup.elo_upper)
    );
    let captions = Captions { name: "elo", title: "Lead in Elo", unit: "pairs of games" };
    let mut chart = Chart::new(captions, remark, finding, [across, ends]);
    let upper =
        known.clone().map(|(pairs, _, point)| [pairs, point.elo_upper.unwrap_or(f64::INFINITY)]);
    let lower = known
        .clone()
        .map(|(pairs, _, point)| [pairs, point.elo_lower.unwrap_or(f64::NEG_INFINITY)]);
    chart.draw(Pen::Area, upper.chain(lower.rev()));
    chart.draw(Pen::Data, known.map(|(pairs, elo, _)| [pairs, elo]));
    chart.point_out([pairs, matchup.elo.unwrap_or(elo)], words);
    Some(chart)
}
