//! Writes all committed files of a revision into a directory.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use ringrift_snapshot::{Exclusion, Listing, git};

/// The commits that are searched for the last change of each file. Files with none among them count as equally old.
const COMMITS_READ_MAX: u64 = 2_000;

/// `git archive` fills in `export-subst`, but lacks submodules and the files with `export-ignore`.
pub(super) fn write(repository: &Path, commit: &str, into: &Path) -> io::Result<()> {
    let git = |words: &[&str], last: &OsStr| {
        git::run(repository, &Vec::from_iter(words.iter().map(OsStr::new).chain([last])))
            .map_err(io::Error::other)
    };
    fs::create_dir_all(into)?;
    let archive = tempfile::NamedTempFile::new()?;
    git(&["archive", "--format=tar", commit, "--output"], archive.path().as_ref())?;
    let tar = Command::new("tar").arg("-xf").arg(archive.path()).arg("-C").arg(into).output()?;
    if !tar.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&tar.stderr)));
    }
    let depth = format!("-n{COMMITS_READ_MAX}");
    let log = git(
        &["log", &depth, "--format=tformat:/", "--name-only", "--relative", "--no-renames", "-z"],
        commit.as_ref(),
    )?;
    let ranks = last_changes(&log);
    for line in git(&["ls-tree", "-r", "-z"], commit.as_ref())?.split(|byte| *byte == 0) {
        let Some(tab) = memchr::memchr(b'\t', line) else { continue };
        let head = String::from_utf8_lossy(&line[..tab]);
        let path = Path::new(OsStr::from_bytes(&line[tab + 1..]));
        let [mode, _kind, object] = Vec::from_iter(head.split(' '))[..] else { continue };
        let target = into.join(path);
        fs::create_dir_all(target.parent().unwrap_or(into))?;
        match mode {
            "160000" => submodule(repository, path, object, &target)?,
            _ if target.symlink_metadata().is_ok() => {}
            "120000" => {
                symlink(OsStr::from_bytes(&git(&["cat-file", "blob"], object.as_ref())?), &target)?
            }
            _ => {
                let name =
                    OsString::from_iter([OsStr::new(&format!("{commit}:./")), path.as_ref()]);
                fs::write(&target, git(&["cat-file", "--filters"], &name)?)?;
                fs::set_permissions(
                    &target,
                    Permissions::from_mode(if mode == "100755" { 0o755 } else { 0o644 }),
                )?;
            }
        }
        // A committed build product must be older than the sources that were changed after it.
        if mode.starts_with("100") {
            let rank = ranks.get(&line[tab + 1..]).copied().unwrap_or(0);
            File::open(target)?.set_modified(UNIX_EPOCH + Duration::from_secs(rank))?;
        }
    }
    Ok(())
}

/// A later change has a higher number.
fn last_changes(log: &[u8]) -> BTreeMap<&[u8], u64> {
    let mut ranks = BTreeMap::new();
    let mut rank = COMMITS_READ_MAX + 1;
    for word in log.split(|byte| *byte == 0).map(|it| it.strip_prefix(b"\n").unwrap_or(it)) {
        rank -= u64::from(word == b"/");
        ranks.entry(word).or_insert(rank);
    }
    ranks
}

/// Removes what the project's `.ringriftignore` excludes today. An old revision lacks the line for a secret that it has.
pub(super) fn remove_ignored(project: &Listing, export: &Path) -> io::Result<()> {
    let export = export.canonicalize()?;
    for (path, why) in &project.excluded {
        let target = export.join(path);
        if matches!(why, Exclusion::Rule { file, .. } if file.ends_with(".ringriftignore"))
            // A link could lead to the user's own files.
            && target.canonicalize().is_ok_and(|real| real == target)
        {
            if target.is_dir() { fs::remove_dir_all(target)? } else { fs::remove_file(target)? }
        }
    }
    Ok(())
}

fn submodule(repository: &Path, path: &Path, commit: &str, into: &Path) -> io::Result<()> {
    let checkout = repository.join(path);
    if checkout.join(".git").exists() && git::run(&checkout, &["cat-file", "-e", commit]).is_ok() {
        return write(&checkout, commit, into);
    }
    if Listing::of(repository, true)?.excluded.iter().any(|(ignored, _)| path.starts_with(ignored))
    {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "the submodule {} lacks commit {commit:.12}; fetch it with `git submodule update --init`, or name it in .ringriftignore",
        path.display()
    )))
}
