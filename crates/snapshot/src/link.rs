//! Makes absolute links into a directory relative, so that they work wherever it is unpacked.

use std::path::{Path, PathBuf};

/// The target to store. `link` is relative to the directory, and `roots` are the paths that the directory has or had.
pub(crate) fn portable(link: &Path, target: PathBuf, roots: &[PathBuf]) -> PathBuf {
    if target.is_relative() {
        return target;
    }
    let is_root = |path: &&Path| {
        let real = path.canonicalize().ok();
        roots.iter().any(|root| root == path || Some(root) == real.as_ref())
    };
    let root = target.ancestors().find(is_root);
    let Some(below) = root.and_then(|root| target.strip_prefix(root).ok()) else { return target };
    let directory = link.parent().unwrap_or(link);
    let shared = directory.iter().zip(below).take_while(|(one, other)| one == other).count();
    let mut relative = PathBuf::from_iter(directory.iter().skip(shared).map(|_| ".."));
    relative.extend(below.iter().skip(shared));
    if relative.as_os_str().is_empty() { ".".into() } else { relative }
}
