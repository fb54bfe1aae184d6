//! Arrows between the modules of each crate: they point one way.
//!
//! A module uses another one when it names it by `crate::` or `super::`. If `http` uses `claims` and
//! `claims` uses `http`, neither can be read, tested or moved alone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::source::Token;
use super::{Tree, Violation};

/// For each module at a crate's root, the modules there that it uses.
type Arrows = BTreeMap<String, BTreeSet<String>>;

/// Directories that only group modules. Those in one of them point one way too.
const GROUPS: &[(&str, &[&str])] = &[
    ("crates/api", &["compat", "middleware", "v1"]),
    ("crates/node", &["cluster", "local", "requests", "settings"]),
    ("cli", &["commands", "input", "output"]),
];

/// No product crate has modules that use each other in a circle.
pub(crate) fn circles(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    let crates = roots(tree)
        .into_iter()
        .filter(|root| !root.starts_with("tests") && !root.starts_with("benches"));
    let groups =
        GROUPS.iter().flat_map(|(root, groups)| groups.iter().map(|it| (*root, Some(*it))));
    for (root, group) in crates.map(|root| (root, None)).chain(groups) {
        let arrows = arrows(tree, root, group);
        let mut told: Vec<&str> = Vec::new();
        for module in arrows.keys() {
            let Some(circle) = way_back(&arrows, module) else { continue };
            // One circle is told of each knot of modules.
            let is_tied =
                |other: &&str| reaches(&arrows, module, other) && reaches(&arrows, other, module);
            if told.iter().any(is_tied) {
                continue;
            }
            let what = format!("modules use each other in a circle: {}", circle.join(" -> "));
            broken.push(Violation::of_file(&format!("{root}/src"), what));
            told.push(module);
        }
    }
    broken
}

/// Folders of crates, such as `crates/consensus`.
fn roots(tree: &Tree) -> Vec<&str> {
    let crate_root = |path: &'static str| tree.ending(path);
    let libraries = crate_root("/src/lib.rs");
    let programs = crate_root("/src/main.rs");
    let folder = |(path, _): (&'_ str, &'_ str)| path.rsplitn(3, '/').nth(2).map(str::len);
    let mut roots: Vec<&str> = libraries
        .chain(programs)
        .filter_map(|file| folder(file).and_then(|length| file.0.get(..length)))
        .collect();
    roots.sort_unstable();
    roots.dedup();
    roots
}

fn arrows(tree: &Tree, root: &str, group: Option<&str>) -> Arrows {
    let prefix = format!("{root}/src/{}", group.map(|it| format!("{it}/")).unwrap_or_default());
    let files = || {
        tree.files().filter_map(|(path, _)| {
            let inside = path.strip_prefix(prefix.as_str())?.strip_suffix(".rs")?;
            let parts: Vec<&str> = inside.split('/').collect();
            let is_test = parts.contains(&"tests") || matches!(parts[0], "lib" | "main" | "bin");
            (!is_test).then_some((parts, path))
        })
    };
    let mut arrows: Arrows =
        files().map(|(parts, _)| (parts[0].to_owned(), BTreeSet::new())).collect();
    let modules: BTreeSet<String> = arrows.keys().cloned().collect();
    for (parts, path) in files() {
        let Some(source) = tree.source(path) else { continue };
        let tokens: Vec<&Token> = source.production().collect();
        let used = named_at_root(&tokens, parts.len(), group);
        let others = used.into_iter().filter(|name| name != parts[0] && modules.contains(name));
        arrows.entry(parts[0].to_owned()).or_default().extend(others);
    }
    arrows
}

/// Names that a file takes from the root of its crate or group. `depth` is 1 for a module at the root itself.
fn named_at_root(tokens: &[&Token], depth: usize, group: Option<&str>) -> BTreeSet<String> {
    let text = |at: usize| tokens.get(at).map_or("", |token| token.text.as_str());
    let mut names = BTreeSet::new();
    for start in 0..tokens.len() {
        let mut at = start;
        if text(at) == "crate" {
            at += match group {
                None => 1,
                Some(group) if text(at + 3) == group => 4,
                Some(_) => continue,
            };
        } else {
            let mut steps = 0;
            while text(at) == "super" {
                steps += 1;
                at += 3;
            }
            if steps != depth || (start > 1 && text(start - 1) == ":") {
                continue;
            }
            at -= 2;
        }
        if text(at) != ":" {
            continue;
        }
        at += 2;
        if text(at) != "{" {
            names.insert(text(at).to_owned());
            continue;
        }
        let mut open = 0_usize;
        for inner in at..tokens.len() {
            match text(inner) {
                "{" => open += 1,
                "}" => open -= 1,
                name if open == 1 && matches!(text(inner - 1), "{" | ",") => {
                    names.insert(name.to_owned());
                }
                _ => {}
            }
            if open == 0 {
                break;
            }
        }
    }
    names
}

/// The shortest way from a module back to itself.
fn way_back(arrows: &Arrows, start: &str) -> Option<Vec<String>> {
    let mut ways = VecDeque::from([vec![start.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        for next in way.last().and_then(|last| arrows.get(last)).into_iter().flatten() {
            let mut longer = way.clone();
            longer.push(next.clone());
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                ways.push_back(longer);
            }
        }
    }
    None
}

fn reaches(arrows: &Arrows, from: &str, to: &str) -> bool {
    let mut open = vec![from];
    let mut seen = BTreeSet::new();
    while let Some(module) = open.pop() {
        for next in arrows.get(module).into_iter().flatten() {
            if next == to {
                return true;
            }
            if seen.insert(next) {
                open.push(next);
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circle_is_found_and_a_test_makes_none() {
        let lib = ("a/src/lib.rs", "pub mod x;\npub mod y;\npub mod z;\n");
        let sound = [
            lib,
            ("a/src/x.rs", "use crate::{y::Y, z};\n#[cfg(test)]\nmod tests { use crate::w; }\n"),
            ("a/src/x/tests.rs", "use crate::y;\n"),
            ("a/src/y.rs", "use super::z::Z;\n"),
            ("a/src/z.rs", "pub struct Z;\n"),
        ];
        assert_eq!(circles(&Tree::of(&sound)), []);
        for bad in ["use crate::x::X;", "use super::super::x;", "fn f() { crate::x::f() }"] {
            let mut files = sound.to_vec();
            files.push(("a/src/z/deep.rs", bad));
            let broken = circles(&Tree::of(&files));
            assert_eq!(broken.len(), 1, "{bad}");
            assert!(broken[0].what.ends_with("x -> z -> x"), "{}", broken[0].what);
        }
    }

    #[test]
    fn a_circle_inside_a_group_is_found() {
        let x = ("cli/src/input/x.rs", "use super::y::Y;");
        for (y, count) in [("use crate::input::x::X;", 1), ("use crate::output::x::X;", 0)] {
            assert_eq!(circles(&Tree::of(&[x, ("cli/src/input/y.rs", y)])).len(), count, "{y}");
        }
    }
}
