//! Finds the file of a program.

use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::Access;
use rustix::io::Errno;

/// The folders of a program's name when its environment has no PATH: those of the C library.
pub(crate) const DEFAULT_PATH: &str = "/bin:/usr/bin";

/// Searches a plain name in the folders of `path`; any other name is a path already. The standard library would
/// search too, but then it starts programs by `fork` instead of `posix_spawn`.
pub(crate) fn find(name: &str, path: &str, cwd: &Path) -> io::Result<PathBuf> {
    if name.contains('/') {
        return Ok(name.into());
    }
    std::env::split_paths(path)
        .map(|folder| cwd.join(folder).join(name))
        .find(|file| file.is_file() && rustix::fs::access(file, Access::EXEC_OK).is_ok())
        .ok_or_else(|| Errno::NOENT.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_searched_and_a_path_is_not() {
        let find = |name, path| find(name, path, Path::new("/usr")).ok();
        assert_eq!(find("sh", "/nonexistent:/bin"), Some("/bin/sh".into()));
        assert_eq!(find("sh", "bin"), Some("/usr/bin/sh".into()), "as seen from its folder");
        assert_eq!(find("passwd", "/etc"), None, "no program");
        assert_eq!(find("", "/bin"), None);
        assert_eq!(find("./sh", "/bin"), Some("./sh".into()));
    }
}
