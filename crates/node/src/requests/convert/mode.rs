//! The modes between the wire and the core.

use ringrift_core::mode::{ConsensusMode, MembershipMode, ModeState, ModeWish, Modes, Protocol};
use ringrift_wire::mode as wire;

use crate::requests::failure::Failure;

pub const fn membership(mode: MembershipMode) -> wire::MembershipMode {
    match mode {
        MembershipMode::Http => wire::MembershipMode::Http,
        MembershipMode::Swim => wire::MembershipMode::Swim,
        MembershipMode::Hybrid => wire::MembershipMode::Hybrid,
    }
}

pub const fn consensus(mode: ConsensusMode) -> wire::ConsensusMode {
    match mode {
        ConsensusMode::Bully => wire::ConsensusMode::Bully,
        ConsensusMode::Raft => wire::ConsensusMode::Raft,
        ConsensusMode::Hybrid => wire::ConsensusMode::Hybrid,
    }
}

pub const fn protocol(protocol: Protocol) -> wire::Protocol {
    match protocol {
        Protocol::Raft => wire::Protocol::Raft,
        Protocol::Bully => wire::Protocol::Bully,
    }
}

pub fn modes(modes: Modes) -> wire::Modes {
    let membership = membership(modes.membership);
    let consensus = consensus(modes.consensus);
    wire::Modes { phase: modes.phase(), membership, consensus }
}

pub fn wish(wish: ModeWish) -> wire::ModeWish {
    wire::ModeWish {
        membership: wish.membership.map(membership),
        consensus: wish.consensus.map(consensus),
    }
}

pub fn logged(state: ModeState) -> wire::LoggedModes {
    let ModeState { modes: now, names_membership, is_fallback, epoch, previous, wished: _ } = state;
    wire::LoggedModes {
        modes: modes(now),
        names_membership,
        fallback: is_fallback,
        epoch,
        previous: previous.map(modes),
    }
}

/// The state that a replica has told a client of; `None` if it has a mode that this version does not know.
pub(crate) fn learned(told: &wire::LoggedModes) -> Option<ModeState> {
    let of = |told: &wire::Modes| {
        let membership = membership_of(&told.membership).ok()?;
        Some(Modes { membership, consensus: consensus_of(&told.consensus).ok()? })
    };
    let modes = of(&told.modes)?;
    let previous = told.previous.as_ref().and_then(of);
    let wished = ModeWish::default();
    Some(ModeState {
        modes,
        names_membership: told.names_membership,
        is_fallback: told.fallback,
        epoch: told.epoch,
        previous,
        wished,
    })
}

/// The modes that a request names.
pub fn requested(request: &wire::ModeRequest) -> Result<ModeWish, Failure> {
    match request {
        wire::ModeRequest { phase: None, membership: None, consensus: None } => {
            Err(Failure::invalid("phase", "is missing; give a phase, or membership or consensus"))
        }
        wire::ModeRequest { phase: None, membership, consensus } => Ok(ModeWish {
            membership: membership.as_ref().map(membership_of).transpose()?,
            consensus: consensus.as_ref().map(consensus_of).transpose()?,
        }),
        wire::ModeRequest { phase: Some(phase), membership: None, consensus: None } => {
            let modes = Modes::of_phase(*phase);
            let Modes { membership, consensus } = modes
                .ok_or_else(|| Failure::invalid("phase", format!("is {phase}, not 1 to 5")))?;
            Ok(ModeWish { membership: Some(membership), consensus: Some(consensus) })
        }
        wire::ModeRequest { phase: Some(_), membership: _, consensus: _ } => {
            Err(Failure::invalid("phase", "names both modes; leave membership and consensus out"))
        }
    }
}

fn membership_of(word: &wire::MembershipMode) -> Result<MembershipMode, Failure> {
    match word {
        wire::MembershipMode::Http => Ok(MembershipMode::Http),
        wire::MembershipMode::Swim => Ok(MembershipMode::Swim),
        wire::MembershipMode::Hybrid => Ok(MembershipMode::Hybrid),
        wire::MembershipMode::Unknown(word) => {
            Err(Failure::invalid("membership", format!("is {word:?}, not http, swim or hybrid")))
        }
    }
}

fn consensus_of(word: &wire::ConsensusMode) -> Result<ConsensusMode, Failure> {
    match word {
        wire::ConsensusMode::Bully => Ok(ConsensusMode::Bully),
        wire::ConsensusMode::Raft => Ok(ConsensusMode::Raft),
        wire::ConsensusMode::Hybrid => Ok(ConsensusMode::Hybrid),
        wire::ConsensusMode::Unknown(word) => {
            Err(Failure::invalid("consensus", format!("is {word:?}, not bully, raft or hybrid")))
        }
    }
}
