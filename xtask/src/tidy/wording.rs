//! Comments that name their subject.

use std::collections::BTreeMap;

use super::size::ratchet;
use super::{Tree, Violation};

/// First words that hide the subject of a sentence. "Who holds it" says less than "The holder".
const OPENINGS: &[&str] =
    &["Who", "Whom", "Whose", "What", "Whoever", "Whatever", "Nothing", "Nobody", "Answers"];
/// Files with such comments, and the number that each may have. The numbers may only decrease.
const UNCLEAR: &str = "xtask/src/tidy/unclear-openings.txt";

/// No comment begins with one of [`OPENINGS`], except for the number that [`UNCLEAR`] allows a file.
pub(crate) fn openings(tree: &Tree) -> Vec<Violation> {
    let mut allowed = ratchet(tree.text(UNCLEAR).unwrap_or_default());
    let mut broken = Vec::new();
    for (path, text) in tree.ending(".rs") {
        let found = unclear(text);
        let most = allowed.remove(path).unwrap_or_default();
        if found.len() > most {
            let new = found.into_iter().map(|(line, word)| {
                Violation::at(
                    path,
                    line,
                    format!("a comment begins with `{word}`: name its subject"),
                )
            });
            broken.extend(new);
        } else if found.len() < most {
            let what = format!("lower the number of {path} to {}", found.len());
            broken.push(Violation::of_file(UNCLEAR, what));
        }
    }
    let gone =
        allowed.into_keys().map(|path| Violation::of_file(UNCLEAR, format!("{path} is gone")));
    broken.extend(gone);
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

    #[test]
    fn the_numbers_of_the_list_only_decrease() {
        let at = |list: &str| openings(&Tree::of(&[("a.rs", FILE), (UNCLEAR, list)]));
        assert_eq!(at("# why\na.rs 2\n"), []);
        assert_eq!(at("a.rs 1\n").len(), 2, "there are more");
        assert_eq!(at("a.rs 3\n")[0].what, "lower the number of a.rs to 2");
        assert_eq!(at("a.rs 2\nb.rs 1\n")[0].what, "b.rs is gone");
    }
}
