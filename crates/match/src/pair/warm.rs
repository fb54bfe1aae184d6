//! Engines that stay for the next pair: `docs/design/statistics.md`.
//!
//! Both engines stay or neither does, so they always have the same age.

use ringrift_wire::pair::{Contestant, PairSpec};
use ringrift_wire::rules::Rules;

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

    /// Returns the engines if this pair has the same contestants, and both still reply. So an engine that died while it
    /// waited does not lose the next game.
    pub(super) fn for_pair(mut self, spec: &PairSpec) -> Option<([Engine; 2], Group)> {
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
