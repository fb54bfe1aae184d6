//! The modes of the cluster.

use crate::command::Reply;
use crate::event::Event;
use crate::machine::Machine;
use crate::mode::{ModeChange, ModeState};

impl Machine {
    /// The modes of membership and consensus.
    #[must_use]
    pub const fn mode(&self) -> ModeState {
        self.facts.mode
    }

    pub(super) fn change_mode(&mut self, change: ModeChange) -> Reply {
        let before = self.facts.mode;
        let now = self.facts.mode.after(change);
        self.facts.mode = now;
        if now.epoch != before.epoch {
            self.record(Event::ModeChanged { state: now, change });
        }
        Reply::Done
    }
}
