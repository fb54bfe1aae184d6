//! The runner's connection to a chess engine, by UCI or by the protocol of XBoard.
//!
//! Every kind of failure has its own [`Fault`], which tells whether the engine or its machine is at fault.

use std::time::{Duration, Instant};

use effort::Effort;
pub use fault::Fault;
use pipes::Pipes;
use ringrift_spec::play::runner_option::{is_for_the_runner, is_xboard};
use ringrift_spec::play::stored;
use ringrift_wire::pair::{Contestant, EngineOptions, Limit, PairSpec};
use ringrift_wire::rules::Variant;
pub use search::{Evaluation, SearchInfo};
pub use time_control::Clock;
use xboard::XBoard;

use crate::chess::{Game, NotLegal};
use crate::clock::now;
use crate::group::Group;

pub mod dialogue;
mod effort;
mod fault;
pub mod option;
pub mod output;
pub mod pipes;
mod search;
mod starvation;
mod time_control;
mod uci;
mod xboard;

/// The text of a [`Reply`] by which an engine gives up. A move of UCI has no blank.
pub const RESIGNS: &str = "it resigns";
/// The same for the claim of a draw.
pub const CLAIMS_DRAW: &str = "it claims a draw";
/// Time beyond its limit and margin after which an engine is told to stop. It is long enough to tell a late engine from
/// a busy machine.
const STOP_AFTER: Duration = Duration::from_secs(1);
/// The move time of a warm-up search. With much less, some engines move without a search.
const WARM_UP_MS: u64 = 20;
/// A clock that gives a search of about that length. It is also the shortest move time of XBoard.
const WARM_UP_CLOCK_MS: u64 = 1_000;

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
    /// The engine's account of its search.
    pub info: SearchInfo,
}

/// A position that no engine has in its book, so that it must search.
pub(crate) fn out_of_book(variant: Variant) -> Game {
    let mut game = Game::new(variant);
    let played =
        "e2e4 e7e5 a2a3 h7h6 g1f3 b8c6 h2h3 a7a6".split(' ').try_for_each(|it| game.play(it));
    debug_assert!(played.is_ok());
    game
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
    has_moved: bool,
    variant: Variant,
    /// Whether it castles as in Chess960.
    is_chess960: bool,
    time_margin: Duration,
    effort: Effort,
}

impl Engine {
    /// Starts the process of a contestant. [`Self::shake_hands`] must follow.
    ///
    /// # Errors
    /// [`Fault::CannotStart`]: the system has no process or no thread left.
    pub fn start(group: &Group, contestant: &Contestant, spec: &PairSpec) -> Result<Self, Fault> {
        let Contestant { name, argv, options, limit } = contestant;
        let patience = Duration::from_millis(spec.reply_timeout_ms);
        let pipes = Pipes::start(group, name, argv, patience, spec.rules.log_dialogue)?;
        Ok(Self {
            pipes,
            limit: *limit,
            xboard: is_xboard(options).then(XBoard::default),
            is_ready: false,
            has_moved: false,
            variant: spec.rules.variant,
            is_chess960: uci::is_chess960(options, spec.rules.variant),
            time_margin: Duration::from_millis(spec.time_margin_ms),
            effort: Effort::default(),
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
            None => uci::shake_hands(&mut self.pipes, options, self.variant)?,
            Some(xboard) => {
                xboard.shake_hands(&mut self.pipes, options, self.limit, self.variant)?
            }
        }
        self.warm_up()?;
        self.is_ready = true;
        Ok(())
    }

    /// Gives a timed engine a search that does not count. Some load their net only then.
    fn warm_up(&mut self) -> Result<(), Fault> {
        let short = match self.limit {
            Limit::Nodes(_) | Limit::Depth(_) => return Ok(()),
            _ if !self.is_reusable() => return Ok(()),
            Limit::MovetimeMs(_) if self.xboard.is_some() => Limit::MovetimeMs(WARM_UP_CLOCK_MS),
            Limit::MovetimeMs(_) => Limit::MovetimeMs(WARM_UP_MS),
            Limit::Clock { .. } => {
                Limit::Clock { base_ms: WARM_UP_CLOCK_MS, increment_ms: 0, moves: 0 }
            }
        };
        let game = out_of_book(self.variant);
        let clock = Clock::new(short, 0).unwrap_or_default();
        let usual = (self.limit, self.pipes.patience);
        self.limit = short;
        self.pipes.patience = self.pipes.first_patience();
        let reply = self.new_game().and_then(|()| self.think(&game, [clock; 2], now()));
        (self.limit, self.pipes.patience) = usual;
        reply.map(drop)
    }

    /// Sets the limit of its next games.
    pub fn set_limit(&mut self, limit: Limit) {
        self.limit = limit;
    }

    /// Makes the engine forget all games before this one.
    ///
    /// # Errors
    /// [`Fault::Crash`] or [`Fault::Hang`].
    pub fn new_game(&mut self) -> Result<(), Fault> {
        self.pipes.forget_processes();
        match &mut self.xboard {
            None => uci::new_game(&mut self.pipes),
            Some(xboard) => xboard.new_game(&mut self.pipes, self.variant),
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

    /// Asks for a move in a game. `clocks` are those of White and Black. Without a time limit, the engine may think until
    /// `deadline`, as long as it reports on its search.
    ///
    /// # Errors
    /// Any [`Fault`]. A late reply is returned, and the caller judges it.
    pub fn think(
        &mut self,
        game: &Game,
        clocks: [Clock; 2],
        deadline: Instant,
    ) -> Result<Reply, Fault> {
        let question = match &mut self.xboard {
            None => uci::prepare(&mut self.pipes, game, self.limit, clocks, self.is_chess960)?,
            Some(xboard) => xboard.prepare(&mut self.pipes, game, self.limit, clocks)?,
        };
        let allowed = match self.limit {
            Limit::Nodes(_) | Limit::Depth(_) => None,
            Limit::MovetimeMs(ms) => Some(Duration::from_millis(ms)),
            Limit::Clock { .. } => Some(clocks[game.side_to_move() as usize].left),
        };
        // Without a move time no reply is late, so there is nothing to excuse.
        let waits = allowed.map(|_| self.pipes.waits());
        let asked = now();
        let mut info = SearchInfo::default();
        self.pipes.send(&question)?;
        let (text, at) = match allowed {
            Some(allowed) => self.await_timed_move(allowed, &mut info)?,
            None => self.await_move(self.pipes.patience, Some(deadline), &mut info)?,
        };
        let took = at.saturating_duration_since(asked);
        let starved = waits.map_or(Duration::ZERO, |waits| self.pipes.waits().since(&waits, took));
        self.effort.add(self.limit, &info);
        self.has_moved = true;
        Ok(Reply { text, took, starved, info })
    }

    fn await_timed_move(
        &mut self,
        allowed: Duration,
        info: &mut SearchInfo,
    ) -> Result<(String, Instant), Fault> {
        match self.await_move(allowed + self.time_margin + STOP_AFTER, None, info) {
            Err(Fault::Hang { .. } | Fault::Starved { .. }) => {}
            other => return other,
        }
        self.pipes.send(if self.xboard.is_some() { "?" } else { "stop" })?;
        self.await_move(self.pipes.patience, None, info).map_err(|fault| match fault {
            Fault::Hang { engine, said, .. } => {
                Fault::Overtime { engine, allowed_ms: allowed.as_millis(), said }
            }
            other => other,
        })
    }

    /// Returns a move and the time of its arrival. Before `renewed_until`, each report on the search restarts the wait.
    fn await_move(
        &mut self,
        patience: Duration,
        renewed_until: Option<Instant>,
        info: &mut SearchInfo,
    ) -> Result<(String, Instant), Fault> {
        let is_uci = self.xboard.is_none();
        let awaited = if is_uci { "bestmove" } else { "move" };
        loop {
            let moved = self.pipes.await_line(awaited, patience, |line| {
                let text = line.text.as_str();
                let is_report = if is_uci { info.read_uci(text) } else { info.read_xboard(text) };
                if is_report {
                    return renewed_until.is_some_and(|end| line.at < end).then_some(None);
                }
                let moved = if is_uci { uci::move_in(text) } else { xboard::move_in(text) }?;
                Some(Some((moved.to_owned(), line.at)))
            })?;
            if let Some(moved) = moved {
                return Ok(moved);
            }
            // Later an engine could escape a loss in this way.
            if !self.has_moved && effort::is_runaway(self.limit, info) {
                let limit = stored::Limit::from(self.limit);
                return Err(self
                    .pipes
                    .unfit(format!("it ignores the limit {limit}; give a depth or a time")));
            }
        }
    }

    /// Plays its reply, in any notation that its protocol and mode allow.
    ///
    /// # Errors
    /// The text is no legal move.
    pub fn play(&self, game: &mut Game, text: &str) -> Result<(), NotLegal> {
        if self.xboard.is_some() || self.is_chess960 {
            game.play_lenient(text)
        } else {
            game.play(text)
        }
    }

    /// Tells it the result, such as `1-0 {checkmate}`, and returns the warnings about its game.
    pub fn end_game(&mut self, result: &str) -> Vec<String> {
        if self.xboard.is_some() {
            // The game is decided. An engine that does not read fails at the next one.
            let _ = self.pipes.send(&format!("force\nresult {result}"));
        }
        let errors = self.pipes.take_errors();
        let name = &self.pipes.name;
        let limit = stored::Limit::from(self.limit);
        let ignored = std::mem::take(&mut self.effort).deviation(self.limit).map(|deviation| {
            format!(
                "{name} seems to ignore the limit {limit}: it reports {deviation} for most moves"
            )
        });
        ignored
            .into_iter()
            .chain(errors.iter().map(|line| format!("{name} says: {line}")))
            .collect()
    }

    /// Whether its process can play another game.
    #[must_use]
    pub fn is_reusable(&self) -> bool {
        self.xboard.as_ref().is_none_or(XBoard::is_reusable)
    }

    /// The process of the engine.
    pub fn pipes(&mut self) -> &mut Pipes {
        &mut self.pipes
    }
}
