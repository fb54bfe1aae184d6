//! Finds the zero of a function.

use libm::{copysign, fabs};

/// A place and the function's value there.
type Point = (f64, f64);

/// The place where `function` crosses zero, to within `precision`. The search goes from `from` towards
/// `limit`, first by `step`, then in steps that double; `None` when the sign never changes.
pub fn crossing(
    function: impl Fn(f64) -> f64,
    from: f64,
    limit: f64,
    step: f64,
    precision: f64,
) -> Option<f64> {
    let mut near = (from, function(from));
    let mut step = step.max(precision);
    while near.0 != limit {
        let rest = limit - near.0;
        let next = if fabs(rest) <= step { limit } else { near.0 + copysign(step, rest) };
        let far = (next, function(next));
        if near.1 * far.1 <= 0.0 {
            return Some(refine(function, near, far, precision));
        }
        near = far;
        step *= 2.0;
    }
    None
}

/// The crossing between two places at which `function` has different signs, by the method ITP
/// (I. Oliveira and R. Takahashi, "An enhancement of the bisection method average performance
/// preserving minmax optimality"): about 6 steps for a smooth function, and never more than one step
/// more than halving the bracket would take.
fn refine(function: impl Fn(f64) -> f64, one: Point, other: Point, precision: f64) -> f64 {
    let (mut low, mut high) = if one.0 < other.0 { (one, other) } else { (other, one) };
    let mut width = high.0 - low.0;
    let truncation = 0.2 / width;
    // The width that pure halving would still have. It limits how far a step may be from the middle.
    let mut reach = precision;
    while reach < width {
        reach *= 2.0;
    }
    while width > 2.0 * precision {
        let middle = f64::midpoint(low.0, high.0);
        let straight = (high.1 * low.0 - low.1 * high.0) / (high.1 - low.1);
        let inwards = middle - straight;
        let truncated =
            straight + copysign((truncation * width * width).min(fabs(inwards)), inwards);
        let stray = (reach - width / 2.0).max(0.0);
        let place = truncated.clamp(middle - stray, middle + stray);
        let point = (place, function(place));
        if point.1 * high.1 > 0.0 {
            high = point;
        } else if point.1 * low.1 > 0.0 {
            low = point;
        } else {
            return place;
        }
        width = high.0 - low.0;
        reach /= 2.0;
    }
    f64::midpoint(low.0, high.0)
}
