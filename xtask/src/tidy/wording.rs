//! Comments that name their subject.

use std::collections::BTreeMap;

use super::{Tree, Violation};

/// First words that hide the subject of a sentence. "Who holds it" says less than "The holder".
const OPENINGS: &[&str] =
    &["Who", "Whom", "Whose", "What", "Whoever", "Whatever", "Nothing", "Nobody", "Answers"];

/// No comment begins with one of [`OPENINGS`].
pub(crate) fn openings(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (path, text) in tree.ending(".rs") {
        for (line, word) in unclear(text) {
            let what = format!("a comment begins with `{word}`: name its subject");
            broken.push(Violation::at(path, line, what));
        }
    }
    broken
}

/// The first lines of comments that begin with one of [`OPENINGS`], with that word.
fn unclear(text: &str) -> BTreeMap<usize, &'static str> {
    let mut found = BTreeMap::new();
    let mut is_first = true;
    for (line, content) in (1..).zip(text.lines()) {
        let comment = content.trim_start().strip_prefix("//");
        let comment = comment.map(|text| text.trim_start_matches(['/', '!']).trim_start());
        let word = comment.and_then(|comment| comment.split(' ').next()).unwrap_or_default();
        if let Some(opening) = OPENINGS.iter().find(|opening| is_first && **opening == word) {
            found.insert(line, *opening);
        }
        is_first = word.is_empty();
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "//! What it is.\n//!\n//! Whose file.\n\n/// The holder.\n/// Who else?\nlet a = \"What\";\n";

    #[test]
    fn finds_the_comment_without_a_subject() {
        let broken = openings(&Tree::of(&[("crates/core/src/a.rs", FILE)]));
        let lines: Vec<usize> = broken.iter().map(|broken| broken.line).collect();
        assert_eq!(lines, [1, 3], "later lines and code are free");
        assert!(broken[1].what.contains("`Whose`"), "{broken:?}");
    }
}
