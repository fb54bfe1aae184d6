//! Engine options: those that an engine announces, and the values that they accept.
//!
//! Engines silently ignore invalid options, and the games would then compare something else than the report
//! says. So the runner refuses them before the game.

use ringrift_wire::pair::EngineOptions;

use super::fault::Fault;

/// Announced options that are read. A build for tuning has one for each parameter.
pub const ANNOUNCED_MAX: usize = 16_384;

/// The commands that set these options, in order. `set` writes one in the engine's protocol.
pub(super) fn commands(
    engine: &str,
    announced: &[Announced],
    options: &EngineOptions,
    set: fn(&Announced, &str) -> Result<String, String>,
) -> Result<Vec<String>, Fault> {
    let command = |(name, value): (&String, &String)| {
        let known = announced.iter().find(|it| it.name == *name);
        known
            .or_else(|| announced.iter().find(|it| it.is_named(name)))
            .ok_or_else(|| "it announces no such option".to_owned())
            .and_then(|option| set(option, value))
            .map_err(|reason| Fault::Option {
                engine: engine.to_owned(),
                option: name.clone(),
                value: value.clone(),
                reason,
            })
    };
    options.iter().map(command).collect()
}

/// An option that an engine has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announced {
    name: String,
    kind: OptionKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum OptionKind {
    Check,
    Spin {
        min: i64,
        max: i64,
    },
    Combo {
        values: Vec<String>,
    },
    Button,
    /// A number that XBoard sets by a command of its own: `memory` or `cores`.
    Command,
    /// `string`, and any kind that only some engines have.
    Free,
}

impl Announced {
    /// Reads a line such as `option name Hash type spin default 16 min 1 max 1024`; `None` for any other
    /// line.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        let rest = line.strip_prefix("option ")?.trim_start().strip_prefix("name ")?;
        let (name, rest) = rest.split_once(" type ")?;
        let mut words = rest.split_ascii_whitespace();
        let kind = match words.next()? {
            "check" => OptionKind::Check,
            "button" => OptionKind::Button,
            "spin" => OptionKind::Spin {
                min: number_after(rest, "min").unwrap_or(i64::MIN),
                max: number_after(rest, "max").unwrap_or(i64::MAX),
            },
            "combo" => {
                // A value may hold blanks; only the word `var` parts them.
                let values = rest.split(" var ").skip(1).map(|value| value.trim().to_owned());
                OptionKind::Combo { values: values.collect() }
            }
            _ => OptionKind::Free,
        };
        Some(Self { name: name.trim().to_owned(), kind })
    }

    /// Reads the option that a feature of XBoard stands for, such as `option="Hash -spin 16 1 1024"` or `smp=1`.
    pub(super) fn of_feature(feature: &str, value: &str) -> Option<Self> {
        let command = |name: &str| Some(Self { name: name.to_owned(), kind: OptionKind::Command });
        let at = match (feature, value) {
            ("memory", "1") => return command("memory"),
            ("smp", "1") => return command("cores"),
            ("option", _) => value
                .match_indices(" -")
                .map(|(at, _)| at)
                .find(|at| value[at + 2..].starts_with(char::is_alphabetic))?,
            _ => return None,
        };
        let name = &value[..at];
        let control = &value[at + 2..];
        let (kind, rest) = control.split_once(' ').unwrap_or((control, ""));
        let number = |place| rest.split_ascii_whitespace().nth(place)?.parse::<i64>().ok();
        let kind = match kind {
            "check" => OptionKind::Check,
            "button" | "save" | "reset" => OptionKind::Button,
            "spin" | "slider" => OptionKind::Spin {
                min: number(1).unwrap_or(i64::MIN),
                max: number(2).unwrap_or(i64::MAX),
            },
            "combo" => {
                let values =
                    rest.split("///").map(|it| it.trim().trim_start_matches('*').to_owned());
                OptionKind::Combo { values: values.collect() }
            }
            _ => OptionKind::Free,
        };
        Some(Self { name: name.to_owned(), kind })
    }

    /// Whether this is the option of that name; the protocol does not tell cases apart.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    /// The command that sets the option in UCI.
    ///
    /// # Errors
    /// When the option does not accept the value. The text says what it accepts.
    pub fn set(&self, value: &str) -> Result<String, String> {
        let name = &self.name;
        let value = self.checked(value)?;
        Ok(if self.kind == OptionKind::Button {
            format!("setoption name {name}")
        } else {
            format!("setoption name {name} value {value}")
        })
    }

    /// The same in XBoard.
    pub(super) fn set_in_xboard(&self, value: &str) -> Result<String, String> {
        let name = &self.name;
        let value = self.checked(value)?;
        Ok(match self.kind {
            OptionKind::Command => format!("{name} {value}"),
            OptionKind::Button => format!("option {name}"),
            OptionKind::Check => format!("option {name}={}", u8::from(value == "true")),
            OptionKind::Spin { .. } | OptionKind::Combo { .. } | OptionKind::Free => {
                format!("option {name}={value}")
            }
        })
    }

    /// The value as the engine spells it, or the values that it accepts.
    fn checked<'a>(&'a self, value: &'a str) -> Result<&'a str, String> {
        match &self.kind {
            OptionKind::Check => match value {
                "true" | "1" => Ok("true"),
                "false" | "0" => Ok("false"),
                _ => Err("it takes true or false".to_owned()),
            },
            OptionKind::Spin { min, max }
                if !value.parse::<i64>().is_ok_and(|it| (*min..=*max).contains(&it)) =>
            {
                Err(format!("it takes a number from {min} to {max}"))
            }
            OptionKind::Combo { values } => {
                let known = values.iter().find(|known| known.eq_ignore_ascii_case(value));
                known
                    .map(String::as_str)
                    .ok_or_else(|| format!("it takes one of {}", values.join(", ")))
            }
            OptionKind::Button if !value.is_empty() => {
                Err("it is a button: its value must be empty".to_owned())
            }
            OptionKind::Command if value.parse::<u32>().is_err() => {
                Err("it takes a whole number".to_owned())
            }
            OptionKind::Spin { .. }
            | OptionKind::Button
            | OptionKind::Command
            | OptionKind::Free => Ok(value),
        }
    }
}

fn number_after(text: &str, key: &str) -> Option<i64> {
    let mut words = text.split_ascii_whitespace();
    words.find(|word| *word == key)?;
    words.next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(line: &str, value: &str) -> Result<String, String> {
        Announced::parse(line).unwrap().set(value)
    }

    #[test]
    fn values_are_held_against_the_announcement() {
        // Lines of Stockfish 15.1 and Fairy-Stockfish 11.1.
        let spin = "option name Skill Level type spin default 20 min 0 max 20";
        assert_eq!(set(spin, "3").unwrap(), "setoption name Skill Level value 3");
        assert_eq!(set(spin, "21").unwrap_err(), "it takes a number from 0 to 20");
        assert!(set(spin, "high").is_err());
        let check = "option name Ponder type check default false";
        assert!(set(check, "true").is_ok());
        assert!(set(check, "yes").is_err());
        let button = "option name Clear Hash type button";
        assert_eq!(set(button, "").unwrap(), "setoption name Clear Hash");
        assert!(set(button, "now").is_err());
        let combo =
            "option name Analysis Contempt type combo default Both var Off var In White var Both";
        assert!(set(combo, "in white").is_ok());
        assert_eq!(set(combo, "Never").unwrap_err(), "it takes one of Off, In White, Both");
        let text = "option name SyzygyPath type string default <empty>";
        assert_eq!(set(text, "/a b").unwrap(), "setoption name SyzygyPath value /a b");
    }

    #[test]
    fn other_lines_are_no_options() {
        for line in ["", "id name x", "option", "option name", "option name X", "uciok"] {
            assert_eq!(Announced::parse(line), None, "{line:?}");
        }
        let option = Announced::parse("option name Hash type spin default 1").unwrap();
        assert!(option.is_named("hash") && !option.is_named("has"));
    }

    #[test]
    fn fuzzed_lines_are_read_or_refused() {
        let samples = [
            "option name Hash type spin default 16 min 1 max 1024",
            "option name Style type combo default A var A var B",
        ];
        ringrift_support::fuzz::check(&samples, 20_000, |bytes| {
            Announced::parse(&String::from_utf8_lossy(bytes))
                .map(|option| option.set("5"))
                .is_some()
        });
    }
}
