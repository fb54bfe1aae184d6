//! An engine that speaks GTP. It replies to `7 genmove black` with `=7 D4`, or with `?7` and an error.

use std::time::Duration;

use ringrift_wire::any_game::RunnerPair;
use ringrift_wire::pair::{Contestant, Limit};

use super::rules::RuleSet;
use crate::engine::Fault;
use crate::engine::pipes::Pipes;
use crate::group::Group;
use crate::launcher::ENGINE_NICE;

/// GTP has no command for nodes or depth. The number takes the place of this word in a contestant's command and options.
const LIMIT: &str = "{limit}";

/// A running engine. Dropping it asks it to quit, and then kills all its processes.
pub(super) struct Player {
    pipes: Pipes,
    /// The number of the last command.
    asked: u32,
    /// Whether this process has been asked for a move. Until its reply it may still load its net.
    has_moved: bool,
    _group: Group,
}

impl Player {
    pub(super) fn start(
        name: &str,
        argv: &[String],
        patience: Duration,
        logs_dialogue: bool,
    ) -> Result<Self, Fault> {
        let group = Group::open(ENGINE_NICE);
        let group = group.map_err(|error| Fault::CannotStart {
            engine: name.to_owned(),
            reason: error.to_string(),
        })?;
        let mut pipes = Pipes::start(&group, name, argv, patience, logs_dialogue)?;
        let _version =
            pipes.greet("1 protocol_version", "reply in GTP", pipes.first_patience(), |line| {
                reply_to(1, &line.text)
            })?;
        Ok(Self { pipes, asked: 1, has_moved: false, _group: group })
    }

    /// Starts a contestant. Each of its options is a command with its arguments.
    pub(super) fn of(contestant: &Contestant, pair: &RunnerPair) -> Result<Self, Fault> {
        let Contestant { name, argv, options, limit } = contestant;
        let unfit = |reason: String| Fault::Unfit { engine: name.clone(), reason };
        let number = match *limit {
            Limit::Nodes(nodes) => nodes.to_string(),
            Limit::Depth(depth) => depth.to_string(),
            Limit::MovetimeMs(_) | Limit::Clock { .. } => {
                return Err(unfit("games by GTP are not timed; give nodes or a depth".to_owned()));
            }
        };
        if !argv.iter().chain(options.values()).any(|word| word.contains(LIMIT)) {
            return Err(unfit(format!(
                "it would not get its limit; write {LIMIT} into its command or into an option"
            )));
        }
        let argv: Vec<_> = argv.iter().map(|word| word.replace(LIMIT, &number)).collect();
        let mut player = Self::start(
            name,
            &argv,
            Duration::from_millis(pair.reply_timeout_ms),
            pair.log_dialogue,
        )?;
        for (command, arguments) in options.iter() {
            player.demand(&format!("{command} {}", arguments.replace(LIMIT, &number)))?;
        }
        Ok(player)
    }

    /// Tells it the rules, if it has a command for them.
    pub(super) fn under(mut self, rules: Option<RuleSet>) -> Result<Self, Fault> {
        let Some(rules) = rules else { return Ok(self) };
        if self.ask(&format!("kata-set-rules {}", rules.name()))?.is_err() {
            let on_kgs = match rules {
                RuleSet::Chinese | RuleSet::ChineseOgs | RuleSet::TrompTaylor => "chinese",
                RuleSet::Japanese => "japanese",
                RuleSet::Aga => "aga",
                RuleSet::NewZealand => "new_zealand",
            };
            let _optional = self.ask(&format!("kgs-rules {on_kgs}"))?;
        }
        Ok(self)
    }

    /// Sends a command. Returns the first line of the reply, or of the engine's refusal.
    pub(super) fn ask(&mut self, command: &str) -> Result<Result<String, String>, Fault> {
        self.asked = self.asked.wrapping_add(1);
        self.pipes.send(&format!("{} {command}", self.asked))?;
        let patience =
            if self.has_moved { self.pipes.patience } else { self.pipes.first_patience() };
        self.has_moved |= command.starts_with("genmove");
        self.pipes.await_line("reply", patience, |line| reply_to(self.asked, &line.text))
    }

    /// Sends a command that the engine must accept.
    pub(super) fn demand(&mut self, command: &str) -> Result<String, Fault> {
        self.ask(command)?.map_err(|words| self.refusal(command, &words))
    }

    pub(super) fn refusal(&self, command: &str, words: &str) -> Fault {
        self.pipes.unfit(format!("it replies to `{command}` with: {words:.200}"))
    }
}

impl Drop for Player {
    fn drop(&mut self) {
        self.pipes.ask_to_quit();
        self.pipes.await_end();
    }
}

fn reply_to(number: u32, line: &str) -> Option<Result<String, String>> {
    let (head, text) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let (sign, _) = head.split_at_checked(1).filter(|(_, id)| id.parse() == Ok(number))?;
    match sign {
        "=" => Some(Ok(text.trim().to_owned())),
        "?" => Some(Err(text.trim().to_owned())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzzed_replies_of_gtp_are_read_or_refused() {
        ringrift_support::fuzz::check(&["=7 D4", "?7 illegal move"], 20_000, |bytes| {
            reply_to(7, &String::from_utf8_lossy(bytes)).is_some()
        });
    }
}
