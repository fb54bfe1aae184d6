//! The settings of membership. The timing of SWIM follows from one number, the failure timeout.
//!
//! Example: with 5 s, each member probes another every 0.4 s. A dead member fails its first probe after 0.8 s in the mean,
//! and after 2 s in 98 of 100 cases. It has 2 s to refute the suspicion. One second is left for bad luck and for gossip.

use alloc::format;
use alloc::string::String;
use core::num::{NonZeroU8, NonZeroUsize};
use core::time::Duration;

use ringrift_core::mode::MembershipMode;

use super::codec::PACKET_BYTES_MAX;

/// Members asked to probe on our behalf: with 1 % loss three make a false suspicion a one in a
/// million event for each probe.
const INDIRECT_PROBES: NonZeroUsize = NonZeroUsize::new(3).expect("is not zero");
/// Members that each round of gossip reaches: some seven rounds then reach 10,000 members.
const GOSSIP_FANOUT: NonZeroUsize = NonZeroUsize::new(3).expect("is not zero");
/// Times that a member passes a piece of news on: 4 log10 of 5,000 members.
const TRANSMISSIONS: NonZeroU8 = NonZeroU8::new(15).expect("is not zero");
/// The most that a setting may ask for. Each costs five packets for each failed probe.
const INDIRECT_PROBES_MAX: usize = 16;
/// How often a member compares its list with that of another, in clusters of up to 63. Each doubling adds this time again.
const COMPARE_PERIOD: Duration = Duration::from_secs(30);
/// How often a member calls two failed ones, so that a healed partition grows together again.
const ANNOUNCE_DOWN_PERIOD: Duration = Duration::from_secs(10);
const ANNOUNCE_DOWN_MEMBERS: NonZeroUsize = NonZeroUsize::new(2).expect("is not zero");
const ONE: NonZeroUsize = NonZeroUsize::new(1).expect("is not zero");

const FAILURE_TIMEOUT: Duration = Duration::from_secs(5);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// Probe periods within which some member has most likely probed a dead one in vain.
const PERIODS_TO_SUSPICION: u32 = 5;
/// Below this period, the scheduling of a busy machine alone fails probes.
const PROBE_PERIOD_MIN: Duration = Duration::from_millis(100);
/// No time may be longer, since failed members are forgotten after an hour.
const TIME_MAX: Duration = Duration::from_secs(1_800);

/// The detectors that a member uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// SWIM; heartbeats only while that is broken, or finds no replica.
    #[default]
    Swim,
    /// SWIM, and heartbeats for members that it does not reach.
    Hybrid,
    /// Heartbeats alone.
    Http,
    /// Heartbeats alone, which say that this member takes no connections.
    BehindNat,
}

impl From<MembershipMode> for Mode {
    fn from(mode: MembershipMode) -> Self {
        match mode {
            MembershipMode::Http => Self::Http,
            MembershipMode::Swim => Self::Swim,
            MembershipMode::Hybrid => Self::Hybrid,
        }
    }
}

/// The settings that a person gave. The others are derived.
#[derive(Debug, Clone, Copy, Default)]
pub struct Wishes {
    /// The detectors.
    pub mode: Mode,
    /// Time within which all members know of a failure.
    pub failure_timeout: Option<Duration>,
    /// Time between two probes.
    pub probe_period: Option<Duration>,
    /// Time that a suspected member has to prove that it is alive.
    pub suspicion: Option<Duration>,
    /// Time between two rounds of gossip.
    pub gossip_period: Option<Duration>,
    /// Members that are asked to repeat a probe.
    pub indirect_probes: Option<usize>,
    /// Time between two heartbeats.
    pub heartbeat_interval: Option<Duration>,
    /// Time without a heartbeat after which a member has failed.
    pub peer_timeout: Option<Duration>,
}

/// Settings that fit together; see [`Wishes`] for their meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are those of `Wishes`")]
pub struct Profile {
    pub mode: Mode,
    pub failure_timeout: Duration,
    pub probe_period: Duration,
    pub suspicion: Duration,
    pub gossip_period: Duration,
    pub indirect_probes: usize,
    pub heartbeat_interval: Duration,
    pub peer_timeout: Duration,
}

/// A setting is out of bounds, or contradicts others.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{flag} {problem}")]
pub struct ProfileError {
    /// The setting, as the agent's command line names it.
    pub flag: &'static str,
    /// Its value, and the rule that it breaks.
    pub problem: String,
}

impl Default for Profile {
    fn default() -> Self {
        Self::derived(Wishes::default())
    }
}

impl Profile {
    /// How long a failed member stays in the roster, and is called in case it comes back.
    pub const FAILED_REMEMBERED: Duration = Duration::from_secs(3_600);

    /// Derives the settings that were not given.
    ///
    /// # Errors
    /// [`ProfileError`] names the first setting at fault.
    pub fn new(wishes: Wishes) -> Result<Self, ProfileError> {
        let it = Self::derived(wishes);
        let periods = it.probe_period.saturating_mul(2);
        let needed = it.time_needed();
        let heartbeats = it.heartbeat_interval.saturating_mul(2);
        for (flag, value, least, reason) in [
            ("--swim-ping-interval", it.probe_period, PROBE_PERIOD_MIN, ""),
            ("--swim-suspicion-timeout", it.suspicion, periods, " (two ping intervals)"),
            (
                "--swim-failure-timeout",
                it.failure_timeout,
                needed,
                " (five ping intervals and the suspicion timeout)",
            ),
            ("--swim-gossip-interval", it.gossip_period, PROBE_PERIOD_MIN / 2, ""),
            ("--heartbeat-interval", it.heartbeat_interval, Duration::from_secs(1), ""),
            ("--peer-timeout", it.peer_timeout, heartbeats, " (two heartbeat intervals)"),
        ] {
            if !(least..=TIME_MAX).contains(&value) {
                let problem = format!(
                    "is {value:?}; it must be at least {least:?}{reason} and at most {TIME_MAX:?}"
                );
                return Err(ProfileError { flag, problem });
            }
        }
        if !(1..=INDIRECT_PROBES_MAX).contains(&it.indirect_probes) {
            let problem =
                format!("is {}; it must be 1 to {INDIRECT_PROBES_MAX}", it.indirect_probes);
            return Err(ProfileError { flag: "--swim-indirect-ping-count", problem });
        }
        Ok(it)
    }

    fn derived(wishes: Wishes) -> Self {
        let timeout = wishes.failure_timeout.unwrap_or(FAILURE_TIMEOUT).min(TIME_MAX);
        let probe_period = wishes.probe_period.unwrap_or((timeout * 2 / 25).max(PROBE_PERIOD_MIN));
        let heartbeat_interval = wishes.heartbeat_interval.unwrap_or(HEARTBEAT_INTERVAL);
        let mut profile = Self {
            mode: wishes.mode,
            failure_timeout: timeout,
            probe_period,
            suspicion: wishes
                .suspicion
                .unwrap_or((timeout * 2 / 5).max(probe_period.saturating_mul(3))),
            gossip_period: wishes.gossip_period.unwrap_or(probe_period / 2),
            indirect_probes: wishes.indirect_probes.unwrap_or(INDIRECT_PROBES.get()),
            heartbeat_interval,
            peer_timeout: wishes.peer_timeout.unwrap_or(heartbeat_interval.saturating_mul(4)),
        };
        profile.failure_timeout =
            wishes.failure_timeout.unwrap_or(timeout.max(profile.time_needed()));
        profile
    }

    fn time_needed(&self) -> Duration {
        self.probe_period.saturating_mul(PERIODS_TO_SUSPICION).saturating_add(self.suspicion)
    }

    /// Whether SWIM should run.
    #[must_use]
    pub fn has_swim(&self) -> bool {
        matches!(self.mode, Mode::Swim | Mode::Hybrid)
    }

    /// Time that a probe waits for a direct reply. The other ways get the larger part of the period.
    pub(super) fn direct_wait(&self) -> Duration {
        self.probe_period * 3 / 8
    }

    /// Time between two comparisons of lists with so many members.
    pub(super) fn compare_period(members: usize) -> Duration {
        COMPARE_PERIOD * (1 + (members / 32).max(1).ilog2())
    }

    pub(super) fn config(self) -> foca::Config {
        let every = |frequency, num_members| Some(foca::PeriodicParams { frequency, num_members });
        foca::Config {
            probe_period: self.probe_period,
            probe_rtt: self.direct_wait(),
            num_indirect_probes: NonZeroUsize::new(self.indirect_probes).unwrap_or(INDIRECT_PROBES),
            max_transmissions: TRANSMISSIONS,
            suspect_to_down_after: self.suspicion,
            remove_down_after: Some(Self::FAILED_REMEMBERED),
            max_packet_size: NonZeroUsize::new(PACKET_BYTES_MAX).unwrap_or(ONE),
            notify_down_members: true,
            periodic_announce: None,
            periodic_announce_to_down_members: every(ANNOUNCE_DOWN_PERIOD, ANNOUNCE_DOWN_MEMBERS),
            periodic_gossip: every(self.gossip_period, GOSSIP_FANOUT),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn seconds(seconds: u64) -> Option<Duration> {
        Some(Duration::from_secs(seconds))
    }

    #[test]
    fn the_timing_follows_the_failure_timeout() {
        for (timeout, period, suspicion) in [(1, 100, 400), (5, 400, 2_000), (60, 4_800, 24_000)] {
            let profile =
                Profile::new(Wishes { failure_timeout: seconds(timeout), ..Wishes::default() })
                    .unwrap();
            assert_eq!(
                (profile.probe_period.as_millis(), profile.suspicion.as_millis()),
                (period, suspicion)
            );
        }
        assert_eq!(Profile::new(Wishes::default()), Ok(Profile::default()));
    }

    #[test]
    fn a_ping_each_second_and_a_suspicion_of_three_need_eight_seconds() {
        let slow = Wishes { probe_period: seconds(1), suspicion: seconds(3), ..Wishes::default() };
        assert_eq!(Profile::new(slow).unwrap().failure_timeout.as_secs(), 8);
        let refused =
            Profile::new(Wishes { failure_timeout: seconds(5), ..slow }).unwrap_err().to_string();
        assert!(
            refused.starts_with("--swim-failure-timeout is 5s; it must be at least 8s"),
            "{refused}"
        );
    }

    #[test]
    fn a_setting_out_of_bounds_is_named() {
        let none = Wishes::default();
        for (wishes, flag) in [
            (Wishes { failure_timeout: seconds(u64::MAX), ..none }, "--swim-failure-timeout"),
            (Wishes { probe_period: seconds(u64::MAX), ..none }, "--swim-ping-interval"),
            (Wishes { gossip_period: seconds(0), ..none }, "--swim-gossip-interval"),
            (Wishes { indirect_probes: Some(0), ..none }, "--swim-indirect-ping-count"),
            (Wishes { peer_timeout: seconds(20), ..none }, "--peer-timeout"),
        ] {
            assert_eq!(Profile::new(wishes).unwrap_err().flag, flag);
        }
    }
}
