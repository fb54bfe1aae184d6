//! OpenBench's parameter lines: name, `int` or `float`, value, min, max, `C_end` and `R_end`, such as
//! `RazorMargin, int, 240, 100, 400, 15, 0.002`. fishtest's lines lack the type, and are whole numbers.

use std::path::Path;

use ringrift_core::optimization::{DECIMALS_MAX, Parameter, RATES};
use ringrift_wire::optimization::{
    OptimizationStatus, ParameterStatus, RATE_DEFAULT, TunedParameter,
};

use crate::input::{file, text};
use crate::output::{self, Failure};

/// A thousand lines have a twentieth of this.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// A computed rate keeps twelve decimals, so that no rounding noise is printed.
const RATE_SCALE: f64 = 1e12;
const FORM: &str = "write name, int or float, value, min, max, C_end, R_end";

/// Reads a file, or standard input for `-`.
pub(super) fn read(path: &Path) -> Result<Vec<TunedParameter>, Failure> {
    let parameters = text::read(path, FILE_BYTES_MAX).and_then(|text| parameters(&text));
    parameters.map_err(|cause| file::unreadable(path, &cause))
}

fn parameters(text: &str) -> Result<Vec<TunedParameter>, String> {
    let lines = text::filled_lines(text).filter(|(_, line)| !line.trim_start().starts_with('#'));
    let read = lines
        .map(|(number, line)| parameter(line).map_err(|cause| format!("line {number}: {cause}")));
    let parameters: Vec<TunedParameter> = read.collect::<Result<_, _>>()?;
    if parameters.is_empty() { Err(format!("it has no parameter; {FORM}")) } else { Ok(parameters) }
}

fn parameter(line: &str) -> Result<TunedParameter, String> {
    let words = Vec::from_iter(line.split(',').map(str::trim));
    let (name, kind, numbers) = match words[..] {
        [name, kind, start, min, max, step, rate] => (name, kind, [start, min, max, step, rate]),
        [name, start, min, max, step, rate] => (name, "int", [start, min, max, step, rate]),
        _ => return Err(format!("it has {}; {FORM}", output::amount(words.len() as u64, "field"))),
    };
    let decimals = match kind {
        "int" => 0,
        "float" => DECIMALS_MAX,
        other => return Err(format!("its type is {other:?}; {FORM}")),
    };
    let [start, min, max, step, rate] = numbers.map(|word| {
        let number = word.parse().ok().filter(|number: &f64| number.is_finite());
        number.ok_or_else(|| format!("{word:?} is no number; {FORM}"))
    });
    let scale = 10_f64.powi(decimals.into());
    let [start, min, max] = [start?, min?, max?].map(|value| (value * scale).round() / scale);
    let given_step = step?;
    let largest = if min < max { max - min } else { f64::INFINITY };
    // OpenBench also changes a whole number by a half at least.
    let step = given_step.min(largest).max(Parameter::step_min(decimals));
    let mut rate = rate?;
    if step.total_cmp(&given_step).is_ne() {
        // The rate times the square of the step is how fast a value learns.
        let exact = rate * (given_step / step).powi(2);
        rate = ((exact * RATE_SCALE).round() / RATE_SCALE).clamp(*RATES.start(), *RATES.end());
    }
    Ok(TunedParameter {
        name: name.to_owned(),
        start,
        min,
        max,
        step: Some(step),
        decimals,
        rate: Some(rate),
    })
}

/// Prints the parameters with their present values.
pub(super) fn show(status: &OptimizationStatus) {
    status.parameters.iter().for_each(|parameter| output::line(&line(parameter)));
}

fn line(parameter: &ParameterStatus) -> String {
    let ParameterStatus { name, value, min, max, step, decimals, rate, .. } = parameter;
    let kind = if *decimals == 0 { "int" } else { "float" };
    format!("{name}, {kind}, {value}, {min}, {max}, {step}, {}", rate.unwrap_or(RATE_DEFAULT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_of_openbench_and_fishtest_are_read() {
        let text = "Margin, int, 240.0, 100.0, 400.0, 0.25, 0.002\r\n\nBase,float,0.77123456,0.5,1,0.05,0.01\nOld,3,3,3,1,0.002\nFine,2,1,3,0.2,0.002";
        let shown = |parameter: TunedParameter| {
            let TunedParameter { name, start, min, max, step, decimals, rate } = parameter;
            format!("{name} {start} {min} {max} {} {decimals} {}", step.unwrap(), rate.unwrap())
        };
        assert_eq!(
            Vec::from_iter(parameters(text).unwrap().into_iter().map(shown)),
            [
                "Margin 240 100 400 0.5 0 0.0005",
                "Base 0.771235 0.5 1 0.05 6 0.01",
                "Old 3 3 3 1 0 0.002",
                "Fine 2 1 3 0.5 0 0.00032"
            ]
        );
        for (text, fault) in [
            ("", "it has no parameter"),
            ("\nMargin, 240", "line 2: it has 2 fields"),
            ("Margin;240", "line 1: it has 1 field;"),
            ("a, long, 1, 0, 2, 1, 0.002", "line 1: its type is \"long\""),
            ("a, int, nan, 0, 2, 1, 0.002", "line 1: \"nan\" is no number"),
        ] {
            assert!(parameters(text).unwrap_err().starts_with(fault), "{text}");
        }
    }
}
