//! Plays a pair: two games from one opening, sides swapped, one after the other, so that a pair
//! needs one core.

mod adjudication;
mod bench;
mod end;
mod speed;
mod warm;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use adjudication::Adjudicator;
use cozy_chess::Color;
use end::End;
use ringrift_spec::play::stored::{clock_time, game_time};
use ringrift_spec::time::Span;
use ringrift_wire::pair::{Contestant, Ending, GameReport, Limit, PairReport, PairSpec, Score};
pub use warm::WarmEngines;

use crate::chess::{Game, cannot_force_mate};
use crate::clock::{now, today};
use crate::engine::{CLAIMS_DRAW, Clock, Engine, Fault, RESIGNS, Reply};
use crate::group::Group;
use crate::launcher::ENGINE_NICE;
use crate::pgn::{self, Header, Winner};

/// Largest excused delay of a reply that waited for a processor. Beyond it, the engine had too little of
/// its time for the game to count.
const STARVED_MAX: Duration = Duration::from_millis(100);
/// Number of times that a killed engine is started again. An engine that is killed more often is at fault
/// itself, for example because it needs too much memory.
const REVIVALS_MAX: u8 = 3;
/// Warnings of a pair. Both engines may report several errors in each game.
const WARNINGS_MAX: usize = 8;

/// Plays a pair from the openings of its games and returns the report. There is a report whatever an engine does.
///
/// A pair only counts as a whole. If the first game has no score, the second one is not played, and the
/// report says so.
///
/// Reuses the engines in `warm`. Puts the engines back there if both games had a score, and no engine failed or was killed.
#[must_use]
pub fn play(spec: &PairSpec, openings: [&Game; 2], warm: &mut Option<WarmEngines>) -> PairReport {
    let [opening, second] = openings;
    let started = now();
    let mut warnings = Vec::new();
    let (bench, played) = match bench::prove(spec) {
        Ok(counts) => (counts, play_or_try(spec, openings, warm, &mut warnings)),
        Err(cause) => (BTreeMap::new(), Err(End::blameless(Ending::Infrastructure, &cause))),
    };
    let mut games = played.unwrap_or_else(|end| vec![report(spec, 0, opening, opening, end)]);
    if games.len() == 1 {
        games.push(report(spec, 1, second, second, End::not_played()));
    }
    PairReport {
        index: spec.index,
        position: opening.start().map(ToOwned::to_owned),
        opening: opening.played().iter().map(|played| played.uci.clone()).collect(),
        games,
        warnings,
        bench,
        wall_ms: u64::try_from(now().saturating_duration_since(started).as_millis())
            .unwrap_or(u64::MAX),
    }
}

/// An error is the reason why no game began.
fn play_or_try(
    spec: &PairSpec,
    openings: [&Game; 2],
    warm: &mut Option<WarmEngines>,
    warnings: &mut Vec<String>,
) -> Result<Vec<GameReport>, End> {
    match (speed::scaled(spec, warnings), &spec.trial) {
        (Ok(scaled), None) => Ok(play_games(&scaled, openings, warm, warnings)),
        (Ok(_) | Err(Fault::Killed { .. } | Fault::Starved { .. }), Some(further)) => {
            first_unready(spec, further).map_or(Ok(Vec::new()), Err)
        }
        (Err(fault), _) => Err(End { at_fault: None, ..End::not_ready(0, &fault, 0) }),
    }
}

/// Tries the engines, and returns the fault of the first that does not get ready. A fault of the machine says nothing about an
/// engine.
///
/// The two engines of the pair start together. Further ones start alone: together they could need more memory than any game.
fn first_unready(spec: &PairSpec, further: &[Contestant]) -> Option<End> {
    [spec.contestants.as_slice()].into_iter().chain(further.chunks(1)).find_map(|contestants| {
        let group = Group::open(niceness(spec)).ok()?;
        let engines = Vec::from_iter(contestants.iter().map(|it| Engine::start(&group, it, spec)));
        let fault = engines
            .into_iter()
            .zip(contestants)
            .filter_map(|(engine, contestant)| {
                engine.and_then(|it| get_ready(it, contestant)).err()
            })
            .filter(|fault| !matches!(fault, Fault::Killed { .. } | Fault::Starved { .. }))
            .find(|fault| !is_fault_of_values(fault, spec))?;
        Some(End { at_fault: None, ..End::not_ready(0, &fault, 0) })
    })
}

/// Plays up to the first game without a score.
fn play_games(
    spec: &PairSpec,
    openings: [&Game; 2],
    warm: &mut Option<WarmEngines>,
    warnings: &mut Vec<String>,
) -> Vec<GameReport> {
    let mut games = Vec::new();
    let reused = warm.take().and_then(|warm| warm.for_pair(spec));
    let mut players = reused.map(|(engines, group)| Players::new(spec, engines, group));
    for (number, opening) in (0..).zip(openings) {
        let mut game = opening.clone();
        let end = match players.take().map_or_else(|| Players::start(spec, number), Ok) {
            Err(end) => end,
            Ok(mut ready) => {
                let end = ready.play_game(number, &mut game);
                let had_all_moved = number > 0 || game.plies() >= opening.plies() + 2;
                let end = if had_all_moved { end } else { unless_it_never_plays(end, spec) };
                let outcome = winner(end.score(to_move(number, &game)), number);
                let result = pgn::result(outcome, end.ending, end.adjudication.is_some());
                for warning in ready.engines.iter_mut().flat_map(|engine| engine.end_game(&result))
                {
                    if warnings.len() < WARNINGS_MAX && !warnings.contains(&warning) {
                        warnings.push(warning);
                    }
                }
                // If one engine cannot continue, both are started again.
                if !end.is_engine_lost && ready.engines.iter().all(Engine::is_reusable) {
                    players = Some(ready);
                }
                end
            }
        };
        let report = report(spec, number, opening, &game, end);
        let is_scored = report.score.is_some();
        games.push(report);
        if !is_scored {
            break;
        }
    }
    if let Some(Players { spec: _, engines, revivals_left, clocks: _, group }) = players {
        let is_sound = revivals_left == [REVIVALS_MAX; 2]
            && games.iter().all(|game| game.score.is_some() && game.at_fault.is_none());
        let engines = WarmEngines::new(spec, engines, group);
        // Otherwise they are dropped here, and so they quit.
        if is_sound {
            *warm = Some(engines);
        }
    }
    games
}

/// An engine failed before both had moved. Some load their network with the first move only, and end
/// when there is none: those never got ready either. One that can play elsewhere has lost.
fn unless_it_never_plays(end: End, spec: &PairSpec) -> End {
    let has_failed = end.is_engine_lost && end.ending != Ending::Infrastructure;
    let never_plays = has_failed
        && end.at_fault.is_some_and(|player| {
            if spec.control.is_some() {
                !plays_with_some_values(spec)
            } else {
                !can_play(spec, &spec.contestants[usize::from(player)])
            }
        });
    if never_plays { End { ending: Ending::Infrastructure, ..end } } else { end }
}

/// Whether an engine that is being tuned has broken down before a game, although it plays here with other values.
fn is_fault_of_values(fault: &Fault, spec: &PairSpec) -> bool {
    matches!(fault, Fault::Crash { .. } | Fault::Hang { .. })
        && spec.control.is_some()
        && plays_with_some_values(spec)
}

fn plays_with_some_values(spec: &PairSpec) -> bool {
    spec.control.iter().chain(&spec.contestants).any(|contestant| can_play(spec, contestant))
}

/// Whether a contestant makes a move in the usual start position.
fn can_play(spec: &PairSpec, contestant: &Contestant) -> bool {
    let Ok(group) = Group::open(niceness(spec)) else { return false };
    let clocks = [Clock::new(contestant.limit, 0).unwrap_or_default(); 2];
    let game = Game::new(spec.rules.variant);
    let deadline = now() + game_budget(spec);
    let reply = begin(&group, spec, contestant)
        .and_then(|mut engine| engine.think(&game, clocks, deadline));
    reply.is_ok()
}

/// Starts a contestant's engine and makes it ready for a game.
fn begin(group: &Group, spec: &PairSpec, contestant: &Contestant) -> Result<Engine, Fault> {
    get_ready(Engine::start(group, contestant, spec)?, contestant)
}

fn get_ready(mut engine: Engine, contestant: &Contestant) -> Result<Engine, Fault> {
    engine.shake_hands(&contestant.options)?;
    engine.new_game()?;
    Ok(engine)
}

/// Both engines, ready to play.
struct Players<'a> {
    spec: &'a PairSpec,
    engines: [Engine; 2],
    revivals_left: [u8; 2],
    /// The clock of each player.
    clocks: [Clock; 2],
    /// Declared last, so that it is dropped last and kills all processes that the engines left.
    group: Group,
}

impl<'a> Players<'a> {
    fn new(spec: &'a PairSpec, engines: [Engine; 2], group: Group) -> Self {
        let clocks = [Clock::default(); 2];
        Self { spec, engines, revivals_left: [REVIVALS_MAX; 2], clocks, group }
    }

    /// Starts both engines for game `number`, 0 or 1.
    fn start(spec: &'a PairSpec, number: u8) -> Result<Self, End> {
        let group = Group::open(niceness(spec)).map_err(|error| {
            End::blameless(
                Ending::Infrastructure,
                &format!("cannot start a process for the engines: {error}"),
            )
        })?;
        let [first, second] = &spec.contestants;
        // Both engines load at the same time, since loading takes most of the time.
        let engines = [
            Engine::start(&group, first, spec)
                .map_err(|fault| End::not_ready(0, &fault, number))?,
            Engine::start(&group, second, spec)
                .map_err(|fault| End::not_ready(1, &fault, number))?,
        ];
        let mut players = Self::new(spec, engines, group);
        for player in 0..2 {
            let options = &spec.contestants[usize::from(player)].options;
            players.ask(player, |engine| engine.shake_hands(options)).map_err(|fault| {
                if is_fault_of_values(&fault, spec) {
                    End::by_fault(player, &fault)
                } else {
                    End::not_ready(player, &fault, number)
                }
            })?;
        }
        Ok(players)
    }

    /// Sends a question to an engine. If the engine is killed from outside, a new process continues from
    /// the same position. Starting a new game would forgive the engine a game that it was losing.
    fn ask<T>(
        &mut self,
        player: u8,
        question: impl Fn(&mut Engine) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let engine = &mut self.engines[usize::from(player)];
        let revivals_left = &mut self.revivals_left[usize::from(player)];
        let mut answer = question(engine);
        while *revivals_left > 0 && matches!(answer, Err(Fault::Killed { .. })) {
            *revivals_left -= 1;
            answer = begin(&self.group, self.spec, &self.spec.contestants[usize::from(player)])
                .and_then(|begun| {
                    *engine = begun;
                    question(engine)
                });
        }
        answer
    }

    fn play_game(&mut self, number: u8, game: &mut Game) -> End {
        for player in 0..2 {
            if let Err(fault) = self.ask(player, Engine::new_game) {
                return End::at_start(player, &fault);
            }
        }
        self.clocks = first_clocks(self.spec, number, game);
        let mut adjudicator = Adjudicator::default();
        let mut adjudication = None;
        let budget = game_budget(self.spec);
        let deadline = now() + budget;
        let mut spent = [Duration::ZERO; 2];
        // Each turn adds a ply, and the plies have a limit.
        loop {
            if let Some(ending) = game.ending() {
                return End::by_rule(ending);
            }
            if adjudication.is_some() {
                return End {
                    adjudication,
                    ..End::blameless(Ending::Rules, "adjudicated by score")
                };
            }
            if game.plies() >= usize::from(self.spec.plies_max) {
                return End::by_rule(Ending::PlyLimit);
            }
            let player = to_move(number, game);
            let asked = now();
            if asked >= deadline {
                return endless(self.spec, budget, spent);
            }
            adjudication = match self.make_move(number, game, deadline) {
                Ok(reply) => {
                    adjudicator.after_move(&self.spec.rules, game.board(), reply.info.score)
                }
                Err(end) => return end.unless_unwinnable(game),
            };
            spent[usize::from(player)] += since(asked);
        }
    }

    fn make_move(&mut self, number: u8, game: &mut Game, deadline: Instant) -> Result<Reply, End> {
        let player = to_move(number, game);
        let contestant = &self.spec.contestants[usize::from(player)];
        let [first, second] = self.clocks;
        let by_colour = if number == 0 { [first, second] } else { [second, first] };
        let reply = self
            .ask(player, |engine| engine.think(game, by_colour, deadline))
            .map_err(|fault| End::in_search(player, &fault, is_timed(contestant)))?;
        let used = reply.took.saturating_sub(reply.starved);
        let margin = Duration::from_millis(self.spec.time_margin_ms);
        match contestant.limit {
            Limit::Nodes(_) | Limit::Depth(_) => {}
            Limit::MovetimeMs(allowed) => {
                let allowed = Duration::from_millis(allowed);
                judge_time(player, &contestant.name, allowed, margin, &reply)?;
            }
            Limit::Clock { .. } => {
                let clock = &mut self.clocks[usize::from(player)];
                judge_time(player, &contestant.name, clock.left, margin, &reply)?;
                clock.press(used);
            }
        }
        let own_loss = if game.side_to_move() == Color::White { "0-1" } else { "1-0" };
        if reply.text == RESIGNS || reply.text.starts_with(own_loss) {
            return Err(End::by_rule(Ending::Rules));
        }
        if reply.text == CLAIMS_DRAW && cannot_force_mate(game.board()) {
            return Err(End::by_rule(Ending::InsufficientMaterial));
        }
        self.engines[usize::from(player)].play(game, &reply.text).map_err(|refused| {
            End::by(player, Ending::IllegalMove, &format!("{}: {refused}", contestant.name))
        })?;
        game.annotate(pgn::move_comment(&reply.info, used, self.spec.rules.pgn_nodes));
        Ok(reply)
    }
}

/// Engines on the clock are not made nice: they need their processor now.
fn niceness(spec: &PairSpec) -> i32 {
    if spec.contestants.iter().any(is_timed) { 0 } else { ENGINE_NICE }
}

fn is_timed(contestant: &Contestant) -> bool {
    matches!(contestant.limit, Limit::MovetimeMs(_) | Limit::Clock { .. })
}

/// A late reply loses the game, unless the machine caused the delay. Then the reply counts, or the game
/// does not.
fn judge_time(
    player: u8,
    name: &str,
    allowed: Duration,
    margin: Duration,
    reply: &Reply,
) -> Result<(), End> {
    let latest = allowed + margin;
    let is_engine_late = reply.took.saturating_sub(reply.starved) > latest;
    if !is_engine_late && reply.took <= latest + STARVED_MAX {
        return Ok(());
    }
    let detail = format!(
        "{name} took {} ms for a move, allowed were {} ms and a margin of {} ms; for {} ms of them \
         it waited for a CPU",
        reply.took.as_millis(),
        allowed.as_millis(),
        margin.as_millis(),
        reply.starved.as_millis(),
    );
    if is_engine_late {
        return Err(End::by(player, Ending::TimeLoss, &detail));
    }
    Err(End::blameless(Ending::Infrastructure, &detail))
}

/// The players' clocks after the opening. One without a clock gets a copy of its opponent's.
fn first_clocks(spec: &PairSpec, number: u8, opening: &Game) -> [Clock; 2] {
    let clock_of = |player: u8| {
        let moves = (opening.plies() + usize::from(player != to_move(number, opening))) / 2;
        Clock::new(spec.contestants[usize::from(player)].limit, moves)
    };
    let first = clock_of(0);
    let second = clock_of(1);
    [first.or(second), second.or(first)].map(Option::unwrap_or_default)
}

/// The contestant to move: the first one has White in game 0, and Black in game 1.
fn to_move(number: u8, game: &Game) -> u8 {
    let side = match game.side_to_move() {
        Color::White => 0,
        Color::Black => 1,
    };
    side ^ number
}

fn since(start: Instant) -> Duration {
    now().saturating_duration_since(start)
}

/// Wall-clock time of a whole game. Players that reply in time never need more.
fn game_budget(spec: &PairSpec) -> Duration {
    let budget = game_time(spec.plies_max, Span(spec.reply_timeout_ms));
    let limits = spec.contestants.each_ref().map(|it| it.limit.into());
    Duration::from_millis(budget.0 + clock_time(limits, spec.plies_max, &spec.rules.into()).0)
}

fn endless(spec: &PairSpec, budget: Duration, spent: [Duration; 2]) -> End {
    let slower = u8::from(spent[1] > spent[0]);
    let detail = format!(
        "the game is not over after {} s; {} used {} s of them",
        budget.as_secs(),
        spec.contestants[usize::from(slower)].name,
        spent[usize::from(slower)].as_secs(),
    );
    End::by(slower, Ending::Hang, &detail)
}

fn report(spec: &PairSpec, number: u8, opening: &Game, game: &Game, end: End) -> GameReport {
    let score = end.score(to_move(number, game));
    let End { ending, at_fault, detail, adjudication, is_engine_lost: _ } = end;
    let [first, second] = &spec.contestants;
    let (white, black) = if number == 0 { (first, second) } else { (second, first) };
    let header = Header {
        index: spec.index,
        game: usize::from(number) + 1,
        white: &white.name,
        black: &black.name,
        opening_plies: opening.plies(),
        outcome: winner(score, number),
        date: &today(),
        limits: [white.limit, black.limit],
        is_adjudicated: adjudication.is_some(),
        ending,
    };
    GameReport {
        score,
        ending,
        at_fault,
        detail,
        plies: u16::try_from(game.plies() - opening.plies()).unwrap_or(u16::MAX),
        moves_hash: pgn::moves_hash(game),
        pgn: pgn::write(&header, game),
    }
}

fn winner(score: Option<Score>, number: u8) -> Winner {
    match score {
        None => Winner::Unknown,
        Some(Score::Draw) => Winner::Draw,
        // The first contestant has White in game 0 only.
        Some(decided) if (decided == Score::Win) == (number == 0) => Winner::White,
        Some(_) => Winner::Black,
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
