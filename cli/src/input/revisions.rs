//! `--revision`: contestants from the git history of the uploaded project.
//!
//! The snapshot gets one directory for each revision, and one for the working tree if a contestant needs it. The setup runs in
//! each, and each contestant starts in its own. Nodes need neither git nor access to the repository.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use ringrift_core::run::pins::IN_DIRECTORY;
use ringrift_core::run::validate::pair::OWN_ENGINE;
use ringrift_snapshot::Selection;
use ringrift_wire::pair::Contestant;
use tempfile::TempDir;

use crate::output;

const WORKING_TREE: &str = "working-tree";

/// The directory to upload in place of the project.
pub(super) struct Exports {
    pub(super) root: TempDir,
    directories: BTreeSet<String>,
}

impl Exports {
    /// Exports the revision of each named contestant, and moves all contestants into their directories.
    pub(super) fn new(
        project: &Path,
        revisions: &[(String, String)],
        contestants: &mut [&mut Contestant],
    ) -> Result<Self, String> {
        for (at, (name, _)) in revisions.iter().enumerate() {
            if !contestants.iter().any(|it| it.name == *name && it.argv != [OWN_ENGINE]) {
                return Err(format!("{name} is not a contestant with a program"));
            }
            if revisions[..at].iter().any(|(earlier, _)| earlier == name) {
                return Err(format!("{name} has two revisions"));
            }
        }
        let root = tempfile::tempdir().map_err(|error| error.to_string())?;
        let mut exports = Self { root, directories: BTreeSet::new() };
        for contestant in contestants.iter_mut().filter(|it| it.argv != [OWN_ENGINE]) {
            let directory = match revisions.iter().find(|(name, _)| *name == contestant.name) {
                Some((_, revision)) => exports.add_revision(project, revision)?,
                None => exports.add_working_tree(project)?,
            };
            contestant
                .argv
                .splice(..0, IN_DIRECTORY.map(str::to_owned).into_iter().chain([directory]));
        }
        Ok(exports)
    }

    /// The command that runs a setup in each directory, and stops at the first failure.
    pub(super) fn setup_of_all(&self, setup: &str) -> String {
        let directories = Vec::from_iter(self.directories.iter().map(String::as_str)).join(" ");
        let setup = shlex::try_quote(setup).unwrap_or(setup.into());
        format!("for tree in {directories}; do env -C $tree sh -c {setup} || exit; done")
    }

    fn add_working_tree(&mut self, project: &Path) -> Result<String, String> {
        if self.directories.insert(WORKING_TREE.to_owned()) {
            ringrift_snapshot::copy(
                project,
                &Selection::Project,
                &self.root.path().join(WORKING_TREE),
                None,
            )
            .map_err(|error| format!("cannot copy {}: {error}", project.display()))?;
        }
        Ok(WORKING_TREE.to_owned())
    }

    fn add_revision(&mut self, project: &Path, revision: &str) -> Result<String, String> {
        let commit = printed(git(project).args([
            "rev-parse",
            "--verify",
            "--end-of-options",
            &format!("{revision}^{{commit}}"),
        ]))
        .map_err(|cause| format!("cannot find {revision} in {}: {cause}", project.display()))?;
        let name = format!(
            "{:.40}-{commit:.12}",
            revision.replace(|it: char| !it.is_ascii_alphanumeric(), "_")
        );
        if self.directories.insert(name.clone()) {
            let into = self.root.path().join(&name);
            let archive = fs::create_dir(&into)
                .and_then(|()| tempfile::NamedTempFile::new())
                .map_err(|error| error.to_string())?;
            printed(
                git(project)
                    .args(["archive", "--format=tar", "--output"])
                    .arg(archive.path())
                    .arg(&commit),
            )?;
            printed(Command::new("tar").arg("-xf").arg(archive.path()).arg("-C").arg(&into))?;
            if into.join(".gitmodules").exists() {
                output::note(&format!("warning: the submodules of {revision} are not uploaded"));
            }
        }
        Ok(name)
    }
}

fn git(project: &Path) -> Command {
    let mut git = Command::new("git");
    git.arg("-C").arg(project);
    git
}

fn printed(command: &mut Command) -> Result<String, String> {
    let output = command.stdin(Stdio::null()).output();
    let output = output
        .map_err(|error| format!("cannot run {}: {error}", command.get_program().display()))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}
