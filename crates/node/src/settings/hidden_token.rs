//! Hides the token that was given as a flag or in the environment from other processes.

use std::ffi::OsString;
use std::io::{self, Read as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use super::args::Args;

/// A longer token is none, and would not fit into a pipe that nobody reads yet.
const HIDDEN_TOKEN_BYTES_MAX: usize = 4 * 1024;
const TOKEN_FLAG: &str = "--token";
const TOKEN_VARIABLE: &str = "RINGRIFT_CLUSTER_AUTH_TOKEN";
/// Set when this program was started by itself, with the token on its standard input.
pub(super) const HIDDEN_VARIABLE: &str = "RINGRIFT_TOKEN_ON_STANDARD_INPUT";

/// Takes the token out of the arguments and the environment of this process, which others can read in
/// `/proc` for as long as it lives. No process can change these, so this program starts itself again,
/// under the same process id, and hands itself the token on the standard input.
///
/// # Errors
/// When that fails. The agent can go on, with a token that others can read.
pub fn hide_token(args: &mut Args) -> io::Result<()> {
    if std::env::var_os(HIDDEN_VARIABLE).is_some() {
        let mut token = String::new();
        io::stdin().take(HIDDEN_TOKEN_BYTES_MAX as u64).read_to_string(&mut token)?;
        args.token = Some(token);
        return Ok(());
    }
    match &args.token {
        Some(token) if token.len() <= HIDDEN_TOKEN_BYTES_MAX => Err(again_with(token)?.exec()),
        // A value that is too long is refused with the other settings.
        Some(_) | None => Ok(()),
    }
}

/// This program with its arguments and environment, and the token on its standard input alone.
fn again_with(token: &str) -> io::Result<Command> {
    let program = std::env::current_exe()?;
    let mut words = std::env::args_os();
    let name = words.next().unwrap_or_else(|| program.clone().into());
    let (token_end, mut own_end) = io::pipe()?;
    own_end.write_all(token.as_bytes())?;
    let mut again = Command::new(program);
    again.arg0(name).args(without_token(words)).stdin(token_end);
    again.env_remove(TOKEN_VARIABLE).env(HIDDEN_VARIABLE, "1");
    Ok(again)
}

/// The arguments without `--token VALUE` and `--token=VALUE`.
fn without_token(mut words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        if text == TOKEN_FLAG {
            let _value = words.next();
        } else if text.strip_prefix(TOKEN_FLAG).is_none_or(|rest| !rest.starts_with('=')) {
            kept.push(word);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_token_leaves_the_arguments() {
        let line =
            "--slots 2 --token s3cret --token-file f --label a=--token --token=s3cret --client";
        let kept = without_token(line.split(' ').map(OsString::from));
        assert_eq!(kept.join(" ".as_ref()), *"--slots 2 --token-file f --label a=--token --client");
    }
}
