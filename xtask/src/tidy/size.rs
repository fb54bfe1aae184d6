//! The length of files. Clippy checks that of functions.

use super::{Tree, Violation};

/// Lines of code of a file; comments, blank lines and test modules are free. A longer file has several jobs.
const FILE_LINES_MAX: usize = 700;

/// No file has more than [`FILE_LINES_MAX`] lines of code.
pub(crate) fn files(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (path, _) in tree.ending(".rs") {
        let Some(source) = tree.source(path) else {
            continue;
        };
        let lines = source.production_lines().len();
        if lines > FILE_LINES_MAX {
            let what = format!("{lines} lines of code, at most {FILE_LINES_MAX}: split by subject");
            broken.push(Violation::of_file(path, what));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_long_file_and_forgives_its_comments_and_tests() {
        let code = "const A: u8 = 1;\n".repeat(700);
        let tests = format!("#[cfg(test)]\nmod tests {{\n{code}}}\n");
        let fits = format!("//! Docs.\n\n// Why.\n{code}{tests}");
        let tree = Tree::of(&[
            ("crates/core/src/a.rs", &fits),
            ("crates/core/src/b.rs", &format!("{fits}struct A;\n")),
        ]);
        let broken = files(&tree);
        assert_eq!(broken.len(), 1);
        assert_eq!(broken[0].path, "crates/core/src/b.rs");
    }
}
