//! The game runner for gauntlets and tournaments: `docs/reference/runner-contracts.md` has its contract.
//! A contestant is the file of a net, and its nodes are the tries of each search.

use std::collections::BTreeMap;

use crate::json::{Json, quoted};
use crate::net::Net;
use crate::random::Random;
use crate::rules::{Position, name};
use crate::search::{TRIES_MAX, Tree};

/// Random moves that open both games of a pair. They give 1.3 million positions.
const OPENING_PLIES: usize = 4;
/// Nets that stay in memory, with 50 KB each. Beyond it all are read again.
const NETS_MAX: usize = 256;

/// A net, and the tries of each of its searches.
type Player<'a> = (&'a Net, usize);

/// Plays pairs, and keeps the nets that it has read.
pub struct Runner<F> {
    read: F,
    nets: BTreeMap<String, Net>,
}

impl<F: Fn(&str) -> Result<Net, String>> Runner<F> {
    /// `read` returns the net in a file.
    pub fn new(read: F) -> Self {
        Self { read, nets: BTreeMap::new() }
    }

    /// The reply to one line of the agent; `None` if the line is no task.
    pub fn reply(&mut self, line: &str) -> Option<String> {
        let task = Json::parse(line)?;
        let id = quoted(task.text("id")?);
        Some(match self.play(&task) {
            Ok(result) => format!(r#"{{"id":{id},"result":{result}}}"#),
            Err(error) => format!(r#"{{"id":{id},"error":{},"retry":false}}"#, quoted(&error)),
        })
    }

    fn play(&mut self, task: &Json) -> Result<String, String> {
        if self.nets.len() >= NETS_MAX {
            self.nets.clear();
        }
        let contestants = [self.load(task, 0)?, self.load(task, 1)?];
        let [first, second] = contestants.map(|(file, tries)| (&self.nets[file], tries));
        let number = task.text("payload.opening").and_then(|text| text.parse().ok());
        let mut random = Random::new(number.ok_or("the task has no opening")?);
        let (opening, position) = Position::random(OPENING_PLIES, &mut random);
        // The side that moves last has won.
        let games = [([first, second], 1), ([second, first], 0)].map(|(players, rest_if_won)| {
            let moves = [opening.clone(), game(players, position)].concat();
            let score = if moves.len() % 2 == rest_if_won { "win" } else { "loss" };
            let names: Vec<_> =
                moves.iter().enumerate().map(|(ply, cell)| quoted(&name(ply, *cell))).collect();
            format!(r#"{{"score":"{score}","moves":[{}]}}"#, names.join(","))
        });
        Ok(format!(r#"{{"games":[{}]}}"#, games.join(",")))
    }

    /// Reads the net of a contestant unless it is known. Returns its file and its tries.
    fn load<'a>(&mut self, task: &'a Json, at: usize) -> Result<(&'a str, usize), String> {
        let field = |name| task.text(&format!("payload.contestants.{at}.{name}"));
        let file = field("argv.0").ok_or("the task lacks a contestant")?;
        let tries = field("limit.nodes").and_then(|text| text.parse().ok());
        let tries = tries.filter(|tries| (1..=TRIES_MAX).contains(tries));
        let tries =
            tries.ok_or_else(|| format!("the limit of {file} must be 1 to {TRIES_MAX} nodes"))?;
        if !self.nets.contains_key(file) {
            self.nets.insert(file.to_owned(), (self.read)(file)?);
        }
        Ok((file, tries))
    }
}

/// The moves from a position to the end. The first player begins.
fn game(players: [Player<'_>; 2], position: Position) -> Vec<usize> {
    let mut moves = Vec::new();
    let mut open = Some(position);
    // Each move fills a cell.
    while let Some(position) = open {
        let (net, tries) = players[moves.len() % 2];
        let cell = Tree::new(net, position).grown(net, tries).favourite();
        moves.push(cell);
        open = position.play(cell);
    }
    moves
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::train::Checkpoint;

    fn reply(opening: u32, [first, second]: [&str; 2]) -> Json {
        let contestant = |limit| format!(r#"{{"argv": ["net"], "limit": {{{limit}}}}}"#);
        let contestants = [contestant(first), contestant(second)].join(",");
        let line = format!(
            r#"{{"id": "w7", "payload": {{"opening": {opening}, "contestants": [{contestants}]}}}}"#
        );
        let mut runner = Runner::new(|_: &str| Ok(Net::new(&Checkpoint::random(1).weights)));
        Json::parse(&runner.reply(&line).unwrap()).unwrap()
    }

    #[test]
    fn scores_are_those_of_the_first_contestant_in_both_games() {
        let wins = |limits| {
            let won = |reply: Json| {
                [0, 1].map(|at| reply.text(&format!("result.games.{at}.score")) == Some("win"))
            };
            (0..10).flat_map(|opening| won(reply(opening, limits))).filter(|won| *won).count()
        };
        let weak = r#""nodes": 1"#;
        let strong = r#""nodes": 300"#;
        assert_eq!(wins([weak, weak]), 10, "equal players play the same game twice");
        assert!(wins([strong, weak]) >= 15);
        assert_eq!(wins([strong, weak]) + wins([weak, strong]), 20);
    }

    #[test]
    fn a_limit_other_than_nodes_is_an_error() {
        let reply = reply(0, [r#""nodes": 1"#, r#""depth": 3"#]);
        assert_eq!(reply.text("error"), Some("the limit of net must be 1 to 60000 nodes"));
    }
}
