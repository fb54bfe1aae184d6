//! A seed decides everything in the simulation, so the code under it may not use chance of its own.

use super::source::Token;
use super::{Tree, Violation};

/// The asynchronous code that the simulation runs.
const SIMULATED: &[&str] = &["crates/consensus/src/", "tests/sim/src/"];

/// Each `select!` is biased. Any other one draws the order of its branches at random.
pub(crate) fn check(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    let is_simulated = |path: &str| SIMULATED.iter().any(|root| path.starts_with(root));
    for (path, _) in tree.ending(".rs").filter(|(path, _)| is_simulated(path)) {
        let Some(source) = tree.source(path) else { continue };
        let tokens: Vec<&Token> = source.production().collect();
        for four in tokens.windows(4) {
            if four[0].text == "select" && four[1].text == "!" && four[3].text != "biased" {
                let what = "the simulation cannot replay this `select!`: begin it with `biased;`";
                broken.push(Violation::at(path, four[0].line, what));
            }
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_select_that_draws_at_random() {
        let file = "fn f() {\n select! { biased; () = a => {} }\n select! { () = a => {} }\n}\n";
        let tree = Tree::of(&[("crates/consensus/src/a.rs", file), ("cli/src/a.rs", file)]);
        let places: Vec<_> = check(&tree).into_iter().map(|it| (it.path, it.line)).collect();
        assert_eq!(places, [("crates/consensus/src/a.rs".to_owned(), 3)]);
    }
}
