//! Figures as people read them.

use alloc::format;
use alloc::string::String;

/// Formats an Elo difference with its 95 % interval: `+13.3 (-0.9 to +26.7)`. If every game was won, it is `at least
/// +96.5`, or `every game won` after so few games that any difference is possible. `None` before the first figures.
#[must_use]
pub fn difference(elo: Option<f64>, lower: Option<f64>, upper: Option<f64>) -> Option<String> {
    let interval = match (lower, upper) {
        (Some(lower), Some(upper)) => format!("{lower:+.1} to {upper:+.1}"),
        (Some(..0.0), None) if elo.is_none() => "every game won".into(),
        (None, Some(0.0..)) if elo.is_none() => "every game lost".into(),
        (Some(lower), None) => format!("at least {lower:+.1}"),
        (None, Some(upper)) => format!("at most {upper:+.1}"),
        (None, None) => return elo.map(|elo| format!("{elo:+.1} (no bounds yet)")),
    };
    Some(elo.map_or(interval.clone(), |elo| format!("{elo:+.1} ({interval})")))
}
