//! The crates `core`, `cluster`, `spec` and `stats` only make decisions.

use super::source::Token;
use super::{Tree, Violation};

/// Modules of `std` that touch the world.
const WORLD: &[&str] = &["env", "fs", "io", "net", "os", "process", "thread", "time"];
/// Types that read a clock, wherever they come from.
const CLOCKS: &[&str] = &["Instant", "SystemTime"];

/// Where the sources of these crates are.
const PURE: &[&str] = &["crates/core/src/", "crates/cluster/src/", "crates/stats/src/"];
/// It cannot be `no_std`, since its schemas need the standard library.
const SPEC: &str = "crates/spec/src/";

/// These crates are `no_std`, and their code outside of tests names nothing that touches the world.
pub(crate) fn check(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    let in_root =
        |path: &str, name: &str| PURE.iter().any(|root| path.strip_prefix(root) == Some(name));
    let is_pure = |path: &str| PURE.iter().chain(&[SPEC]).any(|root| path.starts_with(root));
    for (path, text) in tree.ending(".rs").filter(|(path, _)| is_pure(path)) {
        if in_root(path, "lib.rs") && !text.contains("no_std") {
            let what = "a crate that decides is no_std, so that the compiler keeps it pure";
            broken.push(Violation::of_file(path, what));
        }
        let is_test = path.ends_with("/tests.rs") || path.contains("/tests/");
        let Some(source) = (if is_test { None } else { tree.source(path) }) else {
            continue;
        };
        let tokens: Vec<&Token> = source.production().collect();
        for (at, token) in tokens.iter().enumerate() {
            let after =
                |steps: usize| tokens.get(at + steps).map_or("", |token| token.text.as_str());
            let is_world = token.text == "std"
                && after(1) == ":"
                && after(2) == ":"
                && (WORLD.contains(&after(3)) || after(3) == "{" || after(3) == "*");
            if is_world || CLOCKS.contains(&token.text.as_str()) {
                let what =
                    "this crate touches nothing: take time, chance and identity as arguments";
                broken.push(Violation::at(path, token.line, what));
            }
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_clock_and_the_file() {
        let tree = Tree::of(&[
            ("crates/core/src/lib.rs", "#![no_std]\n"),
            (
                "crates/core/src/a.rs",
                "// std::fs\nuse std::fs;\nfn f(at: Instant) {}\n#[cfg(test)]\nmod tests { use std::fs; }\n",
            ),
            ("crates/core/src/a/tests.rs", "use std::fs;\n"),
            ("agent/src/a.rs", "use std::fs;\n"),
        ]);
        let places: Vec<usize> = check(&tree).into_iter().map(|broken| broken.line).collect();
        assert_eq!(places, [2, 3]);
        let without_no_std =
            ["crates/core/src/lib.rs", "crates/stats/src/lib.rs"].map(|path| (path, "mod a;\n"));
        assert_eq!(check(&Tree::of(&without_no_std)).len(), 2);
    }
}
