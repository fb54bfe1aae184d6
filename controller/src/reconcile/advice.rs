//! Turns the agents' advice about flags into advice about the fields of a manifest.
//!
//! Messages also quote the output of programs, so whole phrases are replaced, and never a flag alone.

use ringrift_wire::run::RunStatus;
use ringrift_wire::usage::words::USED_UP;

const PHRASES: [(&str, &str); 17] = [
    ("submit it anew with a larger --memory-mib", "raise resources.memory"),
    (
        "Correct the run, and submit it with --again or under another id",
        "Correct the manifest, and replace the object",
    ),
    ("a larger --time-margin", "a larger play.timeMarginMilliseconds"),
    ("raise --reply-timeout", "raise play.replyTimeoutSeconds"),
    ("a longer --reply-timeout", "a longer play.replyTimeoutSeconds"),
    ("--reply-timeout allows more", "play.replyTimeoutSeconds allows more"),
    (" gate.play.reply_timeout_seconds", " gate.play.replyTimeoutSeconds"),
    (" gate.play.time_margin_ms", " gate.play.timeMarginMilliseconds"),
    ("raise --plies-max", "raise play.pliesMax"),
    ("use --variant chess960", "set play.variant to Chess960"),
    ("leave out --players", "leave out play.players"),
    ("more slowly; --cpu ", "more slowly; resources.cpu "),
    ("or send it with --upload", "or set upload in place of workingDir"),
    (
        "Use --upload to test a snapshot, or --unpinned for",
        "Set play.upload to test a snapshot, or play.unpinned for",
    ),
    ("name another one by --cwd, or use --scratch", "set another workingDir, or none"),
    ("start an agent with --slots above 0", "name an image, or set the chart's agents.enabled"),
    (
        " --max-running N` changes that",
        " --max-running N` changes that, or limits.running of its WorkQueue",
    ),
];

pub(super) fn for_manifest(mut run: RunStatus) -> RunStatus {
    if let Some(budget) = run.budget.filter(|_| run.is_exhausted()) {
        run.message = format!("{USED_UP}: {budget}; raise spec.budget");
    }
    let errors = run.failures.iter_mut().map(|failure| &mut failure.error);
    for text in errors.chain(&mut run.warnings).chain([&mut run.message]) {
        for (of_flag, of_field) in PHRASES {
            if text.contains(of_flag) {
                *text = text.replace(of_flag, of_field);
            }
        }
    }
    run
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Its lines that end with a backslash are joined, as in string literals.
    fn source_in(path: &Path) -> String {
        if path.is_dir() {
            return path
                .read_dir()
                .unwrap()
                .map(|entry| source_in(&entry.unwrap().path()))
                .collect();
        }
        let text = std::fs::read_to_string(path).unwrap_or_default();
        text.split("\\\n").map(str::trim_start).collect()
    }

    #[test]
    fn the_agents_still_use_each_phrase() {
        let source = source_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates"));
        let unused = Vec::from_iter(PHRASES.iter().filter(|(phrase, _)| !source.contains(phrase)));
        assert!(unused.is_empty(), "{unused:?}");
    }
}
