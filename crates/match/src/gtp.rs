//! Plays Go between engines that speak the Go Text Protocol. It serves the contract of [`ringrift_wire::any_game`].
//!
//! The runner checks the moves. A third engine, the referee, counts the score. All three stay
//! from one pair to the next, since an engine with a large net needs many seconds to start.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use clap::{Args, value_parser};
use player::Player;
use ringrift_spec::play::{go, opening};
use ringrift_wire::any_game::{BatchPair, GameFault, RunnerGame, RunnerPair, RunnerReport};
use ringrift_wire::pair::{Contestant, Ending, Score};
use rules::{GoPosition, RuleSet};
use serde_json::{Value, json};

use crate::clock::today;
use crate::engine::Fault;
use crate::tasks::Tasks;

mod player;
mod rules;
mod sgf;

/// The letters of the columns. GTP leaves I out.
const COLUMNS: &[u8; 25] = b"ABCDEFGHJKLMNOPQRSTUVWXYZ";
const COLOURS: [&str; 2] = ["black", "white"];
const PASS: &str = "PASS";
const RESIGN: &str = "RESIGN";
/// A referee may think long about dead stones.
const REFEREE_TIMEOUT: Duration = Duration::from_secs(300);

/// The rules of the games, and their referee.
#[derive(Debug, Args)]
pub struct GoRules {
    /// Board size
    #[arg(long, default_value_t = go::SIZE_DEFAULT, value_parser = value_parser!(u8).range(5..=25))]
    size: u8,
    /// Points that White gets for moving second
    #[arg(long, default_value_t = 7.5, allow_negative_numbers = true)]
    komi: f32,
    /// Random moves that begin both games of a pair. They avoid the edge
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u8).range(0..=7))]
    opening_plies: u8,
    /// Rules for ko and suicide. Engines that know `kata-set-rules` or `kgs-rules` get them too [default: simple ko, and
    /// what the referee refuses]
    #[arg(long, ignore_case = true)]
    rules: Option<RuleSet>,
    /// The engine that counts the score, such as `gnugo --mode gtp --chinese-rules`
    #[arg(last = true, required = true, value_name = "REFEREE")]
    referee: Vec<String>,
}

/// The engines that have played the last pair.
struct Room {
    referee: Player,
    seats: Vec<Seat>,
}

/// A contestant, and its process if one runs.
struct Seat {
    contestant: Contestant,
    player: Option<Player>,
    /// Whether it has made a move on this machine. Some engines load their net with the first move. If the file is missing,
    /// that must not promote their opponent.
    has_played: bool,
    /// Whether it has crashed or hung at `final_score`. It is then not asked again.
    cannot_score: bool,
}

/// Replies to each pair of the standard input.
///
/// # Errors
/// A line is no pair, or the agent has gone.
pub fn serve(rules: GoRules) -> io::Result<()> {
    let mut tasks = Tasks::of_standard_input();
    let mut room = None;
    while let Some(payload) = tasks.next_payload()? {
        let mut pair: RunnerPair = serde_json::from_value(payload)?;
        if pair.seats.iter().flatten().any(|game| game.len() != 2) {
            tasks.reply(Err("Go has two players; leave out --players".to_owned()))?;
            continue;
        }
        for (one, options) in
            pair.contestants.iter_mut().zip(pair.ordered_options.take().into_iter().flatten())
        {
            one.options = options;
        }
        let played = play_task(&rules, pair, &mut room);
        if played.is_err() {
            room = None;
        }
        tasks.reply(played.map_err(|fault| format!("{fault}{}", fault.hint_at_start())))?;
    }
    Ok(())
}

/// The result of a pair, or of all pairs of a batch. The engines play one game at a time.
fn play_task(
    rules: &GoRules,
    mut pair: RunnerPair,
    room: &mut Option<Room>,
) -> Result<Value, Fault> {
    let batch = std::mem::take(&mut pair.batch);
    if batch.is_empty() {
        return Ok(json!(play(rules, &pair, room)?));
    }
    let mut reports = Vec::new();
    for BatchPair { index, opening, seats } in batch {
        pair = RunnerPair { index, opening, seats, ..pair };
        reports.push(play(rules, &pair, room)?);
    }
    Ok(json!({ "pairs": reports }))
}

/// An error gives no score: the machine or a setting is at fault.
fn play(
    rules: &GoRules,
    pair: &RunnerPair,
    room: &mut Option<Room>,
) -> Result<RunnerReport, Fault> {
    let Room { referee, seats } = match room {
        Some(room) => room,
        None => room.insert(Room {
            referee: Player::start(
                "the referee",
                &rules.referee,
                REFEREE_TIMEOUT,
                pair.log_dialogue,
            )?
            .under(rules.rules)?,
            seats: Vec::new(),
        }),
    };
    let mut both = pair.contestants.clone().map(|contestant| {
        match seats.iter().position(|seat| seat.contestant == contestant) {
            Some(at) => seats.swap_remove(at),
            None => Seat { contestant, player: None, has_played: false, cannot_score: false },
        }
    });
    seats.clear();
    let mut game = |first_colour| {
        let position = GoPosition::new(rules.size, rules.rules);
        Board { rules, pair, referee, seats: &mut both, first_colour, moves: Vec::new(), position }
            .play()
    };
    let games = [game(0)?, game(1)?];
    seats.extend(both);
    Ok(RunnerReport { games })
}

/// The points of an opening. Those of each colour are sorted, so that equal positions have equal moves.
fn opening(rules: &GoRules, number: u64) -> Vec<String> {
    let inner = u64::from(rules.size - 2);
    let plies = u32::from(rules.opening_plies);
    let by_colour = [0, 1].map(|colour| {
        BTreeSet::from_iter(
            (colour..plies).step_by(2).map(|ply| opening::place(number, ply, inner * inner)),
        )
    });
    let mut by_colour = by_colour.map(IntoIterator::into_iter);
    let places = (0..usize::from(rules.opening_plies)).filter_map(|ply| by_colour[ply % 2].next());
    places.map(|place| name(place % inner + 1, place / inner + 1)).collect()
}

/// The name of a point, such as `D4`. Column and row count from 0.
fn name(column: u64, row: u64) -> String {
    format!("{}{}", char::from(COLUMNS[usize::try_from(column).unwrap_or(0)]), row + 1)
}

/// The number of a point, row by row. A referee may accept `D4x`, and the opponent must not lose by refusing that.
fn point(size: u8, text: &str) -> Option<usize> {
    let size = u64::from(size);
    (0..size * size).position(|place| name(place % size, place / size) == text)
}

/// Black's score by a reply to `final_score`.
fn score_of_black(count: &str) -> Option<Score> {
    match count.to_ascii_uppercase().as_bytes() {
        [b'B', b'+', ..] => Some(Score::Win),
        [b'W', b'+', ..] => Some(Score::Loss),
        b"0" => Some(Score::Draw),
        _ => None,
    }
}

/// One game.
struct Board<'a> {
    rules: &'a GoRules,
    pair: &'a RunnerPair,
    referee: &'a mut Player,
    /// In the order of the pair.
    seats: &'a mut [Seat; 2],
    /// The colour of the first contestant: 0 is Black.
    first_colour: usize,
    moves: Vec<String>,
    position: GoPosition,
}

/// The end of a game before the count. The numbers are indices of contestants.
enum Stop {
    Resigned(usize),
    Failed(usize, GameFault, String),
    NoScore(Fault),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::NoScore(fault)
    }
}

impl Board<'_> {
    fn play(mut self) -> Result<RunnerGame, Fault> {
        let mut cut_at_plies_max = false;
        let mut score_disputed = false;
        let ((loser, margin), fault, detail) = match self.play_moves() {
            Ok(()) => {
                let count = self.referee.demand("final_score")?;
                cut_at_plies_max = !self.have_both_passed();
                let dispute = if cut_at_plies_max { None } else { self.dispute(&count) };
                score_disputed = dispute.is_some();
                let cut = cut_at_plies_max.then(|| {
                    format!(
                        "unfinished: cut after {} moves and scored as it stood",
                        self.moves.len()
                    )
                });
                (self.loser_by(&count)?, None, cut.or(dispute))
            }
            Err(Stop::Resigned(loser)) => ((Some(loser), "R".to_owned()), None, None),
            Err(Stop::Failed(loser, fault, detail)) => {
                // Its state is unknown, so the next game gets a new process.
                self.seats[loser].player = None;
                ((Some(loser), "F".to_owned()), Some(fault), Some(detail))
            }
            Err(Stop::NoScore(fault)) => return Err(fault),
        };
        let score =
            loser.map_or(Score::Draw, |loser| if loser == 0 { Score::Loss } else { Score::Win });
        let result = match loser {
            None => "0".to_owned(),
            Some(loser) if loser == self.first_colour => format!("W+{margin}"),
            Some(_) => format!("B+{margin}"),
        };
        let properties: [(&str, &str); 8] = [
            ("KM", &self.rules.komi.to_string()),
            ("RU", &self.rules.rules.map(RuleSet::name).unwrap_or_default()),
            ("PB", &self.pair.contestants[self.first_colour].name),
            ("PW", &self.pair.contestants[1 - self.first_colour].name),
            ("RE", &result),
            ("DT", &today()),
            ("RO", &format!("{}.{}", self.pair.index, self.first_colour + 1)),
            ("GC", detail.as_deref().unwrap_or_default()),
        ];
        let sgf = Some(sgf::write(self.rules.size, &properties, &self.moves));
        Ok(RunnerGame {
            score,
            moves: self.moves,
            fault,
            detail,
            sgf,
            cut_at_plies_max,
            score_disputed,
        })
    }

    /// Plays until both have passed, or the game has its longest length.
    fn play_moves(&mut self) -> Result<(), Stop> {
        let GoRules { size, komi, .. } = *self.rules;
        // Away from the edge, a move is suicide only after four moves of the other side. So the first seven are legal.
        self.moves = opening(self.rules, self.pair.opening);
        let played = self.moves.iter().try_for_each(|it| self.position.play(point(size, it)));
        debug_assert!(played.is_ok());
        let stones = self
            .moves
            .iter()
            .zip(COLOURS.iter().cycle())
            .map(|(point, colour)| format!("play {colour} {point}"));
        let board = [format!("boardsize {size}"), "clear_board".to_owned(), format!("komi {komi}")];
        for command in Vec::from_iter(board.into_iter().chain(stones)) {
            self.referee.demand(&command)?;
            self.tell(0, &command)?;
            self.tell(1, &command)?;
        }
        while self.moves.len() < usize::from(self.pair.plies_max) && !self.have_both_passed() {
            self.make_move()?;
        }
        Ok(())
    }

    fn have_both_passed(&self) -> bool {
        matches!(&self.moves[..], [.., one, two] if one == PASS && two == PASS)
    }

    fn make_move(&mut self) -> Result<(), Stop> {
        let mover = (self.moves.len() % 2) ^ self.first_colour;
        let colour = COLOURS[self.moves.len() % 2];
        let point = self.tell(mover, &format!("genmove {colour}"))?.to_ascii_uppercase();
        self.seats[mover].has_played = true;
        if point == RESIGN {
            return Err(Stop::Resigned(mover));
        }
        let command = format!("play {colour} {point}");
        if let Some(objection) = self.objection(&point, &command)? {
            let detail = format!(
                "{} played {point:.20}, which is not a legal move: {objection}",
                self.seats[mover].contestant.name
            );
            return Err(Stop::Failed(mover, GameFault::IllegalMove, detail));
        }
        self.moves.push(point);
        self.tell(1 - mover, &command).map(drop)
    }

    /// Plays a move on the runner's and the referee's board, or says why it is illegal.
    fn objection(&mut self, text: &str, command: &str) -> Result<Option<&'static str>, Fault> {
        let point = point(self.rules.size, text);
        if point.is_none() && text != PASS {
            return Ok(Some("there is no such point"));
        }
        if let Err(rule) = self.position.play(point) {
            return Ok(Some(rule));
        }
        match (self.referee.ask(command)?, self.rules.rules) {
            (Ok(_), _) => Ok(None),
            (Err(_), None) => Ok(Some("the referee refuses it")),
            (Err(words), Some(rules)) => {
                let words = format!(
                    "{words:.80}, but {} rules allow the move; give it the same rules",
                    rules.name()
                );
                Err(self.referee.refusal(command, &words))
            }
        }
    }

    /// Names the players that find another winner than the referee.
    fn dispute(&mut self, count: &str) -> Option<String> {
        let mut others = Vec::new();
        for seat in self.seats.iter_mut().filter(|seat| !seat.cannot_score) {
            match seat.player.as_mut().map(|player| player.ask("final_score")) {
                Some(Ok(Ok(own)))
                    if score_of_black(&own)
                        .is_some_and(|score| Some(score) != score_of_black(count)) =>
                {
                    others.push(format!("{} scores {own:.20}", seat.contestant.name));
                }
                Some(Err(_)) => {
                    seat.player = None;
                    seat.cannot_score = true;
                }
                Some(Ok(_)) | None => {}
            }
        }
        (!others.is_empty())
            .then(|| format!("the referee scores {count:.20}, but {}", others.join(" and ")))
    }

    /// Sends a command to a contestant, which is started if needed. Returns the reply.
    fn tell(&mut self, at: usize, command: &str) -> Result<String, Stop> {
        let Seat { contestant, player, has_played, cannot_score: _ } = &mut self.seats[at];
        let reply = match player {
            Some(player) => player.demand(command),
            None => Player::of(contestant, self.pair)
                .and_then(|new| player.insert(new.under(self.rules.rules)?).demand(command)),
        };
        reply.map_err(|fault| {
            let kind = match (&fault, fault.ending()) {
                _ if !*has_played => return Stop::NoScore(fault),
                (Fault::Unfit { .. }, _) => GameFault::IllegalMove,
                (_, Ending::Crash) => GameFault::Crash,
                (_, Ending::Hang) => GameFault::Hang,
                _ => return Stop::NoScore(fault),
            };
            Stop::Failed(at, kind, fault.to_string())
        })
    }

    /// The index of the contestant with fewer points, or `None` for a draw, and the difference.
    fn loser_by(&self, count: &str) -> Result<(Option<usize>, String), Fault> {
        let margin = count.split(['+', ' ']).nth(1).unwrap_or_default().to_owned();
        match score_of_black(count) {
            Some(Score::Win) => Ok((Some(1 - self.first_colour), margin)),
            Some(Score::Loss) => Ok((Some(self.first_colour), margin)),
            Some(Score::Draw) => Ok((None, margin)),
            None => Err(self.referee.refusal("final_score", count)),
        }
    }
}
