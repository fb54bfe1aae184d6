//! Permissions of the file with the token.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The permission to read of users that neither own a file nor are of its group.
const OTHERS_READ: u32 = 0o004;

/// Logs a warning if every user of this machine can read the token.
pub(super) fn warn_if_open(path: &Path) {
    if let Some(mode) = open_mode(path) {
        let path = path.display();
        let mode = format!("{mode:o}");
        tracing::warn!(%path, mode, "every user of this machine can read the token; chmod it to 600");
    }
}

/// The file's mode when everybody may read it. A file that is not there is refused elsewhere.
fn open_mode(path: &Path) -> Option<u32> {
    let mode = fs::metadata(path).ok()?.permissions().mode() & 0o7777;
    (mode & OTHERS_READ != 0).then_some(mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_all_can_read_is_open() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (mode, expected) in [(0o600, None), (0o440, None), (0o644, Some(0o644))] {
            fs::set_permissions(file.path(), fs::Permissions::from_mode(mode)).unwrap();
            assert_eq!(open_mode(file.path()), expected);
        }
        assert_eq!(open_mode(Path::new("/nonexistent")), None);
    }
}
