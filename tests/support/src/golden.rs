//! Files that every later version must read.
//!
//! `tests/golden/log-1.bin` holds a log as format 1 has it, and `log-1.txt` beside it says in words what the
//! file holds. A test reads the bytes with today's code and compares. So it fails when somebody puts a new
//! field or variant in the middle of a type that is written by the order of its fields.
//!
//! `WRITE_GOLDEN=2 cargo test ...` writes the files of format 2. A file that exists is never written again:
//! old bytes cannot be made by new code. CONTRIBUTING.md says when a new number is due.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde::de::DeserializeOwned;

/// Reads all golden files of one kind, such as `log`, and compares each with its text. `write` makes the bytes
/// of today's format; `read` puts what bytes hold into words, as lines of JSON. Each of `words` must stand in
/// one of the texts: the variants of an enum, for example, so that a new one needs a new file.
pub fn check(
    kind: &str,
    write: impl FnOnce() -> Vec<u8>,
    read: impl Fn(&[u8]) -> String,
    words: &[String],
) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../golden");
    if let Some(format) = std::env::var_os("WRITE_GOLDEN") {
        let format = format.to_string_lossy();
        let bytes = folder.join(format!("{kind}-{format}.bin"));
        if !bytes.exists() {
            fs::write(&bytes, write()).unwrap();
        }
        let text = bytes.with_extension("txt");
        if !text.exists() {
            fs::write(text, read(&fs::read(bytes).unwrap())).unwrap();
        }
    }
    let mut seen = String::new();
    for format in formats(&folder, kind) {
        let bytes = fs::read(folder.join(format!("{kind}-{format}.bin"))).unwrap();
        let path = folder.join(format!("{kind}-{format}.txt"));
        let text = fs::read_to_string(&path).unwrap();
        let now = read(&bytes);
        for (number, (then, now)) in (1..).zip(text.lines().zip(now.lines())) {
            assert_eq!(
                now,
                then,
                "{}, line {number}: these bytes mean something else now",
                path.display()
            );
        }
        assert_eq!(now.lines().count(), text.lines().count(), "{}", path.display());
        seen.push_str(&text);
    }
    assert!(!seen.is_empty(), "there is no golden file of kind {kind}");
    let missing: Vec<_> =
        words.iter().filter(|word| !seen.contains(&format!("\"{word}\""))).collect();
    assert!(
        missing.is_empty(),
        "no golden file of kind {kind} holds {missing:?}; CONTRIBUTING.md says how to add one"
    );
}

/// The formats that have a file of this kind. A kind may skip formats, and format 0 has a reader of its own.
fn formats(folder: &Path, kind: &str) -> BTreeSet<u16> {
    let format =
        |name: &str| name.strip_prefix(&format!("{kind}-"))?.strip_suffix(".bin")?.parse().ok();
    let names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter_map(|name| format(name.to_str()?)).filter(|format| *format > 0).collect()
}

/// The names of an enum's variants: serde lists them when it meets an unknown one.
pub fn variants<T: DeserializeOwned>() -> Vec<String> {
    let refused = serde_json::from_str::<T>("\"?\"").err().map(|error| error.to_string());
    let names: BTreeSet<_> = refused
        .iter()
        .flat_map(|text| text.split('`').skip(3).step_by(2))
        .map(str::to_owned)
        .collect();
    assert!(names.len() > 1, "this is not an enum: {refused:?}");
    names.into_iter().collect()
}
