//! The settings of membership.

use ringrift_cluster::membership::{Mode, Profile, Wishes};

use super::{ConfigError, contradiction, setting};
use crate::args::Args;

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
    let given = &args.membership;
    if given.behind_nat {
        return behind_nat(args);
    }
    Ok(match (given.membership_mode.as_deref(), given.swim_enabled) {
        (Some("swim"), Some(false)) => {
            let problem = "that mode needs SWIM; choose the mode http, or switch SWIM on";
            return Err(contradiction("--swim-enabled false", "--membership-mode swim", problem));
        }
        (Some("http"), _) | (_, Some(false)) => Mode::Http,
        (Some("hybrid"), _) => Mode::Hybrid,
        _ => Mode::Swim,
    })
}

/// This flag wins over the mode, which may be set for a whole fleet.
fn behind_nat(args: &Args) -> Result<Mode, ConfigError> {
    if args.join.is_empty() {
        return Err(setting(
            "--behind-nat",
            "needs --join HOST:PORT, since no agent could join this one",
        ));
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
    Err(contradiction("--behind-nat", other, problem))
}
