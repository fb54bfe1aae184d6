//! `ringrift stats rate`: the rating systems of other programs, with their usual settings.

use std::path::PathBuf;

use ringrift_ratings::bayeselo::BayesElo;
use ringrift_ratings::history::{self, DatedGame};
use ringrift_ratings::models::{self, BayesEloSettings, ORDO_PER_ELO};
use ringrift_ratings::running::{self, Glicko, Skill, SkillSettings};
use ringrift_stats::rating::{FirstMove, Pool, PoolError, Results};
use serde_json::json;

use super::sheet::Sheet;
use crate::commands::elo;
use crate::commands::stats::System;
use crate::input::record::{self, Entry, Game, Names, Tally};
use crate::output::{self, Failure};

const ELO_START: f64 = 1_500.0;
const ELO_K: f64 = 32.0;
const GLICKO_TAU: f64 = 0.5;
/// The variance of a day's drift in squared Elo.
const WHR_VARIANCE: f64 = 300.0;
/// Games of the systems that hold all of them in memory: 1 GB.
const DATED_GAMES_MAX: usize = 10_000_000;

type SkillUpdate = fn(SkillSettings, &[(Skill, u32)]) -> Vec<Skill>;

pub(super) fn rate(system: System, files: &[PathBuf]) -> Result<Sheet, Failure> {
    let skills = |update: SkillUpdate| {
        let mut sheet = Sheet::new(&[("player", 0), ("mu", 3), ("sigma", 3)]);
        let rated =
            game_by_game(files, Skill::default(), |game| update(SkillSettings::default(), game))?;
        rated.into_iter().for_each(|(name, it)| sheet.add(json!([name, it.mu, it.sigma])));
        Ok(sheet.sorted_by(1))
    };
    match system {
        System::Ordo => fitted(files, |pool| {
            let mut ratings = pool.fit(&[], FirstMove::Subtracted)?.ratings;
            ratings.sort_by_key(|line| line.player);
            Ok(ratings.iter().map(|line| line.elo * ORDO_PER_ELO).collect())
        }),
        System::Bayeselo => fitted(files, |pool| {
            let settings = BayesEloSettings::default();
            let scale = BayesElo { elo: 0.0, draw_elo: settings.draw_elo }.scale();
            Ok(models::bayeselo(pool, settings)?.iter().map(|elo| elo * scale).collect())
        }),
        System::Davidson => fitted(files, |pool| Ok(models::davidson(pool, true)?.ratings)),
        System::Whr => whole_history(files),
        System::Glicko2 => glicko(files),
        System::Elo => {
            let mut sheet = Sheet::new(&[("player", 0), ("rating", 1)]);
            let rated = game_by_game(files, ELO_START, |game| running::elo(game, ELO_K))?;
            rated.into_iter().for_each(|line| sheet.add(json!(line)));
            Ok(sheet.sorted_by(1))
        }
        System::Trueskill => skills(SkillSettings::trueskill),
        System::Openskill => skills(SkillSettings::openskill),
    }
}

/// Fits single games. `fit` returns the ratings of a pool in the order of its members.
fn fitted(
    files: &[PathBuf],
    fit: impl Fn(&Pool) -> Result<Vec<f64>, PoolError>,
) -> Result<Sheet, Failure> {
    let mut tally = Tally::default();
    let mut take = |entry| match entry {
        Entry::Game(game) => tally.add(Entry::Game(Game { round: None, ..game })),
        Entry::Counted(_, Results::Games(_)) => tally.add(entry),
        Entry::Counted(_, Results::Pairs(_)) => {
            Err("this system needs single games; `ringrift elo` takes pairs".to_owned())
        }
    };
    record::distinct(files).try_for_each(|path| record::read(path, &mut take))?;
    let (names, meetings) = tally.finish();
    let mut sheet = Sheet::new(&[("player", 0), ("rating", 1), ("pool", 0)]);
    for (number, pool) in (1..).zip(elo::pools(meetings)?) {
        pool.members()
            .iter()
            .zip(fit(&pool)?)
            .for_each(|(player, rating)| sheet.add(json!([names.all[*player], rating, number])));
    }
    Ok(sheet.sorted_by(1))
}

/// Calls `take` with each game of different players, in the order of the files.
fn each_game(
    files: &[PathBuf],
    mut take: impl FnMut(Game) -> Result<(), String>,
) -> Result<(), Failure> {
    let mut take = |entry| match entry {
        Entry::Game(game) if game.places[0].0 == game.places[1].0 => Ok(()),
        Entry::Game(game) => take(game),
        Entry::Counted(..) => {
            Err("this system needs single games in their order, not counts".to_owned())
        }
    };
    record::distinct(files).try_for_each(|path| record::read(path, &mut take))
}

fn game_by_game<R: Copy>(
    files: &[PathBuf],
    start: R,
    update: impl Fn(&[(R, u32)]) -> Vec<R>,
) -> Result<Vec<(String, R)>, Failure> {
    let mut names = Names::default();
    let mut ratings = Vec::new();
    each_game(files, |game| {
        let players = game
            .places
            .iter()
            .map(|(name, _)| names.number(name))
            .collect::<Result<Vec<_>, _>>()?;
        ratings.resize(names.all.len(), start);
        let before: Vec<_> = players
            .iter()
            .zip(&game.places)
            .map(|(player, (_, rank))| (ratings[*player], *rank))
            .collect();
        players
            .into_iter()
            .zip(update(&before))
            .for_each(|(player, after)| ratings[player] = after);
        Ok(())
    })?;
    Ok(names.all.into_iter().zip(ratings).collect())
}

/// The games in the order of their days. Either all have a day or none has: then all are of day 0.
fn dated(files: &[PathBuf]) -> Result<(Names, Vec<DatedGame>), Failure> {
    let mut names = Names::default();
    let mut games = Vec::new();
    let mut has_days = None;
    each_game(files, |game| {
        if *has_days.get_or_insert(game.day.is_some()) != game.day.is_some() {
            return Err(
                "some games have a day or a date since 1970, and others have none".to_owned()
            );
        }
        if games.len() >= DATED_GAMES_MAX {
            return Err(format!("this system takes at most {DATED_GAMES_MAX} games"));
        }
        let (players, half_points) = names.of_two(&game)?;
        games.push(DatedGame {
            players,
            score: f64::from(half_points) / 2.0,
            day: game.day.unwrap_or(0),
        });
        Ok(())
    })?;
    games.sort_by_key(|game| game.day);
    Ok((names, games))
}

fn whole_history(files: &[PathBuf]) -> Result<Sheet, Failure> {
    let (names, games) = dated(files)?;
    let mut sheet = Sheet::new(&[("player", 0), ("day", 0), ("rating", 1), ("deviation", 1)]);
    for it in history::fit(&games, WHR_VARIANCE)? {
        sheet.add(json!([names.all[it.player], it.day, it.elo, it.deviation]));
    }
    Ok(sheet)
}

fn glicko(files: &[PathBuf]) -> Result<Sheet, Failure> {
    let (names, mut games) = dated(files)?;
    // One period would be a single step from the first rating, which overshoots.
    if games.first().map(|game| game.day) == games.last().map(|game| game.day) {
        output::note("the games have no different days, so each game is a period");
        games.iter_mut().zip(0..).for_each(|(game, number)| game.day = number);
    }
    let mut sheet =
        Sheet::new(&[("player", 0), ("rating", 1), ("deviation", 1), ("volatility", 5)]);
    for (player, it) in Glicko::of_history(&games, GLICKO_TAU) {
        sheet.add(json!([names.all[player], it.rating, it.deviation, it.volatility]));
    }
    Ok(sheet.sorted_by(1))
}
