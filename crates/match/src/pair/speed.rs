//! Scales the time limits of a pair to the speed of its node.
//!
//! The speed is measured before each pair, since it changes with the node's load and temperature.

use std::io::{self, Write as _};

use ringrift_spec::limits::CLOCK_SCALE_MAX;
use ringrift_spec::play::runner_option::is_xboard;
use ringrift_wire::pair::{Contestant, Limit, PairSpec};

use crate::clock::now;
use crate::engine::{Clock, Engine, Fault, out_of_book};
use crate::group::Group;

/// The length of the measuring search: about 1 % of a pair at 10+0.1.
const SEARCH_MS: u64 = 500;
/// The shortest move time of XBoard.
const XBOARD_SEARCH_MS: u64 = 1_000;

/// The pair with its time limits scaled, if it asks for that.
pub(super) fn scaled(spec: &PairSpec, warnings: &mut Vec<String>) -> Result<PairSpec, Fault> {
    let mut scaled = spec.clone();
    let Some(reference) = scaled.rules.scale_nps.take() else { return Ok(scaled) };
    if spec.contestants.iter().all(|it| matches!(it.limit, Limit::Nodes(_) | Limit::Depth(_))) {
        return Ok(scaled);
    }
    let engine =
        spec.speed_reference.as_ref().or(spec.control.as_ref()).unwrap_or(&spec.contestants[1]);
    let name = &engine.name;
    let measured = measure(spec, engine)?;
    let most = u64::from(CLOCK_SCALE_MAX);
    // A lost log must not cost the game.
    let _ = writeln!(io::stderr(), "{name} searches {measured} nodes per second");
    let speed = measured.clamp(reference.div_ceil(most), reference.saturating_mul(most));
    if speed != measured {
        warnings.push(format!(
            "the speed of {name} is far from {reference} nodes per second; time limits are scaled by a factor of {most} only"
        ));
    }
    let scale = |ms: &mut u64| *ms = ms.saturating_mul(reference).div_ceil(speed);
    for contestant in &mut scaled.contestants {
        match &mut contestant.limit {
            Limit::Nodes(_) | Limit::Depth(_) => {}
            Limit::MovetimeMs(ms) => scale(ms),
            Limit::Clock { base_ms, increment_ms, moves: _ } => {
                [base_ms, increment_ms].into_iter().for_each(scale)
            }
        }
    }
    Ok(scaled)
}

/// An engine's nodes per second, in a process of its own so that no contestant starts warm.
fn measure(spec: &PairSpec, contestant: &Contestant) -> Result<u64, Fault> {
    let failed = |reason: String| Fault::CannotStart { engine: contestant.name.clone(), reason };
    let game = out_of_book(spec.rules.variant);
    let group = Group::open(0).map_err(|it| failed(it.to_string()))?;
    let ms = if is_xboard(&contestant.options) { XBOARD_SEARCH_MS } else { SEARCH_MS };
    let timed = Contestant { limit: Limit::MovetimeMs(ms), ..contestant.clone() };
    let mut engine = Engine::start(&group, &timed, spec)?;
    engine.shake_hands(&timed.options)?;
    engine.new_game()?;
    let info = engine.think(&game, [Clock::default(); 2], now())?.info;
    let speed =
        info.nodes.and_then(|it| it.saturating_mul(1_000).checked_div(info.millis.unwrap_or(ms)));
    speed.ok_or_else(|| {
        engine
            .pipes()
            .unfit("it reports no nodes and time, so clocks cannot be scaled to its speed")
    })
}
