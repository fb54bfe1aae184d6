//! Each crate's `Cargo.toml`.

use super::{Tree, Violation};

/// The crate that unifies features for tests.
const FEATURES: &str = "ringrift-features";
const FEATURES_MANIFEST: &str = "tests/features/Cargo.toml";

/// The lines of each section, with their numbers.
fn sections(text: &str) -> Vec<(&str, Vec<(usize, &str)>)> {
    let mut sections = vec![("", Vec::new())];
    for (number, line) in (1..).zip(text.lines()) {
        let line = line.trim_end();
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            sections.push((name, Vec::new()));
        } else if let Some((_, lines)) = sections.last_mut() {
            lines.push((number, line));
        }
    }
    sections
}

/// The crates: every manifest but the workspace's.
fn crates(tree: &Tree) -> impl Iterator<Item = (&str, &str)> {
    tree.ending("/Cargo.toml")
}

/// Every crate with code inherits the workspace's lints.
pub(crate) fn lints(tree: &Tree) -> Vec<Violation> {
    let inherits = |text: &str| {
        sections(text).iter().any(|(name, lines)| {
            *name == "lints" && lines.iter().any(|(_, line)| *line == "workspace = true")
        })
    };
    crates(tree)
        .filter(|(path, text)| *path != FEATURES_MANIFEST && !inherits(text))
        .map(|(path, _)| Violation::of_file(path, "add `[lints]` with `workspace = true`"))
        .collect()
}

/// The lines that declare a dependency of any kind, with their numbers.
fn dependencies(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lists = sections(text).into_iter().filter(|(name, _)| name.ends_with("dependencies"));
    lists
        .flat_map(|(_, lines)| lines)
        .filter(|(_, line)| line.contains('=') && !line.starts_with([' ', '#', ']']))
}

fn name_in(line: &str) -> &str {
    line.split(['=', '.', ' ']).next().unwrap_or_default()
}

/// Every version stands in the workspace's manifest, once.
pub(crate) fn versions(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (path, text) in crates(tree) {
        for (number, _) in dependencies(text).filter(|(_, line)| !line.contains("workspace = true"))
        {
            let what =
                "name the version in the workspace's Cargo.toml and write `.workspace = true`";
            broken.push(Violation::at(path, number, what));
        }
    }
    broken
}

/// [`FEATURES`] has exactly the other crates' outside dependencies, and every crate with tests depends on it.
pub(crate) fn unified(tree: &Tree) -> Vec<Violation> {
    let listed: Vec<_> = dependencies(tree.text(FEATURES_MANIFEST).unwrap_or_default()).collect();
    let mut broken = Vec::new();
    let mut unused = listed.clone();
    for (path, text) in crates(tree).filter(|(path, _)| *path != FEATURES_MANIFEST) {
        let has_tests = code_of(tree, path).any(|code| code.contains("test]"));
        if has_tests && !text.contains(FEATURES) {
            broken.push(Violation::of_file(path, format!("add the dev-dependency `{FEATURES}`")));
        }
        for (number, line) in dependencies(text) {
            let is_alike = |other: &str| {
                other == line || (name_in(other) == name_in(line) && !line.contains("features"))
            };
            unused.retain(|(_, other)| !is_alike(other));
            let is_exempt = line.starts_with("ringrift-") || line.contains("optional = true");
            if !is_exempt && !listed.iter().any(|(_, other)| is_alike(other)) {
                broken.push(Violation::at(
                    path,
                    number,
                    format!("add this line to {FEATURES_MANIFEST}"),
                ));
            }
        }
    }
    broken.extend(unused.iter().map(|(number, _)| {
        Violation::at(FEATURES_MANIFEST, *number, "no crate uses this: remove it")
    }));
    broken
}

/// Dependencies are sorted, block by block: two branches that add one seldom meet on a line.
pub(crate) fn sorted(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (path, text) in tree.files().filter(|(path, _)| path.ends_with("Cargo.toml")) {
        for (name, lines) in sections(text) {
            if !name.ends_with("dependencies") {
                continue;
            }
            let mut before = "";
            for (number, line) in lines {
                if line.is_empty() {
                    before = "";
                    continue;
                }
                if line.starts_with([' ', '#', ']']) {
                    continue;
                }
                let entry = name_in(line);
                if entry < before {
                    let what = format!("`{entry}` belongs before `{before}`");
                    broken.push(Violation::at(path, number, what));
                }
                before = entry;
            }
        }
    }
    broken
}

/// Every dependency of a crate is named in its code.
pub(crate) fn used(tree: &Tree) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (path, text) in crates(tree).filter(|(path, _)| *path != FEATURES_MANIFEST) {
        for (number, line) in dependencies(text) {
            let entry = name_in(line);
            let word = entry.replace('-', "_");
            if entry != FEATURES && !code_of(tree, path).any(|code| names(code, &word)) {
                broken.push(Violation::at(
                    path,
                    number,
                    format!("`{entry}` is not used: remove it"),
                ));
            }
        }
    }
    broken
}

fn code_of<'a>(tree: &'a Tree, manifest: &'a str) -> impl Iterator<Item = &'a str> {
    let directory = manifest.trim_end_matches("Cargo.toml");
    tree.ending(".rs").filter(move |(file, _)| file.starts_with(directory)).map(|(_, code)| code)
}

/// Whether the code uses this crate: as `word::` or `use word`, and not in a comment.
fn names(code: &str, word: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    let uses = |line: &str| {
        line.match_indices(word).any(|(at, _)| {
            let before = &line[..at];
            let behind = &line[at + word.len()..];
            !before.ends_with(is_part)
                && (behind.starts_with("::")
                    || (before.ends_with("use ") && !behind.starts_with(is_part)))
        })
    };
    code.lines().filter(|line| !line.trim_start().starts_with("//")).any(uses)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOUND: &str = "[package]\nname = \"a\"\n\n[lints]\nworkspace = true\n\n[dependencies]\nb.workspace = true\n\
                         c = { workspace = true, features = [\"x\"] }\n\n[dev-dependencies]\na.workspace = true\n";

    #[test]
    fn finds_the_crate_without_lints() {
        let tree =
            Tree::of(&[("a/Cargo.toml", SOUND), ("b/Cargo.toml", "[package]\nname = \"b\"\n")]);
        let broken = lints(&tree);
        assert_eq!(broken.len(), 1);
        assert_eq!(broken[0].path, "b/Cargo.toml");
    }

    #[test]
    fn finds_the_version_of_its_own() {
        assert_eq!(versions(&Tree::of(&[("a/Cargo.toml", SOUND)])), []);
        let own = SOUND.replace("b.workspace = true", "b = \"1.0\"");
        assert_eq!(versions(&Tree::of(&[("a/Cargo.toml", &own)])).len(), 1);
    }

    #[test]
    fn finds_the_entry_out_of_order() {
        assert_eq!(sorted(&Tree::of(&[("a/Cargo.toml", SOUND)])), []);
        let other = SOUND.replace("b.workspace", "d.workspace");
        assert_eq!(sorted(&Tree::of(&[("a/Cargo.toml", &other)])).len(), 1);
    }

    #[test]
    fn finds_what_would_compile_a_dependency_again() {
        let broken = |listed: &str, code: &str| {
            let files =
                [("a/Cargo.toml", SOUND), ("a/src/lib.rs", code), (FEATURES_MANIFEST, listed)];
            Vec::from_iter(unified(&Tree::of(&files)).into_iter().map(|it| it.line))
        };
        assert_eq!(broken(SOUND, ""), [0; 0]);
        assert_eq!(broken(SOUND, "#[test]"), [0]);
        assert_eq!(broken(&SOUND.replace("b.workspace = true", ""), ""), [8]);
        assert_eq!(broken(&SOUND.replace("\"x\"", ""), ""), [9, 9]);
        assert_eq!(broken(&format!("{SOUND}d.workspace = true"), ""), [13]);
    }

    #[test]
    fn finds_the_dependency_that_no_code_names() {
        let broken =
            |code: &str| used(&Tree::of(&[("a/Cargo.toml", SOUND), ("a/src/lib.rs", code)])).len();
        assert_eq!(broken("use c::C;\nfn f() { b::f(); a::g() }\n"), 0);
        for unused in ["bb::f()", "b()", "/* */\n// b::f()\n"] {
            let code = format!("use c::C;\nfn f() {{ {unused}; a::g() }}\n");
            assert_eq!(broken(&code), 1, "{unused}");
        }
    }
}
