//! The page of a tournament: the table, and how each player did against each other one.

use std::collections::BTreeMap;

use ringrift_wire::run::{LedgerPair, Phase, RunStatus, Standing};

use super::games::{self, Lineup};
use super::run;
use crate::figures::{amount, count, interval, or_dash, percent, signed};
use crate::frame::{Made, Page};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Link, Part};

/// Players whose single scores fit on a page, and on a phone. `ringrift get` shows those of larger tournaments.
const CROSS_TABLE_MAX: usize = 16;
const PHONE_PLAYERS_MAX: usize = 5;

/// The page, with some of its `last` pairs.
#[must_use]
pub fn page(run: &RunStatus, lineup: &Lineup, last: &[LedgerPair], made: Made) -> Page {
    let lead = match run.phase {
        Phase::Active => {
            format!("{} of {} are played.", count(run.done), amount(run.total, "pair"))
        }
        _ => format!("{}.", run.message),
    };
    if let [only] = run.matchups.as_slice()
        && only.is_self_play()
    {
        let games = amount(2 * run.done, "game");
        let answer = match run.phase {
            Phase::Failed | Phase::Cancelled => answer(run),
            _ => format!("{} has played {games} against itself", only.contestants[0]),
        };
        return run::head(run, answer, lead, made)
            .with([Part::Facts(games::facts(run, made))])
            .with(lineup.parts(run))
            .with(games::foot(run, last));
    }
    let columns = [
        ("Player", ""),
        ("Place", "n"),
        ("Points", "n"),
        ("Elo against the others", "n"),
        ("95 % interval", "plot m"),
        ("Games", "n m"),
        ("Won", "n w"),
        ("Drawn", "n w"),
        ("Lost", "n w"),
    ];
    let cross = (run.standings.len() <= CROSS_TABLE_MAX).then(|| cross_table(run));
    run::head(run, answer(run), lead, made)
        .with([Part::Facts(games::facts(run, made))])
        .with(
            Table::new(columns, run.standings.iter().map(|it| player(run, it)))
                .under("Standings", ""),
        )
        .with(cross.into_iter().flat_map(|it| {
            it.under("Each against each", "score of the row against the column, in %")
        }))
        .with(lineup.parts(run))
        .with(games::foot(run, last))
}

fn answer(run: &RunStatus) -> String {
    match run.phase {
        Phase::Failed => return "The tournament failed".to_owned(),
        Phase::Cancelled => return format!("Cancelled after {}", amount(run.done, "pair")),
        Phase::Active | Phase::Succeeded | Phase::Unknown(_) => {}
    }
    let Some(first) = run.standings.first().filter(|first| first.games > 0) else {
        return "No pair has ended yet".to_owned();
    };
    let equal = 1 + run.standings.iter().skip(1).filter(|it| it.place == Some(1)).count();
    let is_sure =
        run.standings.iter().skip(1).all(|other| {
            first.elo_lower.zip(other.elo_upper).is_some_and(|(own, other)| own > other)
        });
    match (equal, run.phase == Phase::Active) {
        (1, true) if run.standings.iter().any(|it| it.points > first.points) => {
            format!("{} has the best score so far", first.name)
        }
        (1, true) => format!("{} has the most points so far", first.name),
        (1, false) if is_sure => format!("{} is first, clearly", first.name),
        (1, false) => format!("{} is first", first.name),
        (players, _) => format!("{players} players share the first place"),
    }
}

fn cross_table(run: &RunStatus) -> Table {
    let mut scores = BTreeMap::new();
    for (at, matchup) in
        run.matchups.iter().enumerate().filter(|(_, matchup)| matchup.pairs_used > 0)
    {
        let [first, second] = &matchup.contestants;
        scores.insert([first, second], (at, matchup.score));
        scores.insert([second, first], (at, 1.0 - matchup.score));
    }
    let score = |own: &String, other: &String| match scores.get(&[own, other]) {
        Some((at, score)) => Cell::link(Link::new(
            format!("{:.0}", score * 100.0),
            format!("/ui/runs/{}?matchup={at}", run.run_id),
        )),
        None => Cell::of(if own == other { "·" } else { "–" }),
    };
    let row = |(number, own): (usize, &Standing)| {
        let scores = run.standings.iter().map(|other| score(&own.name, &other.name));
        [Cell::of(format!("{number} {}", own.name))].into_iter().chain(scores).collect()
    };
    let numbers = (1..=run.standings.len())
        .map(|it| (it.to_string(), if it > PHONE_PLAYERS_MAX { "n m" } else { "n" }));
    let columns = [("Player".to_owned(), "")].into_iter().chain(numbers).collect();
    Table { class: "slim", columns, rows: (1..).zip(&run.standings).map(row).collect() }
}

fn player(run: &RunStatus, standing: &Standing) -> [Cell; 9] {
    let Standing {
        name,
        place: rank,
        points,
        games,
        wins,
        draws,
        losses,
        elo,
        elo_lower,
        elo_upper,
    } = standing;
    let ends =
        run.standings.iter().flat_map(|player| [player.elo_lower, player.elo_upper]).flatten();
    let reach = ends.map(f64::abs).fold(1.0, f64::max);
    let place = |elo: f64| percent(0.5 + elo / reach / 2.0);
    // A bar would give an open interval an end.
    let plot = elo
        .zip(elo_lower.zip(*elo_upper))
        .map(|(elo, (lower, upper))| CellPlot::Range(place(lower), place(elo), place(upper)));
    // Before the end, players have not played equally often.
    let rank = if run.phase == Phase::Active { None } else { *rank };
    let count_cell = |number: u32| Cell::of(count(number.into()));
    [
        Cell::of(name),
        Cell::of(or_dash(rank.map(|rank| rank.to_string()))),
        Cell::of(format!("{points:.1}")),
        Cell::of(or_dash(elo.map(|elo| signed(elo, 0))))
            .more(interval(*elo, *elo_lower, *elo_upper)),
        Cell::plot(plot),
        count_cell(*games),
        count_cell(*wins),
        count_cell(*draws),
        count_cell(*losses),
    ]
}
