//! The protocol of XBoard, version 2. The engine keeps its own board, so it gets each move once.
//!
//! Between its turns the engine is in the mode `force`, in which it takes the moves of both sides and does not think.

use std::collections::BTreeMap;
use std::time::Duration;

use cozy_chess::Color;
use ringrift_wire::pair::{EngineOptions, Limit};
use ringrift_wire::rules::Variant;

use super::fault::Fault;
use super::option::{self, ANNOUNCED_MAX, Announced};
use super::pipes::Pipes;
use super::time_control::Clock;
use super::{CLAIMS_DRAW, RESIGNS};
use crate::chess::{Game, Played};
use crate::clock::now;

/// The seconds for a move with a limit of depth. Without them, many engines stop by a clock of their own.
const UNTIMED_SECONDS: u32 = 3_600;
/// The protocol's wait for further features of an engine that does not send `done`.
const FEATURES_WAIT: Duration = Duration::from_secs(2);
/// The wait after `done=0`, by which an engine asks for time to load.
const LOADING_WAIT: Duration = Duration::from_secs(300);
/// Features that the runner follows, or that concern only commands which it never sends.
const ACCEPTED: &str = "analyze colors debug done draw ics memory myname name nps option pause ping playother \
                        reuse san setboard sigint sigterm smp time usermove variants";
/// The protocol's name for Chess960.
const CHESS960: &str = "fischerandom";

/// The state of the conversation with one engine.
#[derive(Debug, Default)]
pub(super) struct XBoard {
    /// The accepted features, with their values.
    features: BTreeMap<String, String>,
    options: Vec<Announced>,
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
        variant: Variant,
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
        self.negotiate(pipes)?;
        if !self.has("ping", "1") {
            return Err(pipes.unfit("it lacks the feature ping, so its time could not be measured"));
        }
        let variants = self.features.get("variants").map_or("", String::as_str);
        if variant == Variant::Chess960 && !variants.split(',').any(|it| it.trim() == CHESS960) {
            return Err(pipes.unfit(format!("it lacks the variant {CHESS960}, which is Chess960")));
        }
        for command in
            option::commands(&pipes.name, &self.options, options, Announced::set_in_xboard)?
        {
            pipes.send(&command)?;
        }
        self.synchronise(pipes, pipes.first_patience()).map(drop)
    }

    /// Reads and answers the engine's features.
    fn negotiate(&mut self, pipes: &mut Pipes) -> Result<(), Fault> {
        let mut answers =
            pipes.greet("xboard\nprotover 2", "feature", pipes.greeting_patience(), |line| {
                self.note(&line.text)
            })?;
        let begun = now();
        loop {
            answers.iter().try_for_each(|answer| pipes.send(answer))?;
            if self.has("done", "1") {
                return Ok(());
            }
            let is_loading = self.has("done", "0");
            let wait = if is_loading { LOADING_WAIT.max(pipes.patience) } else { FEATURES_WAIT };
            let left = (begun + wait).saturating_duration_since(now());
            answers = match pipes.await_line("feature done=1", left, |line| self.note(&line.text)) {
                Err(Fault::Hang { .. } | Fault::Starved { .. }) if !is_loading => return Ok(()),
                other => other?,
            };
        }
    }

    /// Reads a line such as `feature ping=1 option="Hash -spin 16 1 1024"`, and returns the answers to it.
    fn note(&mut self, line: &str) -> Option<Vec<String>> {
        let mut rest = line.strip_prefix("feature ")?;
        let mut answers = Vec::new();
        while let Some((name, after)) = rest.split_once('=') {
            let (text, end) = after.strip_prefix('"').map_or((after, ' '), |quoted| (quoted, '"'));
            let (value, after) = text.split_once(end).unwrap_or((text, ""));
            // Some engines leave out the quotes around a name with blanks.
            let name = name.split_whitespace().next_back().unwrap_or_default();
            let is_accepted = ACCEPTED.split(' ').any(|it| it == name);
            if is_accepted {
                self.features.insert(name.to_owned(), value.to_owned());
            }
            if self.options.len() < ANNOUNCED_MAX {
                self.options.extend(Announced::of_feature(name, value));
            }
            answers.push(format!("{} {name}", if is_accepted { "accepted" } else { "rejected" }));
            rest = after;
        }
        Some(answers)
    }

    fn has(&self, feature: &str, value: &str) -> bool {
        self.features.get(feature).is_some_and(|it| it == value)
    }

    /// Whether the process can play another game.
    pub(super) fn is_reusable(&self) -> bool {
        !self.has("reuse", "0")
    }

    pub(super) fn new_game(&mut self, pipes: &mut Pipes, variant: Variant) -> Result<(), Fault> {
        self.plies = None;
        pipes.send("new")?;
        if variant == Variant::Chess960 {
            pipes.send(&format!("variant {CHESS960}"))?;
        }
        // It thinks only in its turn, and shows its scores.
        pipes.send("force\neasy\npost")?;
        self.synchronise(pipes, pipes.patience).map(drop)
    }

    /// Returns the engine's refusal of an earlier command, if one was read.
    fn send_move(
        &mut self,
        pipes: &mut Pipes,
        played: &Played,
        variant: Variant,
    ) -> Result<Option<String>, Fault> {
        let prefix = if self.has("usermove", "1") { "usermove " } else { "" };
        if variant == Variant::Standard || !played.san.starts_with("O-O") {
            let text = if self.has("san", "1") { &played.san } else { &played.uci };
            return pipes.send(&format!("{prefix}{text}")).map(|()| None);
        }
        let earlier = self.synchronise(pipes, pipes.patience)?;
        pipes.send(&format!("{prefix}{}", played.san.trim_end_matches(['+', '#'])))?;
        // The protocol has `O-O` for Chess960, but Fairy-Stockfish 11 takes only the notation of UCI.
        if self.synchronise(pipes, pipes.patience)?.is_some() {
            pipes.send(&format!("{prefix}{}", played.uci))?;
        }
        Ok(earlier)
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
                if !self.has("setboard", "1") {
                    return Err(
                        pipes.unfit("it lacks the feature setboard, which an opening book needs")
                    );
                }
                // Periods count from this position, and some engines would take them from the move number.
                let unnumbered = fen.rsplit_once(' ').map_or(fen, |(fields, _)| fields);
                pipes.send(&format!("setboard {unnumbered} 1"))?;
            }
            pipes.send(&level(limit))?;
        }
        let mut refusal = None;
        for played in game.played().iter().skip(self.plies.unwrap_or(0)) {
            refusal = self.send_move(pipes, played, game.variant())?.or(refusal);
        }
        // The engine makes its own move on its board.
        let is_first = self.plies.replace(game.plies() + 1).is_none();
        let refusal = self.synchronise(pipes, pipes.patience)?.or(refusal);
        // Later an engine could escape a loss by refusing a move.
        if is_first && let Some(refusal) = refusal {
            return Err(pipes.unfit(format!("it refuses the limit or the opening: {refusal:.200}")));
        }
        let [white, black] = clocks.map(|clock| (clock.left.as_millis() / 10).max(1));
        let [own, other] =
            if game.side_to_move() == Color::White { [white, black] } else { [black, white] };
        Ok(if matches!(limit, Limit::Clock { .. }) && !self.has("time", "0") {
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
        let pong = format!("pong {}", self.pings);
        let mut refusal = None;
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
            let seconds = if base_ms == 0 { increment_ms } else { base_ms }.div_ceil(1_000);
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
        // The older form: `12. ... e7e5`.
        number if number.trim_end_matches('.').parse::<u16>().is_ok() => {
            words.next().filter(|it| *it == "...").and(words.next())
        }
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
        assert!(state.has("ping", "1") && state.has("done", "1") && !state.has("san", "1"));
        assert_eq!(state.options[0].set_in_xboard("200").unwrap(), "option Resign Threshold=200");
        assert!(state.options[0].set_in_xboard("199").is_err());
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
            let line = String::from_utf8_lossy(bytes);
            let mut state = XBoard::default();
            state.note(&line);
            move_in(&line).is_some_and(|text| Game::default().play_lenient(text).is_ok())
                || !state.options.is_empty()
        });
    }
}
