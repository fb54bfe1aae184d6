//! The Universal Chess Interface.

use std::time::Duration;

use ringrift_wire::pair::{EngineOptions, Limit};
use ringrift_wire::rules::Variant;

use super::fault::Fault;
use super::option::{self, Announced};
use super::pipes::Pipes;
use super::time_control::Clock;
use crate::chess::Game;

/// Characters of an engine's words that an error shows.
const WORDS_SHOWN: usize = 200;
/// With this option, an engine reads and writes castling as the king's move onto the rook.
const CHESS960: &str = "UCI_Chess960";
/// With this option, engines such as Fairy-Stockfish play other games.
const VARIANT: &str = "UCI_Variant";

/// Whether the engine will be in that mode. Users may set it in standard chess too.
pub(super) fn is_chess960(options: &EngineOptions, variant: Variant) -> bool {
    let given = options.iter().rfind(|(name, _)| name.eq_ignore_ascii_case(CHESS960));
    variant == Variant::Chess960 || given.is_some_and(|(_, value)| value == "true" || value == "1")
}

pub(super) fn shake_hands(
    pipes: &mut Pipes,
    options: &EngineOptions,
    variant: Variant,
) -> Result<(), Fault> {
    if let Some(other) = other_game(options, variant) {
        return Err(pipes.unfit(format!(
            "the built-in runner judges only chess and --variant chess960, but {VARIANT} is {other:?}. \
             The runner in examples/variants judges other variants and shogi"
        )));
    }
    let announced = await_uciok(pipes)?;
    for command in option::commands(&pipes.name, &announced, options, Announced::set)? {
        pipes.send(&command)?;
    }
    if variant == Variant::Chess960 {
        if !announced.iter().any(|option| option.is_named(CHESS960)) {
            return Err(
                pipes.unfit(format!("it lacks the option {CHESS960}, which Chess960 needs"))
            );
        }
        pipes.send(&format!("setoption name {CHESS960} value true"))?;
    }
    synchronise(pipes, pipes.first_patience())
}

/// The variant that the options choose, if the rules of this one would misjudge it.
fn other_game(options: &EngineOptions, variant: Variant) -> Option<&str> {
    let (_, chosen) = options.iter().rfind(|(name, _)| name.eq_ignore_ascii_case(VARIANT))?;
    let is_judged = match chosen.to_ascii_lowercase().as_str() {
        "chess" | "normal" | "standard" => true,
        "chess960" | "fischerandom" => is_chess960(options, variant),
        _ => false,
    };
    if is_judged { None } else { Some(chosen) }
}

fn await_uciok(pipes: &mut Pipes) -> Result<Vec<Announced>, Fault> {
    let mut announced = Vec::new();
    let mut said = None;
    let outcome = pipes.greet("uci", "uciok", pipes.greeting_patience(), |line| {
        if announced.len() < option::ANNOUNCED_MAX {
            announced.extend(Announced::parse(&line.text));
        }
        if said.is_none() && !line.text.is_empty() {
            said = Some(line.text.chars().take(WORDS_SHOWN).collect::<String>());
        }
        (line.text == "uciok").then_some(())
    });
    match (outcome, said) {
        (Ok(()), _) => Ok(announced),
        (Err(Fault::Hang { engine, .. }), Some(said)) => Err(Fault::NotUci { engine, said }),
        (Err(fault), _) => Err(fault),
    }
}

pub(super) fn new_game(pipes: &mut Pipes) -> Result<(), Fault> {
    pipes.send("ucinewgame")?;
    synchronise(pipes, pipes.patience)
}

/// Tells the engine the game, and returns the command that makes it think.
pub(super) fn prepare(
    pipes: &mut Pipes,
    game: &Game,
    limit: Limit,
    clocks: [Clock; 2],
    is_chess960: bool,
) -> Result<String, Fault> {
    let start = game.start().map_or_else(|| "startpos".to_owned(), |fen| format!("fen {fen}"));
    let gap = if game.plies() == 0 { "" } else { " moves " };
    let moves =
        game.played().iter().map(|it| if is_chess960 { &*it.uci_chess960 } else { &*it.uci });
    pipes.send(&format!("position {start}{gap}{}", Vec::from_iter(moves).join(" ")))?;
    // Reads all remaining output first, so that a late second reply to the previous question is not
    // taken for the reply to this one.
    synchronise(pipes, pipes.patience)?;
    Ok(match limit {
        Limit::Nodes(nodes) => format!("go nodes {nodes}"),
        Limit::Depth(depth) => format!("go depth {depth}"),
        Limit::MovetimeMs(ms) => format!("go movetime {ms}"),
        Limit::Clock { .. } => {
            let [white, black] = clocks.map(|clock| clock.left.as_millis().max(1));
            let [more_white, more_black] = clocks.map(|clock| clock.increment.as_millis());
            let to_go = clocks[game.side_to_move() as usize].moves_to_go();
            let to_go = to_go.map(|moves| format!(" movestogo {moves}")).unwrap_or_default();
            format!("go wtime {white} btime {black} winc {more_white} binc {more_black}{to_go}")
        }
    })
}

/// The move in a line of the engine, if the line has one.
pub(super) fn move_in(line: &str) -> Option<&str> {
    let mut words = line.split_ascii_whitespace();
    (words.next() == Some("bestmove")).then(|| words.next().unwrap_or_default())
}

pub(super) fn synchronise(pipes: &mut Pipes, patience: Duration) -> Result<(), Fault> {
    pipes.send("isready")?;
    pipes.await_line("readyok", patience, |line| (line.text == "readyok").then_some(()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzzed_moves_of_uci_are_played_or_refused() {
        ringrift_support::fuzz::check(
            &["bestmove e2e4 ponder e7e5", "bestmove g1f3"],
            20_000,
            |bytes| {
                move_in(&String::from_utf8_lossy(bytes))
                    .is_some_and(|text| Game::default().play(text).is_ok())
            },
        );
    }
}
