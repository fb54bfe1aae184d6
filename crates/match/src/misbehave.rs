//! An engine that breaks the protocol on purpose, so that what the runner does about it can be
//! rehearsed: by the tests, and by operators with `engine --misbehave KIND`.

use std::io::{self, BufRead, BufReader, Write};
use std::thread;
use std::time::Duration;

use clap::ValueEnum;

use crate::chess::Game;
use crate::engine::output::next_line;

/// The fault of the engine. Until then it plays the first legal move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Misbehaviour {
    /// Exits immediately, without output.
    ExitAtStart,
    /// Reads, but never writes.
    SilentHandshake,
    /// Replies to `uci` with other words.
    BadHandshake,
    /// Gets ready, and ends at its first `go`, as an engine does that has no network.
    NeverPlays,
    /// Ends at its first `go` in every position but the usual start.
    CrashInOpening,
    /// Never replies to its second `go`.
    Hang,
    /// Lives on with its standard input unread from its second `go` on.
    Deaf,
    /// Ends with exit status 3 and an error message at its second `go`.
    Crash,
    /// Ends by a signal at its second `go`.
    Abort,
    /// Is killed at its second `go`, as by a machine that is out of memory.
    Killed,
    /// Replies to its second `go` with an illegal move.
    Illegal,
    /// Replies to its second `go` without a move.
    NoMove,
    /// Replies to its second `go` after half a second.
    Late,
    /// Replies to everything twice, so that one reply is always outdated.
    Stale,
    /// Writes thousands of lines, one of them a megabyte long, before each move.
    Flood,
    /// Writes without an end at its second `go`, and never a move.
    Torrent,
}

/// The number of the `go` that triggers the fault. The game has started before it.
const FAULTY_GO: u32 = 2;
/// Far beyond any sensible margin, far below any sensible timeout.
const LATE_BY: Duration = Duration::from_millis(500);
/// Lines of a flood: more than a runner should ever keep.
const FLOOD_LINES: u32 = 5_000;
/// The longest line of a flood.
const FLOOD_LINE_BYTES: usize = 1 << 20;

/// Speaks UCI on standard input and output, up to the fault.
///
/// # Errors
/// When the output cannot be written, because its reader is gone.
pub fn serve(kind: Misbehaviour) -> io::Result<()> {
    if kind == Misbehaviour::ExitAtStart {
        std::process::exit(4);
    }
    let mut input = BufReader::new(io::stdin());
    let mut output = io::stdout();
    let mut game = Game::default();
    let mut asked = 0;
    while let Some(line) = next_line(&mut input)? {
        let (command, rest) = line.split_once(' ').unwrap_or((line.as_str(), ""));
        match command {
            _ if kind == Misbehaviour::SilentHandshake => {}
            "uci" if kind == Misbehaviour::BadHandshake => {
                writeln!(output, "Error: unknown command: uci")?
            }
            "uci" => writeln!(output, "id name misbehaving\nuciok")?,
            "isready" => writeln!(output, "readyok")?,
            "position" => game = replayed(rest),
            "go" => {
                asked += 1;
                let never_plays = kind == Misbehaviour::NeverPlays;
                if never_plays || (kind == Misbehaviour::CrashInOpening && game.plies() > 0) {
                    std::process::exit(5);
                }
                if asked >= FAULTY_GO {
                    misbehave(kind, &mut input, &mut output)?;
                }
                answer(kind, asked, &game, &mut output)?;
            }
            "quit" => break,
            _ => {}
        }
        output.flush()?;
    }
    Ok(())
}

fn replayed(arguments: &str) -> Game {
    let (start, moves) = arguments.split_once("moves ").unwrap_or((arguments, ""));
    let position = start.strip_prefix("fen ").map(Game::from_position);
    let mut game = position.and_then(Result::ok).unwrap_or_default();
    for text in moves.split_ascii_whitespace() {
        if game.play(text).is_err() {
            break;
        }
    }
    game
}

/// The fault before the reply, if there will be a reply.
fn misbehave(
    kind: Misbehaviour,
    input: &mut impl BufRead,
    output: &mut impl Write,
) -> io::Result<()> {
    match kind {
        Misbehaviour::Hang => {
            while next_line(input)?.is_some() {}
            Ok(())
        }
        Misbehaviour::Deaf => loop {
            thread::park();
        },
        Misbehaviour::Crash => {
            writeln!(io::stderr(), "assertion failed: the board is on the table")?;
            std::process::exit(3);
        }
        Misbehaviour::Abort => std::process::abort(),
        Misbehaviour::Killed => {
            rustix::process::kill_process(
                rustix::process::getpid(),
                rustix::process::Signal::KILL,
            )?;
            loop {
                thread::park();
            }
        }
        Misbehaviour::Late => {
            thread::sleep(LATE_BY);
            Ok(())
        }
        Misbehaviour::Torrent => loop {
            writeln!(output, "{:>1000}", "and another thing")?;
        },
        Misbehaviour::ExitAtStart
        | Misbehaviour::SilentHandshake
        | Misbehaviour::BadHandshake
        | Misbehaviour::NeverPlays
        | Misbehaviour::CrashInOpening
        | Misbehaviour::Illegal
        | Misbehaviour::NoMove
        | Misbehaviour::Stale
        | Misbehaviour::Flood => Ok(()),
    }
}

fn answer(kind: Misbehaviour, asked: u32, game: &Game, output: &mut impl Write) -> io::Result<()> {
    if kind == Misbehaviour::Flood {
        for number in 0..FLOOD_LINES {
            writeln!(output, "by the way, {number}")?;
            writeln!(io::stderr(), "and furthermore, {number}")?;
        }
        writeln!(output, "{}", "x".repeat(FLOOD_LINE_BYTES))?;
    }
    let legal = game.legal_moves();
    let first = legal.first().map_or("0000", String::as_str);
    match kind {
        Misbehaviour::Illegal if asked >= FAULTY_GO => writeln!(output, "bestmove e1e8"),
        Misbehaviour::NoMove if asked >= FAULTY_GO => writeln!(output, "bestmove (none)"),
        Misbehaviour::Stale => writeln!(output, "bestmove {first}\nbestmove {first}"),
        Misbehaviour::ExitAtStart
        | Misbehaviour::SilentHandshake
        | Misbehaviour::BadHandshake
        | Misbehaviour::NeverPlays
        | Misbehaviour::CrashInOpening
        | Misbehaviour::Hang
        | Misbehaviour::Deaf
        | Misbehaviour::Crash
        | Misbehaviour::Abort
        | Misbehaviour::Killed
        | Misbehaviour::Illegal
        | Misbehaviour::NoMove
        | Misbehaviour::Late
        | Misbehaviour::Flood
        | Misbehaviour::Torrent => writeln!(output, "bestmove {first}"),
    }
}
