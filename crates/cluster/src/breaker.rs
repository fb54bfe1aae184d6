//! Circuit breakers for calls to other agents.
//!
//! Example: gpu-3 loses its power. Three calls to it wait in vain, and its circuit opens. Further calls fail at once, so that
//! their callers try another agent. One trial goes through every second, and the first reply closes the circuit.
//!
//! Only timeouts count. A refused connection costs no time, and the agent may be back a moment later.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

/// Calls in a row that must time out before a circuit opens.
const FAILURES_TO_OPEN: u32 = 3;
/// Time between two trials of an open circuit: less than a request waits for a leader.
const TRIAL_PAUSE: Duration = Duration::from_secs(1);
/// An address that was not called for so long is forgotten.
const REMEMBERED: Duration = Duration::from_secs(300);
/// Addresses with failures. Beyond them, others have no breaker.
const CIRCUITS_MAX: usize = 1_024;

/// The breaker of one address.
#[derive(Debug, Clone, Copy, Default)]
pub struct Circuit {
    /// Calls in a row that timed out.
    pub failures: u32,
    /// The time of the last failure or trial.
    at: Duration,
}

impl Circuit {
    /// Whether calls fail at once.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.failures >= FAILURES_TO_OPEN
    }
}

/// The breakers of all addresses.
#[derive(Debug, Default)]
pub struct Breakers(BTreeMap<String, Circuit>);

impl Breakers {
    /// Whether a call may be made now.
    pub fn allows(&mut self, address: &str, now: Duration) -> bool {
        let Some(circuit) = self.0.get_mut(address).filter(|circuit| circuit.is_open()) else {
            return true;
        };
        let is_trial = now >= circuit.at + TRIAL_PAUSE;
        if is_trial {
            circuit.at = now;
        }
        is_trial
    }

    /// Records how a call ended.
    pub fn record(&mut self, address: &str, timed_out: bool, now: Duration) {
        if !timed_out {
            self.0.remove(address);
        } else if self.circuits(now).len() < CIRCUITS_MAX || self.0.contains_key(address) {
            let circuit = self.0.entry(address.into()).or_default();
            *circuit = Circuit { failures: circuit.failures.saturating_add(1), at: now };
        }
    }

    /// The addresses whose last call timed out.
    pub fn circuits(&mut self, now: Duration) -> &BTreeMap<String, Circuit> {
        self.0.retain(|_, circuit| now < circuit.at + REMEMBERED);
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circuit_opens_lets_one_trial_through_and_closes() {
        let mut breakers = Breakers::default();
        let at = Duration::from_secs;
        for _ in 0..3 {
            assert!(breakers.allows("a", at(0)));
            breakers.record("a", true, at(0));
        }
        assert!(!breakers.allows("a", at(0)) && breakers.allows("b", at(0)));
        assert!(breakers.allows("a", at(1)));
        assert!(!breakers.allows("a", at(1)), "one trial at a time");
        breakers.record("a", false, at(1));
        assert!(breakers.allows("a", at(1)));
    }

    #[test]
    fn addresses_are_bounded_and_forgotten() {
        let mut breakers = Breakers::default();
        (0..2_000).for_each(|address| breakers.record(&address.to_string(), true, Duration::ZERO));
        assert_eq!(breakers.circuits(Duration::ZERO).len(), CIRCUITS_MAX);
        assert!(breakers.circuits(REMEMBERED).is_empty());
    }
}
