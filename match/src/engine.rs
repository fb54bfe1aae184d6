//! The runner's connection to a chess engine, by UCI or by the protocol of XBoard.
//!
//! Every kind of failure has its own [`Fault`], which tells whether the engine or its machine is at fault.

use std::time::Duration;

use cozy_chess::Color;
pub use fault::Fault;
use pipes::Pipes;
use ringrift_core::run::runner_option::{is_for_the_runner, is_xboard};
use ringrift_wire::pair::{Contestant, EngineOptions, Limit};
use xboard::XBoard;

use crate::chess::Game;
use crate::clock::now;
use crate::group::Group;

mod fault;
pub mod option;
pub mod output;
pub mod pipes;
pub mod starvation;
mod uci;
mod xboard;

/// The text of a [`Reply`] by which an engine gives up. A move of UCI has no blank.
pub const RESIGNS: &str = "it resigns";
/// The same for the claim of a draw.
pub const CLAIMS_DRAW: &str = "it claims a draw";

/// The reply of an engine to `go`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// Its move, unchecked; empty when it named none.
    pub text: String,
    /// From `go` to `bestmove`.
    pub took: Duration,
    /// The part of it for which the machine, not the engine, is to blame: the engine or the runner
    /// waited for a processor. Only known, and only needed, under a move time.
    pub starved: Duration,
}

/// The clock of a player.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Clock {
    /// The time that is left for all its moves.
    pub left: Duration,
    /// The time that each move adds.
    pub increment: Duration,
}

/// A running engine. Dropping it kills its process.
#[derive(Debug)]
pub struct Engine {
    pipes: Pipes,
    limit: Limit,
    /// `None` for UCI, which needs no state.
    xboard: Option<XBoard>,
    /// Whether it has shaken hands.
    is_ready: bool,
}

impl Engine {
    /// Starts the process of a contestant. [`Self::shake_hands`] must follow.
    ///
    /// # Errors
    /// [`Fault::CannotStart`]: the system has no process or no thread left.
    pub fn start(
        group: &Group,
        contestant: &Contestant,
        patience: Duration,
    ) -> Result<Self, Fault> {
        let Contestant { name, argv, options, limit } = contestant;
        let pipes = Pipes::start(group, name, argv, patience)?;
        Ok(Self {
            pipes,
            limit: *limit,
            xboard: is_xboard(options).then(XBoard::default),
            is_ready: false,
        })
    }

    /// Starts the protocol and sets the options. An option that the engine did not announce is refused
    /// here. Engines silently ignore such an option, and would play with other settings than the report
    /// says.
    ///
    /// # Errors
    /// Any [`Fault`].
    pub fn shake_hands(&mut self, options: &EngineOptions) -> Result<(), Fault> {
        if self.is_ready {
            return Ok(());
        }
        let own = options.iter().filter(|(name, value)| !is_for_the_runner(name, value));
        let options =
            &EngineOptions::from_iter(own.map(|(name, value)| (name.clone(), value.clone())));
        match &mut self.xboard {
            None => uci::shake_hands(&mut self.pipes, options)?,
            Some(xboard) => xboard.shake_hands(&mut self.pipes, options, self.limit)?,
        }
        self.is_ready = true;
        Ok(())
    }

    /// Makes the engine forget all games before this one.
    ///
    /// # Errors
    /// [`Fault::Crash`] or [`Fault::Hang`].
    pub fn new_game(&mut self) -> Result<(), Fault> {
        match &mut self.xboard {
            None => uci::new_game(&mut self.pipes),
            Some(xboard) => xboard.new_game(&mut self.pipes),
        }
    }

    /// Whether it is alive and replies in time.
    pub fn replies(&mut self) -> bool {
        let patience = self.pipes.patience;
        match &mut self.xboard {
            None => uci::synchronise(&mut self.pipes, patience).is_ok(),
            Some(xboard) => xboard.synchronise(&mut self.pipes, patience).is_ok(),
        }
    }

    /// Asks for a move in a game. `clocks` are those of White and Black.
    ///
    /// # Errors
    /// [`Fault::Crash`] or [`Fault::Hang`]. A late reply is returned, and the caller judges it.
    pub fn think(&mut self, game: &Game, clocks: [Clock; 2]) -> Result<Reply, Fault> {
        let Self { pipes, limit, xboard, is_ready: _ } = self;
        let (question, awaited, move_in): (_, _, fn(&str) -> Option<&str>) = match xboard {
            None => (uci::prepare(pipes, game, *limit, clocks)?, "bestmove", uci::move_in),
            Some(xboard) => (xboard.prepare(pipes, game, *limit, clocks)?, "move", xboard::move_in),
        };
        let allowed = match *limit {
            Limit::Nodes(_) | Limit::Depth(_) => None,
            Limit::MovetimeMs(ms) => Some(Duration::from_millis(ms)),
            Limit::Clock { .. } => {
                Some(clocks[usize::from(game.side_to_move() == Color::Black)].left)
            }
        };
        // Without a move time no reply is late, so there is nothing to excuse.
        let waits = allowed.map(|_| pipes.waits());
        let asked = now();
        pipes.send(&question)?;
        let (text, took) =
            pipes.await_line(awaited, allowed.unwrap_or_default() + pipes.patience, |line| {
                Some((move_in(&line.text)?.to_owned(), line.at.saturating_duration_since(asked)))
            })?;
        let starved = waits.map_or(Duration::ZERO, |waits| pipes.starved_since(&waits));
        Ok(Reply { text, took, starved })
    }

    /// The process of the engine.
    pub fn pipes(&mut self) -> &mut Pipes {
        &mut self.pipes
    }
}
