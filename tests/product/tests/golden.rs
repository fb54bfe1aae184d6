//! The files in `tests/golden` stand for what users have stored, so a released one never changes.

use std::path::Path;
use std::process::Command;

#[test]
fn the_golden_bytes_of_the_last_release_are_unchanged() {
    let diff = r#"git diff --name-only --no-renames --diff-filter=a "$(cat tests/previous)" -- 'tests/golden/*.bin'"#;
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let changed = Command::new("sh").args(["-c", diff]).current_dir(root).output().unwrap();
    assert!(changed.status.success(), "the test needs the whole git history: {changed:?}");
    assert_eq!(String::from_utf8_lossy(&changed.stdout), "", "a change needs a new format");
}
