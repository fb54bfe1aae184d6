//! `--runner`: the user's own program plays the pairs.

use clap::Args;
use ringrift_wire::any_game::{GameRunner, OPENINGS_DEFAULT};

use super::command;

/// The program that plays another game than chess. It overrides the run's file.
#[derive(Debug, Args)]
pub(crate) struct RunnerFlags {
    /// Game runner: your own program that plays the pairs, in any game: see docs/guides/custom-games.md. The
    /// command is split as a shell would [default: chess between UCI engines].
    #[arg(long, value_name = "COMMAND", conflicts_with = "openings")]
    runner: Option<String>,
    /// Number of openings that this program has. Each pair gets another number below it [default: a billion].
    #[arg(long, value_name = "COUNT", requires = "runner")]
    runner_openings: Option<u32>,
}

impl RunnerFlags {
    /// The runner of the flags, with the rest from that of a file.
    pub(crate) fn over(self, of_file: Option<GameRunner>) -> Result<Option<GameRunner>, String> {
        let Some(command) = self.runner else { return Ok(of_file) };
        let openings = self.runner_openings.or(of_file.map(|runner| runner.openings));
        Ok(Some(GameRunner {
            argv: command::split(&command),
            openings: openings.unwrap_or(OPENINGS_DEFAULT),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_program_keeps_the_openings_of_the_file() {
        let flags = RunnerFlags { runner: Some("./new pair".to_owned()), runner_openings: None };
        let runner = flags
            .over(Some(GameRunner { argv: vec!["./old".to_owned()], openings: 200 }))
            .unwrap()
            .unwrap();
        assert_eq!((runner.argv.join(" ").as_str(), runner.openings), ("./new pair", 200));
    }
}
