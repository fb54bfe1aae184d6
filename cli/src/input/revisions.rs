//! `--revision`: contestants from the git history of the uploaded project.
//!
//! The snapshot gets one directory for each revision, and one for the working tree if a contestant needs it. The setup runs in
//! each, and each contestant starts in its own. Nodes need neither git nor access to the repository.

mod command;
mod export;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::run::pins::IN_DIRECTORY;
use ringrift_core::run::validate::pair::OWN_ENGINE;
use ringrift_snapshot::{git, requirements};
use ringrift_wire::pair::Contestant;
use ringrift_wire::provenance::SnapshotSource;
use tempfile::TempDir;

use self::command::Tree;
use crate::output::{self, Failure};
use crate::project::Project;

const WORKING_TREE: &str = "working-tree";
const NO_ENVIRONMENT: &str = "revisions get no Python environment by themselves; build one in each, as with --setup 'uv sync'";

/// The directory to upload in place of the project.
pub(super) struct Exports<'a> {
    project: &'a Project,
    setup: Option<String>,
    root: TempDir,
    directories: BTreeSet<String>,
    /// By contestant.
    commits: BTreeMap<String, String>,
}

impl<'a> Exports<'a> {
    /// Exports the revision of each named contestant, and moves all contestants into their directories.
    pub(super) fn new(
        project: &'a Project,
        setup: Option<String>,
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
        match setup.as_deref() {
            Some(setup) if requirements::Choice::of(Some(setup), &[]).is_some() => {
                return Err(NO_ENVIRONMENT.to_owned());
            }
            None if requirements::are_followed(&project.root, |_| true) => {
                output::note(NO_ENVIRONMENT)
            }
            Some(_) | None => {}
        }
        let root = tempfile::tempdir().map_err(|error| error.to_string())?;
        let mut exports =
            Self { project, setup, root, directories: BTreeSet::new(), commits: BTreeMap::new() };
        for contestant in contestants.iter_mut().filter(|it| it.argv != [OWN_ENGINE]) {
            let revision =
                revisions.iter().find(|(name, _)| *name == contestant.name).map(|it| &it.1);
            let directory = match revision {
                Some(revision) => exports.add_revision(&contestant.name, revision)?,
                None => exports.add_working_tree()?,
            };
            let tree = Tree {
                project: &project.root,
                export: exports.root.path().join(&directory),
                setup: exports.setup.as_deref(),
            };
            tree.redirect(contestant);
            revision.map_or(Ok(()), |revision| tree.check(contestant, revision))?;
            contestant
                .argv
                .splice(..0, IN_DIRECTORY.map(str::to_owned).into_iter().chain([directory]));
        }
        Ok(exports)
    }

    /// The command that runs the setup in each directory, and stops at the first failure.
    pub(super) fn setup_of_all(&self) -> Option<String> {
        let directories = Vec::from_iter(self.directories.iter().map(String::as_str)).join(" ");
        let setup = self.setup.as_deref()?;
        let setup = shlex::try_quote(setup).unwrap_or(setup.into());
        Some(format!("for tree in {directories}; do env -C $tree sh -c {setup} || exit; done"))
    }

    /// Adds the node counts in the commit messages, for the contestants that have none.
    pub(super) fn add_bench_lines(
        &self,
        expected: &mut BTreeMap<String, u64>,
    ) -> Result<(), String> {
        for (name, commit) in &self.commits {
            let message =
                git::text(&self.project.root, &["show", "--no-patch", "--format=%B", commit])
                    .map_err(|cause| format!("cannot read the message of {commit}: {cause}"))?;
            match expected.get(name).copied().or_else(|| message.lines().rev().find_map(bench_line))
            {
                Some(count) => expected.extend([(name.clone(), count)]),
                None => output::note(&format!(
                    "the commit of {name} has no `Bench:` line, so only the nodes are compared"
                )),
            }
        }
        Ok(())
    }

    pub(super) async fn upload(self, client: &Client) -> Result<BlobId, Failure> {
        let export = Project::open_export(self.root.path())?;
        if self.directories.contains(WORKING_TREE) {
            self.project.warn_of_omissions();
        }
        export.warn_of_contents();
        export
            .send(client, SnapshotSource { revisions: self.commits, ..self.project.source() })
            .await
    }

    fn add_working_tree(&mut self) -> Result<String, String> {
        if self.directories.insert(WORKING_TREE.to_owned()) {
            let from = &self.project.root;
            let into = self.root.path().join(WORKING_TREE);
            ringrift_snapshot::copy(from, &self.project.selection(), &into, None)
                .map_err(|error| format!("cannot copy {}: {error}", from.display()))?;
        }
        Ok(WORKING_TREE.to_owned())
    }

    fn add_revision(&mut self, contestant: &str, revision: &str) -> Result<String, String> {
        let project = &self.project.root;
        let commit = git::text(
            project,
            &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")],
        )
        .map_err(|cause| format!("cannot find {revision} in {}: {cause}", project.display()))?;
        let name = format!(
            "{:.40}-{commit:.12}",
            revision.replace(|it: char| !it.is_ascii_alphanumeric(), "_")
        );
        if self.directories.insert(name.clone()) {
            let into = self.root.path().join(&name);
            export::write(project, &commit, &into)
                .and_then(|()| export::remove_ignored(&self.project.listing, &into))
                .map_err(|cause| format!("cannot export {revision}: {cause}"))?;
        }
        self.commits.insert(contestant.to_owned(), commit);
        Ok(name)
    }
}

/// The count at the end of a line such as `Bench: 4712710` or `Tune LMR (bench 4,712,710)`.
fn bench_line(line: &str) -> Option<u64> {
    let line = line.to_ascii_lowercase();
    let (before, count) = line.rsplit_once("bench")?;
    if before.ends_with(char::is_alphabetic) {
        return None;
    }
    let count = count.trim_matches([' ', '\t', ':', '=', ')', ']', '.']).trim_end_matches(" nodes");
    count.replace(',', "").parse().ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn bench_lines_are_told_from_prose() {
        let lines = [
            "Bench: 4712",
            "BENCH : 4,712",
            "Tune (bench 4712)",
            "bench 16 1 13 is faster",
            "OpenBench 4712",
        ];
        assert_eq!(
            lines.map(super::bench_line),
            [Some(4_712), Some(4_712), Some(4_712), None, None]
        );
    }
}
