//! The queue, told in ten short stories: begin with `claim.txt`.
//!
//! Each text file of this folder has blocks of commands above a rule (`----`). Below the rule stands what
//! the machine did: its reply, what is different afterwards, and the events that it recorded. This test
//! plays the commands again and compares. Lines that begin with `#` are for the reader.
//!
//! A new story needs no Rust: write the commands, with an empty line after each group, and let the test fill in
//! the rest with `REWRITE_TRANSCRIPTS=1 cargo test -p ringrift-core --test transcripts`. Then read
//! the difference: each changed line is a changed rule. `command.rs` lists the commands.

#![expect(
    clippy::unwrap_used,
    reason = "what the tests share is test code too; clippy knows only the tests themselves"
)]

mod command;
mod gauntlet;
mod show;
mod words;
mod world;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use world::World;

/// The environment variable that has the files rewritten.
const REWRITE: &str = "REWRITE_TRANSCRIPTS";
/// Between commands and what came of them.
const RULE: &str = "----";

#[test]
#[expect(clippy::disallowed_methods, reason = "the test harness has no place for a flag of ours")]
fn the_machine_does_what_each_transcript_says() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let rewrite = std::env::var(REWRITE).is_ok();
    let paths = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
    let is_transcript =
        |path: &PathBuf| path.extension().is_some_and(|extension| extension == "txt");
    let paths: BTreeSet<PathBuf> = paths.filter(is_transcript).collect();
    assert!(paths.len() >= 10, "only {} transcripts are in {}", paths.len(), folder.display());
    let mut failures = Vec::new();
    for path in paths {
        let name = path.file_name().unwrap().display();
        let written = fs::read_to_string(&path).unwrap();
        match play(&written) {
            Err((line, problem)) => failures.push(format!("{name}:{line}: {problem}")),
            Ok(played) if played == written => {}
            Ok(played) if rewrite => fs::write(&path, played).unwrap(),
            Ok(played) => failures.push(format!("{name}{}", first_difference(&written, &played))),
        }
    }
    let failures = failures.join("\n");
    assert!(failures.is_empty(), "{failures}\nIf this is meant, run the test with {REWRITE}=1.");
}

/// Plays a transcript and returns it as it should be, or the line that cannot be played.
fn play(written: &str) -> Result<String, (usize, String)> {
    let mut world = World::default();
    let mut played = String::new();
    let mut said = Vec::new();
    let mut below_rule = false;
    for (number, line) in (1..).zip(written.lines().chain([""])) {
        if line.is_empty() && !said.is_empty() {
            played += &format!("{RULE}\n{}\n", said.join("\n"));
            said.clear();
        }
        below_rule = line == RULE || below_rule && !line.is_empty();
        if below_rule {
            continue;
        }
        if !line.is_empty() && !line.starts_with('#') {
            said.extend(world.obey(line).map_err(|problem| (number, problem))?);
        }
        played += &format!("{line}\n");
    }
    played.pop();
    Ok(played)
}

fn first_difference(written: &str, played: &str) -> String {
    let pairs = written.lines().zip(played.lines());
    let alike = pairs.take_while(|(written, played)| written == played).count();
    let written = written.lines().nth(alike).unwrap_or("(the end)");
    let played = played.lines().nth(alike).unwrap_or("(the end)");
    format!(":{}: the transcript has\n  {written}\nand the machine says\n  {played}", alike + 1)
}

#[test]
fn a_line_that_cannot_be_read_is_refused_with_its_number() {
    for (line, problem) in [
        ("dance gpu-1", "unknown command \"dance\""),
        ("claim", "a node is missing"),
        ("claim gpu-1 speed=9", "unknown argument \"speed\""),
        ("claim gpu-1 gpu-2", "unknown argument \"gpu-2\""),
        ("claim gpu-1 lease=soon", "\"soon\" is no time such as 30s"),
        ("complete w1", "w1 was never held"),
    ] {
        assert_eq!(play(&format!("# Title\n\n{line}\n")), Err((3, problem.into())));
    }
}
