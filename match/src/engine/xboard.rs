//! The protocol of XBoard, version 2. The engine keeps its own board, so it gets each move once.
//!
//! Between its turns the engine is in the mode `force`, in which it takes the moves of both sides and does not think.

use std::collections::BTreeSet;
use std::time::Duration;

use cozy_chess::Color;
use ringrift_wire::pair::{EngineOptions, Limit};

use super::fault::Fault;
use super::option::ANNOUNCED_MAX;
use super::pipes::Pipes;
use super::{CLAIMS_DRAW, Clock, RESIGNS};
use crate::chess::Game;

/// The seconds for a move with a limit of depth. Without them, many engines stop by a clock of their own.
const UNTIMED_SECONDS: u32 = 3_600;

/// The state of the conversation with one engine.
#[derive(Debug, Default)]
pub(super) struct XBoard {
    /// Features that are switched on, such as `setboard`.
    features: BTreeSet<String>,
    options: BTreeSet<String>,
    /// The plies on the engine's board; `None` before it has the start position.
    plies: Option<usize>,
    pings: u32,
}

impl XBoard {
    pub(super) fn shake_hands(
        &mut self,
        pipes: &mut Pipes,
        options: &EngineOptions,
        limit: Limit,
    ) -> Result<(), Fault> {
        match limit {
            Limit::Nodes(_) => {
                return Err(pipes.unfit("XBoard has no limit of nodes; give a depth or a time"));
            }
            Limit::MovetimeMs(ms) if ms % 1_000 != 0 => {
                return Err(
                    pipes.unfit(format!("XBoard takes a move time in whole seconds, not {ms} ms"))
                );
            }
            Limit::Depth(_) | Limit::MovetimeMs(_) | Limit::Clock { .. } => {}
        }
        pipes.greet("xboard\nprotover 2", "feature done=1", |line| {
            self.note(&line.text);
            self.features.contains("done").then_some(())
        })?;
        if !self.features.contains("ping") {
            return Err(pipes.unfit("it lacks the feature ping, so its time could not be measured"));
        }
        // The engine gets and writes moves as in UCI, and thinks only in its turn.
        pipes.send("rejected san\neasy\nnopost")?;
        for (name, value) in options.iter() {
            if !self.options.contains(name) {
                let (engine, reason) =
                    (pipes.name.clone(), "it announces no such option".to_owned());
                return Err(Fault::Option {
                    engine,
                    option: name.clone(),
                    value: value.clone(),
                    reason,
                });
            }
            pipes.send(&format!("option {name}={value}"))?;
        }
        self.synchronise(pipes, pipes.first_patience()).map(drop)
    }

    /// Reads a line such as `feature ping=1 option="Hash -spin 16 1 1024"`.
    fn note(&mut self, line: &str) {
        let Some(line) = line.strip_prefix("feature ") else { return };
        let mut parts = line.split('"');
        // Texts outside and inside of quotes take turns.
        while let Some(plain) =
            parts.next().filter(|_| self.features.len() + self.options.len() < ANNOUNCED_MAX)
        {
            self.features.extend(
                plain
                    .split_whitespace()
                    .filter_map(|word| word.strip_suffix("=1"))
                    .map(str::to_owned),
            );
            let option = parts
                .next()
                .filter(|_| plain.ends_with("option="))
                .and_then(|text| text.split_once(" -"));
            self.options.extend(option.map(|(name, _)| name.to_owned()));
        }
    }

    pub(super) fn new_game(&mut self, pipes: &mut Pipes) -> Result<(), Fault> {
        self.plies = None;
        pipes.send("new\nforce")?;
        self.synchronise(pipes, pipes.patience).map(drop)
    }

    /// Tells the engine the moves that it lacks, and returns the commands that make it think.
    pub(super) fn prepare(
        &mut self,
        pipes: &mut Pipes,
        game: &Game,
        limit: Limit,
        clocks: [Clock; 2],
    ) -> Result<String, Fault> {
        pipes.send("force")?;
        if self.plies.is_none() {
            if let Some(fen) = game.start() {
                if !self.features.contains("setboard") {
                    return Err(
                        pipes.unfit("it lacks the feature setboard, which an opening book needs")
                    );
                }
                pipes.send(&format!("setboard {fen}"))?;
            }
            pipes.send(&level(limit))?;
        }
        let prefix = if self.features.contains("usermove") { "usermove " } else { "" };
        for played in game.played().iter().skip(self.plies.unwrap_or(0)) {
            pipes.send(&format!("{prefix}{}", played.uci))?;
        }
        // The engine makes its own move on its board.
        let is_first = self.plies.replace(game.plies() + 1).is_none();
        // Later an engine could escape a loss by refusing a move.
        if let Some(refusal) = self.synchronise(pipes, pipes.patience)?.filter(|_| is_first) {
            return Err(pipes.unfit(format!("it refuses the limit or the opening: {refusal:.200}")));
        }
        let [white, black] = clocks.map(|clock| (clock.left.as_millis() / 10).max(1));
        let [own, other] =
            if game.side_to_move() == Color::White { [white, black] } else { [black, white] };
        Ok(if matches!(limit, Limit::Clock { .. }) {
            format!("time {own}\notim {other}\ngo")
        } else {
            "go".to_owned()
        })
    }

    /// Waits until the engine has read all commands. Returns its last refusal of one.
    pub(super) fn synchronise(
        &mut self,
        pipes: &mut Pipes,
        patience: Duration,
    ) -> Result<Option<String>, Fault> {
        self.pings = self.pings.wrapping_add(1);
        pipes.send(&format!("ping {}", self.pings))?;
        let (pong, mut refusal) = (format!("pong {}", self.pings), None);
        pipes.await_line("pong", patience, |line| {
            if ["Illegal move", "Error"].iter().any(|word| line.text.starts_with(word)) {
                refusal = Some(line.text.clone());
            }
            (line.text == pong).then(|| refusal.take())
        })
    }
}

/// The commands that set the limit of a game.
fn level(limit: Limit) -> String {
    match limit {
        Limit::Depth(depth) => format!("st {UNTIMED_SECONDS}\nsd {depth}"),
        Limit::MovetimeMs(ms) => format!("st {}", ms / 1_000),
        Limit::Clock { base_ms, increment_ms, moves } => {
            let seconds = base_ms.div_ceil(1_000);
            format!(
                "level {moves} {}:{:02} {}",
                seconds / 60,
                seconds % 60,
                Duration::from_millis(increment_ms).as_secs_f64()
            )
        }
        // The handshake refuses it.
        Limit::Nodes(_) => String::new(),
    }
}

/// The move in a line of the engine. The claim of a win is returned as it is, and is no legal move: the runner would have seen a mate.
pub(super) fn move_in(line: &str) -> Option<&str> {
    let mut words = line.split_ascii_whitespace();
    match words.next()? {
        "move" => Some(words.next().unwrap_or_default()),
        "resign" | "1-0" | "0-1" if line.contains("resign") => Some(RESIGNS),
        "1-0" | "0-1" => Some(line),
        "1/2-1/2" => Some(CLAIMS_DRAW),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_and_options_are_read_but_not_from_quoted_texts() {
        let mut state = XBoard::default();
        state.note(r#"feature myname="A san=1 -b" ping=1 setboard=0 option="Resign Threshold -spin 800 200 1200" done=1"#);
        assert_eq!(Vec::from_iter(&state.features), ["done", "ping"]);
        assert_eq!(Vec::from_iter(&state.options), ["Resign Threshold"]);
    }

    #[test]
    fn a_line_is_a_move_a_resignation_a_claim_or_chatter() {
        let lines = ["move e7e8q", "0-1 {White resigns}", "1/2-1/2 {Draw}", "Move ordering : 87%"];
        assert_eq!(lines.map(move_in), [Some("e7e8q"), Some(RESIGNS), Some(CLAIMS_DRAW), None]);
        assert_eq!(
            level(Limit::Clock { base_ms: 65_000, increment_ms: 100, moves: 0 }),
            "level 0 1:05 0.1"
        );
    }

    #[test]
    fn fuzzed_lines_of_xboard_are_read_or_refused() {
        let samples = [r#"feature ping=1 option="Hash -spin 16 1 64""#, "move e2e4", "move g1f3"];
        ringrift_support::fuzz::check(&samples, 20_000, |bytes| {
            let (line, mut state) = (String::from_utf8_lossy(bytes), XBoard::default());
            state.note(&line);
            move_in(&line).is_some_and(|text| Game::default().play(text).is_ok())
                || !state.options.is_empty()
        });
    }
}
