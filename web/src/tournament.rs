//! The page of a tournament: the table, and how each player did against each other one.

use std::collections::BTreeMap;

use askama::Template;
use ringrift_wire::run::{Phase, RunStatus, Standing};

use crate::commands::{self, CommandLine};
use crate::figures::{amount, count};
use crate::frame::{Fact, Frame, Made};
use crate::games::{FailedPair, facts, failed_pairs};

/// Players whose single scores fit on a page. `ringrift get` shows those of larger tournaments.
const CROSS_TABLE_MAX: usize = 16;

#[derive(Template)]
#[template(path = "tournament.html")]
struct TournamentPage<'a> {
    frame: Frame,
    run_id: &'a str,
    answer: String,
    lead: String,
    facts: Vec<Fact>,
    players: Vec<Player<'a>>,
    has_cross_table: bool,
    faults: Vec<String>,
    failures: Vec<FailedPair<'a>>,
    commands: Vec<CommandLine>,
}

struct Player<'a> {
    /// Players with the same points share a place.
    place: usize,
    name: &'a str,
    points: String,
    elo: String,
    games: String,
    wins: u32,
    draws: u32,
    losses: u32,
    /// The score against each player in percent, in the order of the table.
    scores: Vec<String>,
}

pub(crate) fn page(run: &RunStatus, made: Made) -> askama::Result<String> {
    let answer = answer(run);
    let page = TournamentPage {
        frame: Frame::of_run(run, &answer, made),
        run_id: &run.run_id,
        answer,
        lead: match run.phase {
            Phase::Active => {
                format!("{} of {} are played.", count(run.done), amount(run.total, "pair"))
            }
            _ => format!("{}.", run.message),
        },
        facts: facts(run, made),
        players: players(run),
        has_cross_table: run.standings.len() <= CROSS_TABLE_MAX,
        faults: run.matchups.iter().filter_map(|matchup| matchup.faults_in_words()).collect(),
        failures: failed_pairs(run),
        commands: commands::of_run(run),
    };
    page.render()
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
    let equal = run.standings.iter().take_while(|player| player.points >= first.points).count();
    match (equal, run.phase == Phase::Active) {
        (1, true) => format!("{} leads", first.name),
        (1, false) => format!("{} is first", first.name),
        (players, _) => format!("{players} players share the first place"),
    }
}

fn players(run: &RunStatus) -> Vec<Player<'_>> {
    let mut scores = BTreeMap::new();
    for matchup in run.matchups.iter().filter(|matchup| matchup.pairs_used > 0) {
        let [first, second] = &matchup.contestants;
        scores.insert([first.as_str(), second], matchup.score);
        scores.insert([second.as_str(), first], 1.0 - matchup.score);
    }
    let score = |name: &str, other: &str| match scores.get(&[name, other]) {
        _ if name == other => "·".to_owned(),
        Some(score) => format!("{:.0}", score * 100.0),
        None => "–".to_owned(),
    };
    let row = |standing: &Standing| {
        run.standings.iter().map(|other| score(&standing.name, &other.name)).collect()
    };
    run.standings.iter().map(|standing| player(run, standing, row(standing))).collect()
}

fn player<'a>(run: &RunStatus, standing: &'a Standing, scores: Vec<String>) -> Player<'a> {
    let Standing { name, points, games, wins, draws, losses, .. } = standing;
    let better = run.standings.iter().take_while(|other| other.points > *points).count();
    Player {
        place: better + 1,
        name,
        points: format!("{points:.1}"),
        elo: standing.difference().unwrap_or_else(|| "–".to_owned()),
        games: count((*games).into()),
        wins: *wins,
        draws: *draws,
        losses: *losses,
        scores,
    }
}
