//! Turns the flags of fastchess and cutechess-cli into ours.
//!
//! A flag that would change or lose the games is refused. One that only shapes the other program's output is noted.

use ringrift_core::limits;

use super::configuration;
use super::engine::PastedEngine;
use super::flag::{self, PastedFlag, unsupported};

/// Both programs let an engine think in silence, so our default of ten seconds would be too strict.
const REPLY_TIMEOUT_SECONDS: u64 = 60;
const COSMETIC: [&str; 12] = [
    "-autosaveinterval",
    "-check-mate-pvs",
    "-crc32",
    "-event",
    "-outcomeinterval",
    "-output",
    "-ratinginterval",
    "-resultformat",
    "-scoreinterval",
    "-show-latency",
    "-site",
    "-testEnv",
];
const PGN_DETAILS: [&str; 11] = [
    "fi",
    "hashfull",
    "latency",
    "match_line",
    "min",
    "notation",
    "nps",
    "pv",
    "seldepth",
    "tbhits",
    "timeleft",
];

/// A command of ours.
#[derive(Debug)]
pub(super) struct Translation {
    pub(super) command: &'static str,
    pub(super) flags: Vec<String>,
    /// The differences that the user should know.
    pub(super) notes: Vec<String>,
}

#[derive(Debug, Default)]
struct Translator<'a> {
    engines: Vec<PastedFlag<'a>>,
    each: Vec<PastedFlag<'a>>,
    sprt: Option<PastedFlag<'a>>,
    games: Option<u32>,
    rounds: Option<u32>,
    moves_max: Option<u32>,
    repeats: bool,
    has_book: bool,
    is_gauntlet: bool,
    is_cutechess: bool,
    flags: Vec<String>,
    ignored: Vec<String>,
    notes: Vec<String>,
}

pub(super) fn line(words: &[String], is_cutechess: bool) -> Result<Translation, String> {
    let words = &configuration::expand(words, configuration::FILE.as_ref())?;
    let mut it = Translator { is_cutechess, ..Translator::default() };
    let mut ours = Vec::new();
    for flag in flag::split(words) {
        if flag.name.starts_with("--") {
            ours.extend([flag.name.to_owned()].into_iter().chain(flag.values.iter().cloned()));
        } else {
            it.read(flag)?;
        }
    }
    it.contestants()?;
    let pairs = it.pairs()?;
    let plies = it.moves_max.map(|moves| moves.saturating_mul(2));
    it.set("plies-max", plies.unwrap_or(limits::PLIES_MAX.into()));
    it.set(if it.sprt.is_some() { "pairs-max" } else { "pairs" }, pairs);
    it.sprt.map_or(Ok(()), |flag| it.test(flag))?;
    let Translator { sprt, has_book, flags, ignored, mut notes, .. } = it;
    if !has_book {
        notes.push("without -openings, each pair starts from a random opening".to_owned());
    }
    if !ignored.is_empty() {
        notes.push(format!("ignored, since RingRift has its own output: {}", ignored.join(", ")));
    }
    let command = if sprt.is_some() { "gauntlet run" } else { "tournament run" };
    Ok(Translation { command, flags: [flags, ours].concat(), notes })
}

impl<'a> Translator<'a> {
    fn set(&mut self, flag: &str, value: impl ToString) {
        self.flags.extend([format!("--{flag}"), value.to_string()]);
    }

    fn read(&mut self, flag: PastedFlag<'a>) -> Result<(), String> {
        match flag.name {
            "-engine" => self.engines.push(flag),
            "-each" => self.each.push(flag),
            "-sprt" => self.sprt = Some(flag),
            "-games" => self.games = Some(flag.number()?),
            "-rounds" => self.rounds = Some(flag.number()?),
            "-repeat" if flag.values.is_empty() || flag.number()? == 2 => self.repeats = true,
            "-maxmoves" => self.moves_max = Some(flag.number()?).filter(|it| *it > 0),
            "-concurrency" => self.set("parallelism", flag.number()?),
            "-srand" => self.set("seed", flag.value()?),
            "-variant" => self.set("variant", flag.value()?),
            "-draw" => self.set("draw", flag.values.join(",")),
            "-resign" => self.set("resign", flag.values.join(",")),
            "-openings" => self.openings(flag)?,
            "-pgnout" => self.pgn(flag)?,
            "-tournament" => match flag.value()? {
                "gauntlet" => self.is_gauntlet = true,
                "roundrobin" | "round-robin" => {}
                other => return Err(unsupported(flag.name, (other, ""))),
            },
            "-debug" | "-log"
                if flag.name == "-debug" || flag.settings().any(|it| it == ("engine", "true")) =>
            {
                self.flags.push("--log-dialogue".to_owned());
                self.notes.push(format!(
                    "{}: `ringrift logs` has the dialogue with the engines",
                    flag.name
                ));
            }
            "-help" => return Err("-help is not supported; use --help".to_owned()),
            // These ask for our usual behaviour.
            "-recover" | "-randomseed" | "-force-concurrency" => {}
            "-report" if flag.value()? == "penta=true" => {}
            "-seeds" if flag.number()? == 1 => {}
            "-wait" if flag.number()? == 0 => {}
            "-wait" => self
                .notes
                .push("-wait has no effect; a game starts when both engines are ready".to_owned()),
            name if name == "-log" || COSMETIC.contains(&name) => {
                self.ignored.push(name.to_owned())
            }
            name if !name.starts_with('-') => {
                return Err(format!("{name:?} is not a flag; paste only the flags"));
            }
            name => {
                return Err(format!(
                    "{} is not supported",
                    format!("{name} {}", flag.values.join(" ")).trim_end()
                ));
            }
        }
        Ok(())
    }

    fn openings(&mut self, flag: PastedFlag<'a>) -> Result<(), String> {
        for setting in flag.settings() {
            match setting {
                ("file", file) => {
                    self.has_book = true;
                    self.set("openings", file);
                }
                ("plies", plies) => self.set("openings-plies", plies),
                ("format", "epd" | "pgn")
                | ("order", "random" | "sequential")
                | ("start", _)
                | ("policy", "default" | "round") => {}
                _ => return Err(unsupported(flag.name, setting)),
            }
        }
        if !flag.settings().any(|it| it == ("order", "random"))
            || flag.settings().any(|it| it.0 == "start")
        {
            self.notes.push(
                "-openings: order=sequential and start= do not apply; the whole book is shuffled"
                    .to_owned(),
            );
        }
        if self.has_book { Ok(()) } else { Err("-openings needs file=".to_owned()) }
    }

    fn pgn(&mut self, flag: PastedFlag<'a>) -> Result<(), String> {
        let mut path = None;
        for setting in flag.settings() {
            match setting {
                ("file", file) => path = Some(file),
                ("notation", "san") | ("append", "true") | ("nodes", "false") => {}
                ("nodes", "true") => self.flags.push("--pgn-nodes".to_owned()),
                (key, _) if PGN_DETAILS.contains(&key) => {
                    self.ignored.push(format!("-pgnout {key}"))
                }
                (file, "") if path.is_none() => {
                    path = Some(file);
                    self.is_cutechess = true;
                }
                _ => return Err(unsupported(flag.name, setting)),
            }
        }
        self.set("pgn", path.ok_or("-pgnout needs file=")?);
        Ok(())
    }

    fn contestants(&mut self) -> Result<(), String> {
        let read = |own: &PastedFlag<'a>| {
            PastedEngine::read(own.settings().chain(self.each.iter().flat_map(|it| it.settings())))
        };
        let engines = self.engines.iter().map(read).collect::<Result<Vec<_>, _>>()?;
        let [first, _, others @ ..] = &engines[..] else {
            return Err("give -engine at least twice".to_owned());
        };
        match (others, self.is_gauntlet, self.sprt) {
            ([_, ..], false, Some(_)) => {
                return Err(
                    "with more than two engines, -sprt needs -tournament gauntlet".to_owned()
                );
            }
            ([_, ..], true, None) => self.flags.push("--gauntlet".to_owned()),
            _ => {}
        }
        if engines.iter().any(|it| it.has_stderr_file) {
            self.notes.push("stderr= writes no file; with -debug, `ringrift logs` has the engines' standard error".to_owned());
        }
        if engines.iter().any(|it| it.time_margin != first.time_margin) {
            return Err("timemargin must be the same for all engines".to_owned());
        }
        let mut names = Vec::new();
        for engine in &engines {
            let role = match self.sprt {
                None => "contestant",
                Some(_) if names.is_empty() => "candidate",
                Some(_) => "baseline",
            };
            let name = engine.name(&names);
            self.set(role, engine.contestant(&name)?);
            for (option, value) in &engine.options {
                self.set("option", format!("{name}:{option}={value}"));
            }
            names.push(name);
        }
        if let Some(margin) = first.time_margin {
            self.set("time-margin", margin);
        }
        let longest = engines.iter().map(|it| it.move_time.as_secs()).max().unwrap_or(0);
        self.set("reply-timeout", longest.saturating_add(REPLY_TIMEOUT_SECONDS));
        Ok(())
    }

    /// fastchess plays two rounds of two games by default, and cutechess-cli one round of one game.
    fn pairs(&mut self) -> Result<u32, String> {
        self.is_cutechess |= self.games > Some(2);
        let usual = if self.is_cutechess { 1 } else { 2 };
        let per_round =
            if self.repeats && !self.is_cutechess { 2 } else { self.games.unwrap_or(usual) };
        let games = per_round.saturating_mul(self.rounds.unwrap_or(usual));
        if games == 0 || !games.is_multiple_of(2) {
            return Err(format!("-games times -rounds is {games}, but games are played in pairs"));
        }
        if self.is_cutechess {
            self.notes
                .push(format!("with the defaults of cutechess-cli, a match-up has {games} games"));
        }
        if !self.repeats && (self.is_cutechess || per_round == 1) {
            self.notes.push("each opening is played with both colours, as with -repeat".to_owned());
        }
        // A huge number is the usual way to let a test run until it decides.
        if self.sprt.is_some() && games / 2 > limits::RUN_ITEMS_MAX {
            self.notes.push(format!("a test ends after at most {} pairs", limits::RUN_ITEMS_MAX));
            return Ok(limits::RUN_ITEMS_MAX);
        }
        Ok(games / 2)
    }

    fn test(&mut self, flag: PastedFlag<'a>) -> Result<(), String> {
        let has = |key: &str| flag.settings().any(|it| it.0 == key);
        if !has("elo0") || !has("elo1") {
            return Err("-sprt needs elo0= and elo1=".to_owned());
        }
        for setting in flag.settings() {
            match setting {
                ("elo0" | "elo1" | "alpha" | "beta", _) | ("model", "normalized" | "logistic") => {
                    self.set(setting.0, setting.1)
                }
                _ => return Err(unsupported(flag.name, setting)),
            }
        }
        if !has("model") {
            let (model, program) = if self.is_cutechess {
                ("logistic", "cutechess-cli")
            } else {
                ("normalized", "fastchess")
            };
            self.set("model", model);
            self.notes.push(format!(
                "-sprt: the bounds are {model} Elo, as in {program}; model= changes that"
            ));
        }
        Ok(())
    }
}
