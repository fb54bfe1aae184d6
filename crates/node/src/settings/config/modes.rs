//! The settings of membership and consensus.

use std::time::Duration;

use ringrift_cluster::bully::BullyTimes;
use ringrift_cluster::membership::{Mode, Profile, Wishes};
use ringrift_consensus::ModeSettings;
use ringrift_core::mode::{ConsensusMode, MembershipMode, ModeWish};

use super::{ConfigError, contradiction, setting};
use crate::settings::args::Args;

/// An idle leader is heard five times a second. A time of Bully below this would end with a few lost heartbeats.
const BULLY_TIME_MIN: Duration = Duration::from_secs(1);
/// No time of consensus is longer than a day, so that sums of them cannot overflow.
const TIME_MAX: Duration = Duration::from_secs(86_400);

pub(super) fn settings(args: &Args) -> Result<ModeSettings, ConfigError> {
    let given = &args.consensus;
    let usual = BullyTimes::default();
    let time = |flag, given: Option<Duration>, least: Duration, usual| match given {
        Some(time) if !(least..=TIME_MAX).contains(&time) => {
            let least = least.as_secs();
            let most = TIME_MAX.as_secs();
            Err(setting(flag, format!("is {}, and must be {least} to {most}", time.as_secs_f64())))
        }
        Some(_) | None => Ok(given.unwrap_or(usual)),
    };
    let bully = BullyTimes {
        election_timeout: time(
            "--election-timeout",
            given.election_timeout,
            BULLY_TIME_MIN,
            usual.election_timeout,
        )?,
        lease: time("--leader-lease", given.leader_lease, BULLY_TIME_MIN, usual.lease)?,
        fallback_after: time(
            "--raft-fallback-after",
            given.raft_fallback_after,
            BULLY_TIME_MIN,
            usual.fallback_after,
        )?,
    };
    let snapshot_pause = time(
        "--raft-snapshot-interval",
        given.raft_snapshot_interval,
        Duration::ZERO,
        Duration::ZERO,
    )?;
    let wish = ModeWish { membership: membership_wish(args), consensus: consensus_wish(args) };
    Ok(ModeSettings { wish, bully, snapshot_pause })
}

/// `false` wins over the mode, so that an emergency rollback needs no other variable.
fn consensus_wish(args: &Args) -> Option<ConsensusMode> {
    match (args.consensus.consensus_mode.as_deref(), args.consensus.raft_enabled) {
        (Some("bully"), _) | (_, Some(false)) => Some(ConsensusMode::Bully),
        (Some("hybrid"), _) => Some(ConsensusMode::Hybrid),
        (Some(_), _) => Some(ConsensusMode::Raft),
        (None, _) => None,
    }
}

pub(super) fn profile(args: &Args) -> Result<Profile, ConfigError> {
    let given = &args.membership;
    let wishes = Wishes {
        mode: mode(args)?,
        failure_timeout: given.swim_failure_timeout,
        probe_period: given.swim_ping_interval,
        suspicion: given.swim_suspicion_timeout,
        gossip_period: given.swim_gossip_interval,
        indirect_probes: given.swim_indirect_ping_count,
        heartbeat_interval: given.heartbeat_interval,
        peer_timeout: given.peer_timeout,
    };
    Profile::new(wishes).map_err(|error| setting(error.flag, error.problem))
}

fn mode(args: &Args) -> Result<Mode, ConfigError> {
    if args.membership.behind_nat {
        return behind_nat("--behind-nat", args);
    }
    // The variable may be meant for the clients on this machine.
    if args.membership.proxy.is_some() && !args.join.is_empty() {
        return behind_nat("--proxy", args);
    }
    Ok(membership_wish(args).unwrap_or_default().into())
}

fn membership_wish(args: &Args) -> Option<MembershipMode> {
    match (args.membership.membership_mode.as_deref(), args.membership.swim_enabled) {
        (Some("http"), _) | (_, Some(false)) => Some(MembershipMode::Http),
        (Some("hybrid"), _) => Some(MembershipMode::Hybrid),
        (Some(_), _) => Some(MembershipMode::Swim),
        (None, _) => None,
    }
}

/// This flag wins over the mode, which may be set for a whole fleet.
fn behind_nat(flag: &'static str, args: &Args) -> Result<Mode, ConfigError> {
    if args.join.is_empty() {
        return Err(setting(flag, "needs --join HOST:PORT, since no agent could join this one"));
    }
    let (other, problem) = if args.bootstrap {
        ("--bootstrap", "no agent could join its cluster")
    } else if args.ssh.ssh_hosts.iter().any(|host| !host.trim().is_empty()) {
        (
            "--ssh",
            "other agents could not reach those machines; start an agent with --behind-nat on each",
        )
    } else {
        return Ok(Mode::BehindNat);
    };
    Err(contradiction(flag, other, problem))
}
