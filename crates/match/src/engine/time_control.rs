//! A player's clock.

use std::time::Duration;

use ringrift_wire::pair::Limit;

/// The clock of a player.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Clock {
    /// The time that is left.
    pub left: Duration,
    /// The time that each move adds.
    pub increment: Duration,
    /// The time that each period adds.
    base: Duration,
    /// Moves of a period; 0 if the game is one period.
    period: usize,
    /// The player's moves so far.
    moves: usize,
}

impl Clock {
    /// The clock of a player that has `moves` in the opening. They count for the first period, since XBoard engines count
    /// them. `None` for another kind of limit.
    #[must_use]
    pub fn new(limit: Limit, moves: usize) -> Option<Self> {
        let Limit::Clock { base_ms, increment_ms, moves: period } = limit else { return None };
        let base = Duration::from_millis(base_ms);
        let increment = Duration::from_millis(increment_ms);
        let left = if base.is_zero() { increment } else { base };
        Some(Self { left, increment, base, period: period.into(), moves })
    }

    /// Moves until the next period, including the coming one.
    #[must_use]
    pub fn moves_to_go(&self) -> Option<usize> {
        Some(self.period - self.moves.checked_rem(self.period)?)
    }

    /// Ends a move. The time by which it was late within the margin is missing at the next move.
    pub fn press(&mut self, used: Duration) {
        let period = if self.moves_to_go() == Some(1) { self.base } else { Duration::ZERO };
        self.left = (self.left + self.increment + period).saturating_sub(used);
        self.moves += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_adds_its_time() {
        let start = |text| Clock::new(Limit::from_time_control(text).unwrap(), 1).unwrap();
        let mut clock = start("3/1:00+1");
        for (left, to_go) in [(60, 2), (51, 1), (102, 3), (93, 2)] {
            assert_eq!((clock.left.as_secs(), clock.moves_to_go()), (left, Some(to_go)));
            clock.press(Duration::from_secs(10));
        }
        assert_eq!((start("0+1").left.as_secs(), start("0+1").moves_to_go()), (1, None));
    }
}
