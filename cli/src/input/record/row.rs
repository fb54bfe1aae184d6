//! A line of CSV or JSON: one game, or the counts of many.

use std::collections::BTreeSet;

use ringrift_stats::rating::Results;
use ringrift_wire::spreadsheet;
use serde::Serialize;

use super::date::{self, NoDay};
use super::{Entry, Game, Take};
use crate::input::table::Cells;

/// Players of one game. OpenSkill takes the cube of their number in time.
const PLACES_MAX: usize = 256;

/// Further columns are ignored.
pub(super) const COLUMNS: [&str; 13] = [
    "first", "second", "score", "finish", "day", "losses", "draws", "wins", "ll", "ld", "level",
    "wd", "ww",
];

#[derive(Debug, Serialize)]
pub(crate) struct ResultRow {
    first: Option<String>,
    second: Option<String>,
    /// The score of the first player in one game.
    #[serde(skip_serializing)]
    score: Option<f64>,
    /// The end of one game of any number of players, such as `a > b = c`.
    #[serde(skip_serializing)]
    finish: Option<String>,
    #[serde(skip_serializing)]
    day: Option<u32>,
    losses: Option<u32>,
    draws: Option<u32>,
    wins: Option<u32>,
    ll: Option<u32>,
    ld: Option<u32>,
    level: Option<u32>,
    wd: Option<u32>,
    ww: Option<u32>,
}

impl ResultRow {
    pub(super) fn read(cells: Cells<'_>) -> Result<Self, String> {
        let text = |name: &str| {
            let cell = cells.iter().find(|(column, _)| *column == name);
            cell.map(|(_, text)| text.trim()).filter(|text| !text.is_empty())
        };
        let count = |name: &str| {
            // pandas writes 12.0 in a column that has empty cells.
            let parse = |it: &str| {
                let count = it.strip_suffix(".0").unwrap_or(it).parse::<u32>().ok();
                count.ok_or_else(|| format!("`{name}` is {it:?}, not a whole number"))
            };
            text(name).map(parse).transpose()
        };
        let date = |text: &str| {
            date::day(text).map_err(|problem| match problem {
                NoDay::Ambiguous => format!(
                    "`day` is {text:?}, where day and month may be in either order; write dates such as 2026-12-31"
                ),
                NoDay::Invalid => format!(
                    "`day` is {text:?}, not a whole number or a date from 1970 on, such as 2026-12-31"
                ),
            })
        };
        let name = |column: &str| text(column).map(|name| spreadsheet::unguarded(name).to_owned());
        let score = |it: &str| {
            let score = it.replace(',', ".").parse::<f64>().ok();
            score.ok_or_else(|| format!("`score` is {it:?}, not 0, 0.5 or 1"))
        };
        Ok(Self {
            first: name("first"),
            second: name("second"),
            score: text("score").map(score).transpose()?,
            finish: text("finish").map(str::to_owned),
            day: count("day").or_else(|_| text("day").map(date).transpose())?,
            losses: count("losses")?,
            draws: count("draws")?,
            wins: count("wins")?,
            ll: count("ll")?,
            ld: count("ld")?,
            level: count("level")?,
            wd: count("wd")?,
            ww: count("ww")?,
        })
    }

    pub(crate) fn counted(names: [String; 2], results: Results) -> Self {
        let [first, second] = names.map(Some);
        let ([losses, draws, wins], [ll, ld, level, wd, ww]) = match results {
            Results::Games(counts) => (<[u32; 3]>::from(counts).map(Some), [None; 5]),
            Results::Pairs(counts) => ([None; 3], <[u32; 5]>::from(counts).map(Some)),
        };
        Self {
            first,
            second,
            score: None,
            finish: None,
            day: None,
            losses,
            draws,
            wins,
            ll,
            ld,
            level,
            wd,
            ww,
        }
    }

    pub(super) fn give(self, take: Take<'_>) -> Result<(), String> {
        let Self { first, second, score, finish, day, losses, draws, wins, ll, ld, level, wd, ww } =
            self;
        let has_sides = finish.is_none();
        let game = |places| Entry::Game(Game { places, has_sides, day, round: None });
        let names = first.zip(second).map(<[String; 2]>::from);
        take(
            match (
                finish,
                names,
                score,
                counts([losses, draws, wins], "`losses`, `draws` and `wins`")?,
                counts([ll, ld, level, wd, ww], "`ll`, `ld`, `level`, `wd` and `ww`")?,
            ) {
                (Some(finish), None, None, None, None) => game(places(&finish)?),
                (None, Some(names), Some(score @ (0.0 | 0.5 | 1.0)), None, None) => game(
                    names
                        .into_iter()
                        .zip([u32::from(score == 0.0), u32::from(score == 1.0)])
                        .collect(),
                ),
                (None, Some(names), None, Some(games), None) => {
                    Entry::Counted(names, Results::Games(games.into()))
                }
                (None, Some(names), None, None, Some(pairs)) => {
                    Entry::Counted(names, Results::Pairs(pairs.into()))
                }
                _ => {
                    return Err("give `first` and `second` with one of: `score` (0, 0.5 or 1); `losses`, `draws`, `wins`; \
                            `ll`, `ld`, `level`, `wd`, `ww`. Or give `finish` alone, such as `a > b = c`"
                    .to_owned());
                }
            },
        )
    }
}

/// `None` if all are absent.
fn counts<const K: usize>(
    given: [Option<u32>; K],
    names: &str,
) -> Result<Option<[u32; K]>, String> {
    match given.iter().flatten().count() {
        0 => Ok(None),
        count if count == K => Ok(Some(given.map(Option::unwrap_or_default))),
        _ => Err(format!("give all of {names}, or none of them")),
    }
}

fn places(finish: &str) -> Result<Vec<(String, u32)>, String> {
    let ranked = finish
        .split('>')
        .zip(0..)
        .flat_map(|(tied, rank)| tied.split('=').map(move |name| (name.trim().to_owned(), rank)));
    let places: Vec<(String, u32)> = ranked.take(PLACES_MAX + 1).collect();
    let names: BTreeSet<&String> =
        places.iter().map(|(name, _)| name).filter(|name| !name.is_empty()).collect();
    if names.len() < places.len() || !(2..=PLACES_MAX).contains(&places.len()) {
        return Err(format!(
            "the finish {finish:?} must name 2 to {PLACES_MAX} different players, such as `a > b = c`"
        ));
    }
    Ok(places)
}
