//! Copies a directory after its setup.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink,
};
use std::path::Path;

pub(super) fn is_virtual_env(directory: &Path) -> bool {
    ["pyvenv.cfg", "conda-meta"].iter().any(|it| directory.join(it).exists())
}

/// Creates `into` for this user and group id. Virtual environments become links: they are large, and cannot be moved.
pub(super) fn copy(from: &Path, into: &Path, owner: Option<(u32, u32)>) -> io::Result<()> {
    let (uid, gid) = owner.unzip();
    let give = |path: &Path| owner.map_or(Ok(()), |_| lchown(path, uid, gid));
    // The user gets it last, and so cannot swap a directory for a link meanwhile.
    DirBuilder::new().mode(0o700).create(into)?;
    let mut pending = vec![(from.to_owned(), into.to_owned())];
    while let Some((from, into)) = pending.pop() {
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            let source = entry.path();
            let target = into.join(entry.file_name());
            if kind.is_symlink() {
                symlink(fs::read_link(source)?, &target)?;
            } else if kind.is_file() {
                copy_file(&source, &target, uid).map_err(|error| {
                    io::Error::new(error.kind(), format!("{}: {error}", source.display()))
                })?;
            } else if !kind.is_dir() {
                continue;
            } else if is_virtual_env(&source) {
                symlink(source, &target)?;
            } else {
                fs::create_dir(&target)?;
                pending.push((source, target.clone()));
            }
            give(&target)?;
        }
    }
    give(into)
}

/// Keeps the modification time, so that `make` and Python do not build again.
fn copy_file(source: &Path, target: &Path, owner: Option<u32>) -> io::Result<()> {
    let (mut source, metadata) = ringrift_snapshot::open_owned(source, owner)?;
    let mut target = File::create_new(target)?;
    io::copy(&mut source, &mut target)?;
    target.set_permissions(Permissions::from_mode(metadata.mode() & 0o777))?;
    target.set_modified(metadata.modified()?)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn a_copy_keeps_modes_times_and_links_and_shares_virtual_environments() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path);
        fs::create_dir_all(at("a/bin/env")).unwrap();
        fs::write(at("a/bin/env/pyvenv.cfg"), "").unwrap();
        let tool = File::create(at("a/bin/tool")).unwrap();
        tool.set_permissions(Permissions::from_mode(0o750)).unwrap();
        tool.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        symlink("bin/tool", at("a/link")).unwrap();
        copy(&at("a"), &at("b"), None).unwrap();
        let copied = at("b/bin/tool").metadata().unwrap();
        assert_eq!((copied.mode() & 0o777, copied.mtime(), copied.nlink()), (0o750, 0, 1));
        assert_eq!(
            ["b/link", "b/bin/env"].map(|it| at(it).read_link().unwrap()),
            ["bin/tool".into(), at("a/bin/env")]
        );
        assert!(copy_file(&at("a/bin/tool"), &at("c"), Some(copied.uid() + 1)).is_err());
    }
}
