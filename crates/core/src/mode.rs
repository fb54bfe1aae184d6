//! The protocols that a cluster uses for membership and for consensus.
//!
//! Five combinations are the phases of a migration: see [`PHASES`]. Example: an operator switches a cluster from phase 5 to
//! phase 1. One log entry records that and raises the epoch. Each agent then changes its own protocols.

use serde::{Deserialize, Serialize};

/// How agents find out which of them are alive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MembershipMode {
    /// By heartbeats over HTTP.
    Http,
    /// By SWIM.
    #[default]
    Swim,
    /// By SWIM, and by heartbeats for the members that SWIM does not reach.
    Hybrid,
}

/// How the voters elect a leader and keep the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsensusMode {
    /// By [`Protocol::Bully`].
    Bully,
    /// By [`Protocol::Raft`].
    #[default]
    Raft,
    /// By Raft, and by Bully while a majority is not reached on the Raft port.
    Hybrid,
}

/// The protocol of consensus that runs at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// Elections by random timeouts, the Raft port, and the log in segment files.
    Raft,
    /// Elections by priority, the HTTP port, and the log in SQLite.
    Bully,
}

/// The modes of a cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Modes {
    /// The mode of membership.
    pub membership: MembershipMode,
    /// The mode of consensus.
    pub consensus: ConsensusMode,
}

/// The phases 1 to 5 of the way from heartbeats and Bully to SWIM and Raft.
pub const PHASES: [Modes; 5] = [
    Modes { membership: MembershipMode::Http, consensus: ConsensusMode::Bully },
    Modes { membership: MembershipMode::Hybrid, consensus: ConsensusMode::Bully },
    Modes { membership: MembershipMode::Swim, consensus: ConsensusMode::Bully },
    Modes { membership: MembershipMode::Swim, consensus: ConsensusMode::Hybrid },
    Modes { membership: MembershipMode::Swim, consensus: ConsensusMode::Raft },
];

impl Modes {
    /// The modes of a phase; `None` if the number is not 1 to 5.
    #[must_use]
    pub fn of_phase(phase: u8) -> Option<Self> {
        PHASES.get(usize::from(phase.checked_sub(1)?)).copied()
    }

    /// The number of the phase; `None` for another combination, such as heartbeats with Raft.
    #[must_use]
    pub fn phase(self) -> Option<u8> {
        (1..).zip(PHASES).find(|(_, modes)| *modes == self).map(|(phase, _)| phase)
    }
}

/// The modes that the settings of an agent ask for. A field is `None` if no setting names it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModeWish {
    /// The mode of membership.
    pub membership: Option<MembershipMode>,
    /// The mode of consensus.
    pub consensus: Option<ConsensusMode>,
}

impl ModeWish {
    /// Returns the modes with the fields replaced that this wish names.
    #[must_use]
    pub fn over(self, modes: Modes) -> Modes {
        Modes {
            membership: self.membership.unwrap_or(modes.membership),
            consensus: self.consensus.unwrap_or(modes.consensus),
        }
    }
}

/// A change of the modes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModeChange {
    /// An operator asks for these modes.
    Set(ModeWish),
    /// All voters have this wish. It changes the modes once, so that an operator can set others afterwards.
    Wish(ModeWish),
    /// In the mode `hybrid`: Bully steps in, or Raft returns.
    Fallback(bool),
}

/// The modes as the log has them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModeState {
    /// The modes now.
    pub modes: Modes,
    /// Whether a change has named the mode of membership. Until then, each agent follows its own wish.
    pub names_membership: bool,
    /// Whether Bully stands in for Raft.
    pub is_fallback: bool,
    /// The number of switches so far, those to the fallback and back included.
    pub epoch: u32,
    /// The modes before the last change of them.
    pub previous: Option<Modes>,
    /// The last wish that all voters had.
    pub wished: ModeWish,
}

impl ModeState {
    /// Returns the state after a change. A repeated change returns the same state.
    #[must_use]
    pub fn after(self, change: ModeChange) -> Self {
        match change {
            ModeChange::Set(wish) => self.with(wish),
            ModeChange::Wish(wished) if wished == self.wished => self,
            ModeChange::Wish(wished) => Self { wished, ..self.with(wished) },
            ModeChange::Fallback(is_fallback)
                if self.modes.consensus == ConsensusMode::Hybrid
                    && is_fallback != self.is_fallback =>
            {
                Self { is_fallback, epoch: self.epoch.saturating_add(1), ..self }
            }
            ModeChange::Fallback(_) => self,
        }
    }

    fn with(self, wish: ModeWish) -> Self {
        let modes = wish.over(self.modes);
        let names_membership = self.names_membership || wish.membership.is_some();
        if (modes, names_membership) == (self.modes, self.names_membership) {
            return self;
        }
        Self {
            modes,
            names_membership,
            is_fallback: self.is_fallback && modes.consensus == ConsensusMode::Hybrid,
            epoch: self.epoch.saturating_add(1),
            previous: if modes == self.modes { self.previous } else { Some(self.modes) },
            wished: self.wished,
        }
    }

    /// The protocol that the voters shall run.
    #[must_use]
    pub const fn protocol(self) -> Protocol {
        match (self.modes.consensus, self.is_fallback) {
            (ConsensusMode::Bully, _) | (ConsensusMode::Hybrid, true) => Protocol::Bully,
            (ConsensusMode::Raft, _) | (ConsensusMode::Hybrid, false) => Protocol::Raft,
        }
    }

    /// The mode of membership of all agents. `None` while each agent follows its own wish.
    #[must_use]
    pub fn membership(self) -> Option<MembershipMode> {
        self.names_membership.then_some(self.modes.membership)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wish(phase: u8) -> ModeWish {
        let Modes { membership, consensus } = Modes::of_phase(phase).unwrap();
        ModeWish { membership: Some(membership), consensus: Some(consensus) }
    }

    #[test]
    fn a_new_cluster_is_in_phase_five_and_leaves_membership_to_its_agents() {
        let state = ModeState::default();
        assert_eq!((state.modes.phase(), state.membership()), (Some(5), None));
        assert_eq!((Modes::of_phase(0), Modes::of_phase(6)), (None, None));
    }

    #[test]
    fn a_repeated_change_keeps_the_epoch_and_the_way_back() {
        let once = ModeState::default().after(ModeChange::Set(wish(2)));
        assert_eq!((once.epoch, once.previous), (1, Modes::of_phase(5)));
        assert_eq!(once.after(ModeChange::Set(wish(2))), once);
    }

    #[test]
    fn an_old_wish_does_not_undo_the_switch_of_an_operator() {
        let wished = ModeState::default().after(ModeChange::Wish(wish(1)));
        let set = wished.after(ModeChange::Set(wish(5)));
        assert_eq!(set.after(ModeChange::Wish(wish(1))), set);
        assert_eq!(set.after(ModeChange::Wish(wish(3))).modes.phase(), Some(3));
        assert_eq!(set.after(ModeChange::Wish(ModeWish::default())).modes.phase(), Some(5));
    }

    #[test]
    fn only_the_hybrid_mode_has_a_fallback() {
        let raft = ModeState::default();
        assert_eq!(raft.after(ModeChange::Fallback(true)), raft);
        let fallen = raft.after(ModeChange::Set(wish(4))).after(ModeChange::Fallback(true));
        assert_eq!((fallen.protocol(), fallen.epoch), (Protocol::Bully, 2));
        let http = ModeWish { membership: Some(MembershipMode::Http), consensus: None };
        assert!(fallen.after(ModeChange::Set(http)).is_fallback);
        assert!(!fallen.after(ModeChange::Set(wish(3))).is_fallback);
    }
}
