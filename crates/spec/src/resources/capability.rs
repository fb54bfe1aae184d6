//! Capabilities: words that a node has and an item needs.
//!
//! An item that needs `cuda` runs on nodes with that word, and one that needs `!spot` on nodes without it.
//!
//! Folders use the second form, because a node cannot list all folders that it has. A task that runs in
//! `/home/eva/exp` needs `!no folder /home/eva/exp`. A node that gets the task and lacks the folder gives the
//! task back, and has the word `no folder /home/eva/exp` from its next claim on, until the folder is there. A
//! secret of a Job is needed in the same way, with `ringrift-secret:wandb` in the place of a path.

use std::collections::BTreeSet;

use crate::fnv::Fnv;
use crate::id::NodeId;
use crate::limits;
use crate::resources::pool;

/// Begins the need for a node without a word.
pub const WITHOUT: char = '!';
const NO_FOLDER: &str = "no folder ";
/// Longer paths are shortened, so that the word of a folder, with [`WITHOUT`] before it, is as short as others.
const PATH_BYTES_MAX: usize = limits::NAME_BYTES_MAX - NO_FOLDER.len() - WITHOUT.len_utf8();
/// Digits of a digest.
const DIGEST_BYTES: usize = 32;

/// Whether a node with the words `has` meets the needs. A runner of a [pool] meets only needs that name its pool.
#[must_use]
pub fn meets(has: &BTreeSet<String>, needs: &BTreeSet<String>) -> bool {
    needs.iter().all(|need| meets_one(has, need)) && pool::among(has) == pool::among(needs)
}

fn meets_one(has: &BTreeSet<String>, need: &str) -> bool {
    match need.strip_prefix(WITHOUT) {
        Some(word) => !has.contains(word),
        None => has.contains(need),
    }
}

/// The word of a node that lacks this folder.
#[must_use]
pub fn no_folder(path: &str) -> String {
    if path.len() <= PATH_BYTES_MAX {
        return format!("{NO_FOLDER}{path}");
    }
    let mut digest = Fnv::new();
    digest.text(path);
    // The end of a path says more than its beginning.
    let most = PATH_BYTES_MAX - DIGEST_BYTES - "....".len();
    let end = &path[path.ceil_char_boundary(path.len() - most)..];
    format!("{NO_FOLDER}...{end} {:0width$x}", digest.end(), width = DIGEST_BYTES)
}

/// The need of an item that runs in this folder.
#[must_use]
pub fn with_folder(path: &str) -> String {
    format!("{WITHOUT}{}", no_folder(path))
}

/// The word of all nodes that another agent reaches over SSH.
pub const OVER_SSH: &str = "ssh";

/// The word of one of them.
#[must_use]
pub fn ssh_host(node: &NodeId) -> String {
    format!("ssh host {node}")
}

/// The needs of an item that runs on one of these nodes. `known` are all that are reached over SSH now. If several are
/// chosen, one that connects later may get the item too.
#[must_use]
pub fn on_ssh_hosts(known: &BTreeSet<NodeId>, chosen: &BTreeSet<NodeId>) -> BTreeSet<String> {
    if let (Some(only), 1) = (chosen.first(), chosen.len()) {
        return [ssh_host(only)].into();
    }
    let others = known.iter().filter(|node| !chosen.is_empty() && !chosen.contains(*node));
    let others = others.map(|node| format!("{WITHOUT}{}", ssh_host(node)));
    others.chain([OVER_SSH.to_string()]).collect()
}

const WARM: &str = "keeps a program";

/// The word of a node that has started the persistent program of a run, or of items without a run. Among nodes that wait for
/// work, it gets their tasks first.
#[must_use]
pub fn warm(run: Option<&str>) -> String {
    // A word is no longer than a name. Runs that begin with the same 100 characters share it.
    run.map_or_else(|| WARM.to_string(), |run| format!("{WARM} of {run:.100}"))
}

/// Whether a word is one of [`warm`].
#[must_use]
pub fn is_warm(word: &str) -> bool {
    word.starts_with(WARM)
}

/// Whether a word of a node says that it lacks a folder.
#[must_use]
pub fn is_no_folder(word: &str) -> bool {
    word.starts_with(NO_FOLDER)
}

/// Whether a word comes and goes while its node runs.
#[must_use]
pub fn is_passing(word: &str) -> bool {
    is_no_folder(word) || is_warm(word)
}

/// The folder that the items need, when a node lacks it and nothing else.
#[must_use]
pub fn only_folder_lacking(has: &BTreeSet<String>, needs: &BTreeSet<String>) -> Option<String> {
    if pool::among(has) != pool::among(needs) {
        return None;
    }
    let mut unmet = needs.iter().filter(|need| !meets_one(has, need));
    let folder = unmet.next()?.strip_prefix(WITHOUT)?.strip_prefix(NO_FOLDER)?;
    unmet.next().is_none().then(|| folder.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words<const N: usize>(words: [&str; N]) -> BTreeSet<String> {
        words.map(ToString::to_string).into()
    }

    #[test]
    fn a_node_needs_the_words_and_must_lack_those_with_a_mark() {
        for (has, needs, expected) in [
            (words([]), words([]), true),
            (words(["cuda"]), words([]), true),
            (words(["cuda"]), words(["cuda"]), true),
            (words([]), words(["cuda"]), false),
            (words(["cuda"]), words(["!spot"]), true),
            (words(["cuda", "spot"]), words(["cuda", "!spot"]), false),
            (words(["cuda", "pool lab:gpu"]), words(["pool lab:gpu"]), true),
            (words(["cuda", "pool lab:gpu"]), words(["cuda"]), false),
        ] {
            assert_eq!(meets(&has, &needs), expected, "{has:?} {needs:?}");
        }
    }

    #[test]
    fn nodes_over_ssh_are_chosen_by_name() {
        let nodes = |names: &[&str]| names.iter().map(|name| name.parse().unwrap()).collect();
        let needs = |chosen| on_ssh_hosts(&nodes(&["a", "b", "c"]), &nodes(chosen));
        assert_eq!(needs(&[]), words(["ssh"]));
        assert_eq!(needs(&["b"]), words(["ssh host b"]));
        assert_eq!(needs(&["a", "c"]), words(["ssh", "!ssh host b"]));
    }

    #[test]
    fn a_folder_keeps_a_task_off_nodes_that_lack_it() {
        let deep = |last: &str| format!("/{}/{last}", "é".repeat(100));
        for path in ["/home/eva/exp", &deep("a"), &deep("b")] {
            let has = words([&no_folder(path)]);
            let needs = words([&with_folder(path)]);
            assert!(with_folder(path).len() <= limits::NAME_BYTES_MAX, "{path}");
            assert!(!meets(&has, &needs) && meets(&words([]), &needs), "{path}");
            let lacking = only_folder_lacking(&has, &needs).expect("it lacks one");
            assert!(lacking == path || lacking.starts_with("...é"), "{lacking}");
        }
        assert_ne!(no_folder(&deep("a")), no_folder(&deep("b")));
        assert_eq!(only_folder_lacking(&words(["spot"]), &words(["!spot"])), None);
        let has = words([&no_folder("/a")]);
        let needs = words([&with_folder("/a"), "cuda"]);
        assert_eq!(only_folder_lacking(&has, &needs), None, "the node lacks cuda too");
    }
}
