//! The options of a contestant that are meant for the game runner.

use crate::engine_options::EngineOptions;

/// The option by which a contestant speaks the protocol of XBoard.
const XBOARD_OPTION: [&str; 2] = ["Protocol", "xboard"];
/// The option by which a contestant gets a new engine for each pair.
const RESTART_OPTION: [&str; 2] = ["Restart", "true"];

/// Whether an option is meant for the game runner. The engine does not get it.
#[must_use]
pub fn is_for_the_runner(name: &str, value: &str) -> bool {
    [XBOARD_OPTION, RESTART_OPTION]
        .iter()
        .any(|[own, set]| name == *own && value.eq_ignore_ascii_case(set))
}

/// Whether a contestant with these options speaks the protocol of XBoard.
#[must_use]
pub fn is_xboard(options: &EngineOptions) -> bool {
    let [name, set] = XBOARD_OPTION;
    options.get(name).is_some_and(|value| value.eq_ignore_ascii_case(set))
}
