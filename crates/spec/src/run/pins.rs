//! The files of contestants, pinned by their digests: `docs/design/statistics.md`.
//!
//! Only a node can tell which words of a command name files. So claims carry all candidates as [`FileCheck`]s, and the first
//! result pins each of them, as a file or as plain text. Later claims carry the pins, and a node with another file declines.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::data::placement::Placement;
use crate::id::NodeId;
use crate::play::stored::{Contestant, Play};
use crate::run::validate::pair::OWN_ENGINE;

/// The field of a result with the [`PinnedFile`]s that its claim had no pin for.
pub const RESULT_FIELD: &str = "pinned_files";

/// With a directory behind them, these words start a contestant in a directory of its own.
pub const IN_DIRECTORY: [&str; 2] = ["env", "-C"];

/// These run the file that follows them, and differ between operating systems.
const LAUNCHERS: [&str; 12] = [
    "bash", "dotnet", "env", "java", "nice", "node", "numactl", "perl", "python", "sh", "taskset",
    "uv",
];

/// The content that a word of a contestant stands for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedFile {
    /// The word, such as `./engine`.
    pub name: String,
    /// `None` if the word names no file to watch.
    pub digest: Option<BlobId>,
    /// For machine code, the CPU architecture of its node. Each architecture has its own pin.
    pub architecture: Option<String>,
}

impl PinnedFile {
    /// Whether this is the pin for a file that a node has found.
    #[must_use]
    pub fn covers(&self, found: &Self) -> bool {
        let both = self.architecture.as_ref().zip(found.architecture.as_ref());
        self.name == found.name && both.is_none_or(|(own, other)| own == other)
    }

    /// Whether that file must not play.
    #[must_use]
    pub fn excludes(&self, found: &Self) -> bool {
        self.covers(found) && self.digest.is_some() && self.digest != found.digest
    }
}

/// A word that a node must look up before and after a pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCheck {
    /// The word.
    pub name: String,
    /// Whether it is searched in `PATH`.
    pub is_program: bool,
    /// Its pins so far.
    pub pins: Vec<PinnedFile>,
}

/// The pins of a run, or of all runs of an Optimization.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pins {
    /// In the order of their arrival.
    pub files: Vec<PinnedFile>,
    /// The first nodes that declined after the files were pinned, each with its cause.
    pub left_out: BTreeMap<NodeId, String>,
}

impl Contestant {
    /// The words that may name its files, each with whether it is the program. Blobs cannot change, so they need no pin.
    #[must_use]
    pub fn file_names(&self, play: &Play) -> Vec<(String, bool)> {
        let (directory, argv) = match &self.argv[..] {
            [env, flag, directory, rest @ ..] if [env.as_str(), flag.as_str()] == IN_DIRECTORY => {
                (Some(directory.trim_end_matches('/')), rest)
            }
            all => (None, all),
        };
        let program = argv.first().filter(|it| *it != OWN_ENGINE && !is_launcher(it));
        let arguments = argv.iter().zip(argv.iter().skip(1)).flat_map(|(before, word)| {
            let flag =
                if before.starts_with('-') && !before.contains('=') { before.as_str() } else { "" };
            [Some((flag, word.as_str())), word.split_once('=')].into_iter().flatten()
        });
        let options = self.options.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let inputs = arguments.chain(options).filter(|(name, value)| may_be_input(name, value));
        let names = program
            .map(|it| (it.as_str(), true))
            .into_iter()
            .chain(inputs.map(|(_, it)| (it, false)));
        let is_unpinned = |name: &str| {
            play.unpinned
                .iter()
                .any(|it| it.trim_start_matches("./") == name.trim_start_matches("./"))
        };
        let in_directory = |(name, is_program): (&str, bool)| match directory {
            Some(directory) if !name.starts_with('/') && (!is_program || name.contains('/')) => {
                (format!("{directory}/{}", name.trim_start_matches("./")), is_program)
            }
            Some(_) | None => (String::from(name), is_program),
        };
        names
            .map(in_directory)
            .filter(|(name, _)| !Placement::Anywhere.is_in(name) && !is_unpinned(name))
            .collect()
    }
}

fn is_launcher(program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or(program);
    LAUNCHERS.contains(&name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.'))
}

/// Rules out numbers, flags, and the logs that an engine writes.
fn may_be_input(setting: &str, value: &str) -> bool {
    let is_log = |word: &str| {
        ["log", "logfile", "debuglog", "debuglogfile"]
            .iter()
            .any(|it| it.eq_ignore_ascii_case(word))
    };
    let is_plain =
        |text: &str| matches!(text, "" | "true" | "false") || text.parse::<f64>().is_ok();
    !(value.rsplit('=').next().is_some_and(is_plain)
        || value.starts_with('-')
        || value.ends_with(".log")
        || setting.split(|it: char| !it.is_ascii_alphabetic()).any(is_log))
}
