//! A program with its arguments in the value of one flag.

use std::path::Path;

/// Splits a command as a shell does, without expansions. The path of an existing program needs no quotes around its blanks,
/// so that `$PWD/engine` works in any directory.
pub(crate) fn split(command: &str) -> Vec<String> {
    let command = command.trim();
    let ends = command.match_indices(' ').map(|(at, _)| at).chain([command.len()]);
    let (program, rest) = ends
        .map(|end| command.split_at(end))
        .find(|(path, _)| path.contains('/') && Path::new(path).is_file())
        .map_or((None, command), |(path, rest)| (Some(path.to_owned()), rest));
    // A shell would drop a word that begins with # and all after it. No argument can contain NUL.
    let words = shlex::split(&rest.replace('#', "\0")).unwrap_or_else(|| {
        crate::output::note(&format!(
            "the command {command:?} has an unclosed quote, so it is split at blanks only"
        ));
        rest.split_whitespace().map(str::to_owned).collect()
    });
    program.into_iter().chain(words.iter().map(|word| word.replace('\0', "#"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_with_blanks_is_one_word_if_it_is_quoted_or_exists() {
        for command in ["'./a b' #1", "\"./a b\"  #1", r"./a\ b #1"] {
            assert_eq!(split(command), ["./a b", "#1"]);
        }
        let file = tempfile::NamedTempFile::with_prefix("Ann's engine").unwrap();
        let path = file.path().to_str().unwrap();
        assert_eq!(split(&format!("{path} --uci")), [path, "--uci"]);
        assert_eq!(split("./a anna's.net"), ["./a", "anna's.net"]);
    }
}
