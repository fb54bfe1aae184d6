//! Type names that say which type is meant.

use std::collections::{BTreeMap, BTreeSet};

use super::source::{Source, Token};
use super::{Tree, Violation};

/// Names that are still defined more than once: a ratchet.
const REPEATED: &str = "xtask/src/tidy/repeated-type-names.txt";

/// Each crate defines a type name once, outside of tests. Two types called `Added` in `wire` would share
/// one schema in the OpenAPI document, and one of them would be documented wrongly.
///
/// The names in the ratchet file are excepted. The file may shrink and not grow.
pub(crate) fn check(tree: &Tree) -> Vec<Violation> {
    let mut places: BTreeMap<(&str, String), Vec<(&str, usize)>> = BTreeMap::new();
    for (path, _) in tree.ending(".rs") {
        let Some((root, inside)) = path.split_once("/src/") else { continue };
        let is_test = |part: &str| matches!(part, "benches" | "demo" | "tests" | "tests.rs");
        if root.split('/').chain(inside.split('/')).any(is_test) {
            continue;
        }
        let Some(source) = tree.source(path) else { continue };
        // Each form of a spec has its own names. The HTTP form shares its document with `wire`.
        let root = match inside.split(['/', '.']).find(|it| matches!(*it, "http" | "manifest")) {
            Some("http") if root == "crates/spec" => "crates/wire",
            Some(form) if root == "crates/spec" => form,
            Some(_) | None => root,
        };
        for (name, line) in defined(source) {
            places.entry((root, name)).or_default().push((path, line));
        }
    }
    let mut allowed: BTreeSet<&str> = tree.text(REPEATED).unwrap_or_default().lines().collect();
    allowed.retain(|line| !line.starts_with('#'));
    let mut broken = Vec::new();
    for ((root, name), places) in places {
        let [(first, first_line), others @ ..] = places.as_slice() else { continue };
        if others.is_empty() || allowed.remove(format!("{root} {name}").as_str()) {
            continue;
        }
        for (path, line) in others {
            let what = format!("`{name}` is also defined in {first}:{first_line}: rename one");
            broken.push(Violation::at(path, *line, what));
        }
    }
    let unneeded = |entry| Violation::of_file(REPEATED, format!("{entry} is defined once: remove"));
    broken.extend(allowed.into_iter().map(unneeded));
    broken
}

/// The names of structs, enums, traits and type aliases, with their lines. Tokens show those inside of
/// macros too; an associated type is no alias, so aliases are read from the syntax tree.
fn defined(source: &Source) -> Vec<(String, usize)> {
    let tokens: Vec<&Token> = source.production().collect();
    let types = tokens.windows(2).filter_map(|pair| {
        let is_type = matches!(pair[0].text.as_str(), "struct" | "enum" | "trait");
        let is_name = pair[1].text.starts_with(|first: char| first.is_ascii_uppercase());
        (is_type && is_name).then(|| (pair[1].text.clone(), pair[1].line))
    });
    let aliases = source.file.items.iter().filter_map(|item| match item {
        syn::Item::Type(alias) => Some((alias.ident.to_string(), alias.ident.span().start().line)),
        _ => None,
    });
    types.chain(aliases).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: &[(&str, &str)] = &[
        (
            "crates/wire/src/lock.rs",
            "pub struct Released;\nimpl Iterator for Released { type Item = u8; }\n",
        ),
        ("crates/wire/src/work.rs", "words! { pub enum Change {} }\npub type Item = u8;\n"),
        ("crates/wire/src/work/tests.rs", "struct Released;\n"),
        ("crates/wire/src/word.rs", "#[cfg(test)]\nmod tests { struct Released; }\n"),
        ("crates/wire/tests/http.rs", "struct Released;\n"),
        ("crates/client/src/lib.rs", "struct Released;\n"),
    ];

    #[test]
    fn a_name_may_be_used_again_in_another_crate_and_in_tests() {
        assert_eq!(check(&Tree::of(FILES)), []);
    }

    #[test]
    fn finds_the_second_type_of_a_name() {
        for second in ["enum Released {}", "type Released = u8;", "words! { pub enum Change {} }"] {
            let mut files = FILES.to_vec();
            files.push(("crates/wire/src/x.rs", second));
            let broken = check(&Tree::of(&files));
            assert_eq!(broken.len(), 1, "{second}: {broken:?}");
            assert_eq!((broken[0].path.as_str(), broken[0].line), ("crates/wire/src/x.rs", 1));
        }
    }

    #[test]
    fn the_ratchet_excepts_a_name_and_forgets_what_is_gone() {
        let mut files = FILES.to_vec();
        files.push((REPEATED, "# why\ncrates/wire Released\n"));
        assert_eq!(check(&Tree::of(&files)).len(), 1, "it is defined once");
        files.push(("crates/wire/src/x.rs", "struct Released;\n"));
        assert_eq!(check(&Tree::of(&files)), []);
    }
}
