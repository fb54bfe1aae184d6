//! Rules for a pair of games. Runs, single pairs and the game runner are all checked here, so none of them
//! accepts a pair that the next one refuses.

use crate::check::{Checked, SpecError, at_most, quoted, refuse_if, within};
use crate::limits;
use crate::play::rules::Rules;
use crate::play::stored::{Contestant, Limit};
use crate::program::process;
use crate::run::validate::has_control;
use crate::time::Span;

/// The program name of the game runner's own engine.
pub const OWN_ENGINE: &str = "own";

/// Checks the lengths of an opening and of a game. `path` is the path of their fields, such as `play.`.
///
/// # Errors
/// The first fault, with its field.
pub fn lengths(path: &str, opening_plies: u16, plies_max: u16) -> Checked {
    let opening = format!("{path}opening_plies");
    within(&opening, opening_plies, 0..=limits::OPENING_PLIES_MAX)?;
    // The opening must be shorter than the game.
    within(&format!("{path}plies_max"), plies_max, opening_plies + 1..=limits::PLIES_MAX)
}

/// Checks how long an engine may be silent.
///
/// # Errors
/// It is out of range.
pub fn reply_timeout(field: &str, timeout: Span) -> Checked {
    within(field, timeout, limits::REPLY_TIMEOUT_MIN..=limits::REPLY_TIMEOUT_MAX)
}

/// Checks how much later than its move time an engine may reply.
///
/// # Errors
/// It is out of range.
pub fn time_margin(field: &str, margin: Span) -> Checked {
    within(field, margin, Span(0)..=limits::TIME_MARGIN_MAX)
}

/// Checks an engine with its settings. `path` is its path in the spec, such as `baselines[1]`. The other two are those
/// of its games.
///
/// # Errors
/// The first fault, with its field.
pub fn contestant(path: &str, one: &Contestant, reply_timeout: Span, plies_max: u16) -> Checked {
    let Contestant { name, argv, options, limit } = one;
    let name_field = format!("{path}.name");
    refuse_if(name.trim().is_empty() || has_control(name), &name_field, || {
        format!("must be a plain, visible text, but is {}", quoted(name))
    })?;
    at_most(&name_field, "bytes", name.len(), limits::NAME_BYTES_MAX)?;

    let argv_field = format!("{path}.argv");
    process::command(&argv_field, argv)?;
    at_most(&argv_field, "words", argv.len(), limits::ENGINE_WORDS_MAX)?;
    let longest = argv.iter().map(|word| word.len()).max().unwrap_or(0);
    at_most(&argv_field, "bytes in one word", longest, limits::ENGINE_WORD_BYTES_MAX)?;
    let own_with_arguments = argv.len() > 1 && argv.first().is_some_and(|word| word == OWN_ENGINE);
    refuse_if(own_with_arguments, &argv_field, || {
        format!("must be {OWN_ENGINE:?} alone, since the runner's own engine takes no arguments")
    })?;

    let options_field = format!("{path}.options");
    within(&options_field, options.len(), 0..=limits::ENGINE_OPTIONS_MAX)?;
    for (option, value) in options.iter() {
        // Engines are told their options line by line: a line break would be a command of its own, and
        // the word `value` ends the name.
        let unspeakable = option.split_ascii_whitespace().any(|word| word == "value");
        refuse_if(
            option.trim_ascii().is_empty() || has_control(option) || unspeakable,
            &options_field,
            || {
                format!(
                    "must have plain names without the word \"value\", but has {}",
                    quoted(option)
                )
            },
        )?;
        refuse_if(has_control(value), &options_field, || {
            format!("must have plain values, but {} has control characters", quoted(option))
        })?;
        at_most(&options_field, "bytes in one name", option.len(), limits::NAME_BYTES_MAX)?;
        at_most(&options_field, "bytes in one value", value.len(), limits::ENGINE_WORD_BYTES_MAX)?;
    }

    let field = format!("{path}.limit");
    match limit {
        Limit::Nodes(0)
        | Limit::MoveTime(Span(0))
        | Limit::Clock { base: Span(0), increment: Span(0), .. } => {
            Err(SpecError::new(&field, "must be above 0"))
        }
        Limit::Nodes(_) => Ok(()),
        Limit::Depth(plies) => within(&field, *plies, 1..=limits::DEPTH_MAX),
        Limit::MoveTime(time) => refuse_if(*time >= reply_timeout, &field, || {
            format!("must be below the reply timeout of {reply_timeout}, but is {time}")
        }),
        Limit::Clock { .. } => {
            let longest = limit.thinking_time(plies_max);
            let most = limits::CLOCK_TIME_MAX;
            refuse_if(longest > most, &field, || {
                format!(
                    "lets a player think for {longest} in {plies_max} plies, but the most is {most}"
                )
            })
        }
    }
}

/// Checks the optional rules. `path` is the path of their field, such as `play.`.
///
/// # Errors
/// The first fault, with its field.
pub fn rules(path: &str, rules: &Rules) -> Checked {
    let Rules { variant: _, draw, resign, scale_nps, log_dialogue: _, keep_engines, pgn_nodes: _ } =
        rules;
    within(
        &format!("{path}rules.keep_engines"),
        keep_engines.unwrap_or(1),
        1..=limits::WARM_PAIRS_MAX,
    )?;
    let counts = [
        ("draw.move_count", draw.map(|it| u64::from(it.move_count))),
        ("resign.move_count", resign.map(|it| u64::from(it.move_count))),
        ("scale_nps", *scale_nps),
    ];
    counts.into_iter().try_for_each(|(field, count)| {
        refuse_if(count == Some(0), &format!("{path}rules.{field}"), || "must be above 0".into())
    })
}
