//! The settings of `-engine` and `-each`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use ringrift_core::run::pins::IN_DIRECTORY;

use super::flag::unsupported;
use crate::input::command;

#[derive(Debug, Default)]
pub(super) struct PastedEngine<'a> {
    name: Option<&'a str>,
    command: &'a str,
    directory: Option<&'a str>,
    arguments: Vec<String>,
    limits: BTreeMap<&'a str, String>,
    pub(super) move_time: Duration,
    pub(super) has_stderr_file: bool,
    pub(super) time_margin: Option<&'a str>,
    pub(super) options: Vec<(&'a str, &'a str)>,
}

impl<'a> PastedEngine<'a> {
    /// A later setting replaces an earlier one.
    pub(super) fn read(settings: impl Iterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let mut engine = Self::default();
        for (key, value) in settings {
            match (key, value) {
                ("name", _) if !value.contains('=') => engine.name = Some(value),
                ("cmd", _) => engine.command = value,
                ("dir", _) => {
                    engine.directory = Some(value).filter(|it| !matches!(*it, "" | "." | "./"))
                }
                ("arg", _) => engine.arguments.push(value.to_owned()),
                ("args", _) => engine.arguments.extend(command::split(value)),
                ("tc", "inf" | "infinite") | ("proto", "uci") | ("restart", "off" | "auto") => {}
                // fastchess allows a unit, as in `2+0.02s`.
                ("tc", _) => engine.limits.extend([(key, value.replace('s', ""))]),
                ("nodes", _) => engine.limits.extend([(key, value.to_owned())]),
                ("depth" | "plies", _) => engine.limits.extend([("depth", value.to_owned())]),
                ("st", _) => {
                    let time =
                        value.parse().ok().and_then(|it| Duration::try_from_secs_f64(it).ok());
                    engine.move_time =
                        time.ok_or_else(|| format!("st takes seconds, not {value:?}"))?;
                    engine.limits.insert("movetime", engine.move_time.as_millis().to_string());
                }
                ("stderr", _) => engine.has_stderr_file = true,
                ("timemargin", _) => engine.time_margin = Some(value),
                ("proto", "xboard") => engine.options.push(("Protocol", "xboard")),
                ("restart", "on") => engine.options.push(("Restart", "true")),
                _ => {
                    let option = key
                        .strip_prefix("option.")
                        .ok_or_else(|| unsupported("the engine setting", (key, value)))?;
                    engine.options.push((option, value));
                }
            }
        }
        // As in fastchess: an engine clears a large hash faster with all its threads.
        engine.options.sort_by_key(|(name, _)| *name != "Threads");
        if engine.command.is_empty() {
            Err("each -engine needs cmd=".to_owned())
        } else {
            Ok(engine)
        }
    }

    /// Its own name, or else that of its program, with a number if that is taken.
    pub(super) fn name(&self, taken: &[String]) -> String {
        let program = self.command.rsplit('/').next().unwrap_or_default().replace('=', "_");
        match self.name {
            Some(name) => name.to_owned(),
            None if taken.contains(&program) => format!("{program}-{}", taken.len() + 1),
            None => program,
        }
    }

    /// As `NAME=COMMAND@LIMIT`.
    pub(super) fn contestant(&self, name: &str) -> Result<String, String> {
        let limits =
            Vec::from_iter(self.limits.iter().map(|(unit, value)| format!("{unit}={value}")));
        let limit = match &limits[..] {
            [limit] => limit,
            [] => return Err(format!("{name} needs one of tc=, st=, nodes= and depth=")),
            several => {
                return Err(format!(
                    "{} together are not supported; give {name} one limit",
                    several.join(" and ")
                ));
            }
        };
        let mut argv = Vec::new();
        if let Some(directory) = self.directory {
            argv.extend(IN_DIRECTORY.into_iter().chain([directory]).map(str::to_owned));
        }
        // Both programs find a bare name in the engine's directory.
        match Path::new(self.directory.unwrap_or(".")).join(self.command).is_file() {
            true if self.command.contains('/') => argv.push(self.command.to_owned()),
            true => argv.push(format!("./{}", self.command)),
            false => argv.extend(command::split(self.command)),
        }
        argv.extend_from_slice(&self.arguments);
        Ok(format!("{name}={}@{limit}", quoted(&argv)))
    }
}

/// The words as a shell would read them.
pub(super) fn quoted(words: &[String]) -> String {
    shlex::Quoter::new().allow_nul(true).join(words.iter().map(String::as_str)).unwrap_or_default()
}
