//! Rules for a process: its program, its arguments, its environment and its folder.
//!
//! The door of runs, the door of single items and the worker all ask here, so that none of them accepts
//! a process that the next one refuses. Engines are processes too, so their command is checked here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::{Checked, SpecError, at_most, quoted, refuse_if};
use crate::limits;
use crate::time::Span;

/// The agents set the variables whose names begin so, such as `RINGRIFT_INDEX`.
pub const AGENTS_VARIABLES: &str = "RINGRIFT_";
/// The Python client passes its settings in variables whose names end so.
pub const CLIENTS_VARIABLES: &str = "_OF_RINGRIFT";
/// Jobs of one queue with the same value in this variable share their persistent programs.
pub const REUSE_VARIABLE: &str = "REUSE_OF_RINGRIFT";
/// A Job that a task has submitted has the id of that work item in this variable.
pub const CALLER_VARIABLE: &str = "CALLER_OF_RINGRIFT";
/// A variable with the value `ringrift-secret:wandb` gets the text of the secret `wandb` on its node.
pub const SECRET: &str = "ringrift-secret:";

/// The fate of a task whose node cannot reach a leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Disconnect)]
pub enum OnDisconnect {
    /// It is stopped before its lease ends, so attempts never overlap.
    #[default]
    Stop,
    /// It keeps running. Attempts may overlap, and one result counts.
    Continue,
}

impl OnDisconnect {
    /// Whether it is the default.
    #[must_use]
    pub const fn is_stop(&self) -> bool {
        matches!(self, Self::Stop)
    }
}

/// The processes of a task that get SIGTERM when it must end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Sigterm {
    /// Its whole process group.
    #[default]
    All,
    /// Its main process, and the others when that has exited. The workers of a data loader thus outlast a last save.
    Main,
}

impl Sigterm {
    /// Whether it is the default.
    #[must_use]
    pub const fn is_all(&self) -> bool {
        matches!(self, Self::All)
    }
}

/// Whether a secret can have this name. It is the name of a file, so it must not lead to another folder.
#[must_use]
pub fn is_name_of_secret(name: &str) -> bool {
    crate::check::is_plain_file_name(name)
}

/// The values that ask for a secret, each with [`SECRET`] before its name.
pub fn secrets(env: &BTreeMap<String, String>) -> impl Iterator<Item = &String> {
    env.values().filter(|value| value.strip_prefix(SECRET).is_some_and(is_name_of_secret))
}

/// Checks a program with its arguments. `field` is the field that has them, such as `config.argv`.
///
/// # Errors
/// The first fault, with its field.
pub fn command(field: &str, argv: &[String]) -> Checked {
    // The API server's rule knows the same blanks: those of ASCII.
    let nameless = argv.first().is_none_or(|program| program.trim_ascii().is_empty());
    refuse_if(nameless, field, || "must begin with a program".to_string())?;
    at_most(field, "words", argv.len(), limits::TASK_WORDS_MAX)?;
    match argv.iter().position(|word| word.contains('\0')) {
        Some(at) => Err(SpecError::new(format!("{field}[{at}]"), zero_byte())),
        None => Ok(()),
    }
}

/// Checks the variables of a process. `field` is the field that has them, such as `config.env`. Variables
/// that agents add do not count, since an item already has them when it reaches its worker.
///
/// # Errors
/// The first fault, with its field.
pub fn environment(field: &str, env: &BTreeMap<String, String>) -> Checked {
    let own = env.keys().filter(|name| !name.starts_with(AGENTS_VARIABLES)).count();
    at_most(field, "variables", own, limits::TASK_WORDS_MAX)?;
    for (name, value) in env {
        refuse_if(name.is_empty() || name.contains(['=', '\0']), field, || {
            format!("has the name {}; a name is not empty, without '=' or NUL", quoted(name))
        })?;
        if value.contains('\0') {
            return Err(SpecError::new(format!("{field}.{name}"), zero_byte()));
        }
    }
    Ok(())
}

/// Checks the folder in which a process runs. `field` is the field that has it, such as `config.cwd`.
///
/// # Errors
/// The first fault, with its field.
pub fn folder(field: &str, path: Option<&String>) -> Checked {
    let Some(path) = path else { return Ok(()) };
    refuse_if(!path.starts_with('/'), field, || {
        format!("must be an absolute path, but is {}", quoted(path))
    })?;
    refuse_if(path.contains('\0'), field, zero_byte)?;
    at_most(field, "bytes", path.len(), limits::FOLDER_BYTES_MAX)
}

/// How long before the end of its attempt a program is asked to end: a tenth of the time, but at most
/// [`limits::TIMEOUT_LEAD_MAX`].
#[must_use]
pub fn time_to_end(attempt: Span) -> Span {
    Span(attempt.0 / 10).min(limits::TIMEOUT_LEAD_MAX)
}

/// The time of an attempt whose program gets all of `time` before it is asked to end. Example: for 18 s it is 20 s, and
/// the program is asked to end 2 s before that.
#[must_use]
pub fn with_time_to_end(time: Span) -> Span {
    let more = Span(time.0 / 9).min(limits::TIMEOUT_LEAD_MAX);
    Span(time.0.saturating_add(more.0)).min(limits::ATTEMPT_TIMEOUT_MAX)
}

fn zero_byte() -> String {
    "must not have a zero byte (NUL)".to_string()
}
/// Time between the end of the last program on a node and the end of the node.
pub const LEFT_BEFORE: Span = Span::seconds(20);

#[cfg(test)]
mod tests {
    use std::vec;

    use super::*;

    fn refused(checked: Checked) -> String {
        checked.unwrap_err().field
    }

    #[test]
    fn a_program_gets_all_of_its_time() {
        for time in [900, 18_000, 36_000, 3_600_000].map(Span) {
            let attempt = with_time_to_end(time);
            assert_eq!(attempt.0 - time_to_end(attempt).0, time.0);
        }
    }

    #[test]
    fn a_command_begins_with_a_program() {
        let words = |words: &[&str]| words.iter().map(ToString::to_string).collect::<vec::Vec<_>>();
        for (argv, field) in
            [(words(&[]), "argv"), (words(&[""]), "argv"), (words(&[" \t"]), "argv")]
        {
            assert_eq!(refused(command("argv", &argv)), field, "{argv:?}");
        }
        assert_eq!(refused(command("argv", &words(&["sh", "a\0b"]))), "argv[1]");
        let most = vec!["x".to_string(); limits::TASK_WORDS_MAX];
        assert_eq!(command("argv", &most), Ok(()));
        let more = vec!["x".to_string(); limits::TASK_WORDS_MAX + 1];
        assert_eq!(refused(command("argv", &more)), "argv");
        assert_eq!(command("argv", &words(&["sh", "", " "])), Ok(()), "arguments may be blank");
    }

    #[test]
    fn variables_have_names_that_a_system_takes() {
        let one = |name: &str, value: &str| BTreeMap::from([(name.to_string(), value.to_string())]);
        for (name, value, field) in
            [("A=B", "", "env"), ("", "", "env"), ("A\0", "", "env"), ("A", "\0", "env.A")]
        {
            assert_eq!(refused(environment("env", &one(name, value))), field, "{name:?}");
        }
        assert_eq!(environment("env", &one("A", "=b")), Ok(()));
    }

    #[test]
    fn the_agents_variables_take_no_place_from_a_full_environment() {
        let numbered = |count: usize| (0..count).map(|at| (format!("V{at}"), String::new()));
        let mut env: BTreeMap<_, _> = numbered(limits::TASK_WORDS_MAX).collect();
        env.insert("RINGRIFT_INDEX".to_string(), "0".to_string());
        assert_eq!(environment("env", &env), Ok(()));
        env.insert("ONE_MORE".to_string(), String::new());
        assert_eq!(refused(environment("env", &env)), "env");
    }
}
