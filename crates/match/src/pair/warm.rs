//! Engines that stay for the next pair: `docs/design/statistics.md`.
//!
//! Both engines stay or neither does, so they always have the same age.

use ringrift_spec::limits::WARM_PAIRS_MAX;
use ringrift_wire::pair::{Contestant, PairSpec};
use ringrift_wire::rules::Rules;

use super::is_timed;
use crate::engine::Engine;
use crate::group::Group;

/// The engines of the last pair. Dropping this asks them to quit, and then kills them.
#[derive(Debug)]
pub struct WarmEngines {
    contestants: [Contestant; 2],
    reply_timeout_ms: u64,
    rules: Rules,
    /// `None` once the next pair has taken them.
    processes: Option<([Engine; 2], Group)>,
}

impl WarmEngines {
    pub(super) fn new(spec: &PairSpec, engines: [Engine; 2], group: Group) -> Self {
        Self {
            contestants: spec.contestants.clone(),
            reply_timeout_ms: spec.reply_timeout_ms,
            rules: spec.rules,
            processes: Some((engines, group)),
        }
    }

    /// The most pairs that they may play.
    #[must_use]
    pub fn pairs_max(&self) -> u32 {
        self.rules.keep_engines.unwrap_or(WARM_PAIRS_MAX)
    }

    /// Returns the engines if this pair has the same contestants, and both still reply. So an engine that died while it
    /// waited does not lose the next game.
    pub(super) fn for_pair(mut self, spec: &PairSpec) -> Option<([Engine; 2], Group)> {
        if let Some((engines, _)) = &mut self.processes {
            // Scaled clocks differ from pair to pair.
            for ((engine, kept), next) in
                engines.iter_mut().zip(&mut self.contestants).zip(&spec.contestants)
            {
                if is_timed(kept) && is_timed(next) {
                    kept.limit = next.limit;
                    engine.set_limit(next.limit);
                }
            }
        }
        let is_alike = self.contestants == spec.contestants
            && self.reply_timeout_ms == spec.reply_timeout_ms
            && self.rules == spec.rules;
        self.processes.take_if(|(engines, _)| is_alike && engines.iter_mut().all(Engine::replies))
    }
}

impl Drop for WarmEngines {
    fn drop(&mut self) {
        let Some((engines, _)) = &mut self.processes else { return };
        engines.iter_mut().for_each(|engine| engine.pipes().ask_to_quit());
        engines.iter_mut().for_each(|engine| engine.pipes().await_end());
    }
}
