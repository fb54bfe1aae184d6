//! `ringrift diff`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_snapshot::{Selection, Snapshot};
use ringrift_wire::provenance::Provenance;
use serde::Serialize;

use crate::input::last;
use crate::output::{self, Failure};
use crate::project::Project;
use crate::staleness::{self, Uploaded};
use crate::transfer;

#[derive(Debug, clap::Args)]
pub(crate) struct Diff {
    /// Id of the earlier run.
    old: String,
    /// Id of the later run [default: compare only files, with those on this machine].
    new: Option<String>,
}

type Values = BTreeMap<String, String>;
type Changes = BTreeMap<String, Change>;

#[derive(Serialize)]
struct Change {
    old: Option<String>,
    new: Option<String>,
}

#[derive(Default, Serialize)]
struct Differences {
    spec: Changes,
    /// Each is `added`, `removed` or `changed`.
    files: BTreeMap<String, &'static str>,
    environment: Changes,
    packages: Changes,
}

pub(crate) async fn run(
    client: &Client,
    Diff { mut old, mut new }: Diff,
    json: bool,
) -> Result<ExitCode, Failure> {
    for id in new.iter_mut().chain([&mut old]) {
        last::resolve(client, id).await?;
    }
    let found = match new {
        Some(new) => between(client, &old, &new).await?,
        None => with_this_machine(client, &old).await?,
    };
    if json {
        output::json(&found)?;
    } else {
        found.print();
    }
    Ok(ExitCode::SUCCESS)
}

async fn between(client: &Client, old: &str, new: &str) -> Result<Differences, Failure> {
    let mut runs =
        [staleness::provenance(client, old).await?, staleness::provenance(client, new).await?];
    let snapshots = runs.each_ref().map(|run| run.code.last().map(|code| code.snapshot));
    let mut files = [Values::new(), Values::new()];
    for ((run, snapshot), files) in runs.iter_mut().zip(snapshots).zip(&mut files) {
        let builds = client.run(&run.run_id).await?.builds;
        *files = joined(
            builds
                .into_iter()
                .flat_map(|builds| builds.contestants)
                .flat_map(|contestant| contestant.files)
                .map(|file| (file.name, file.digest)),
        );
        match snapshot {
            Some(id) if snapshots[0] != snapshots[1] => {
                files.extend(stored_files(client, id).await?)
            }
            None if files.is_empty() => {
                output::note(&format!("{} has no upload, so its files are not known", run.run_id))
            }
            Some(_) | None => {}
        }
        if run.code.len() > 1 {
            output::note(&format!(
                "{} has had {} snapshots; this compares its last one",
                run.run_id,
                run.code.len()
            ));
            run.environments.retain(|environment| environment.snapshot == snapshot);
        }
    }
    if let Some(run) = runs.iter().find(|run| run.environments.is_empty()) {
        output::note(&format!("no node has reported its environment for {}", run.run_id));
        runs.iter_mut().for_each(|run| run.environments.clear());
    }
    Ok(Differences {
        environment: changes(&runs.each_ref().map(facts)),
        packages: changes(&runs.each_ref().map(packages)),
        files: changed_files(&files),
        spec: changes(&runs.map(|run| run.spec)),
    })
}

async fn with_this_machine(client: &Client, id: &str) -> Result<Differences, Failure> {
    let status = client.run(id).await?;
    let mut files = BTreeMap::from_iter(
        staleness::replaced_files(&status).into_iter().map(|it| (it, "changed")),
    );
    if let Some(Uploaded { snapshot, directory: Some(directory) }) = Uploaded::of(client, id).await
    {
        let here = Project::open(&directory)?.snapshot()?;
        if here.id() != snapshot {
            files.extend(changed_files(&[stored_files(client, snapshot).await?, digests(&here)?]));
        }
    } else if files.is_empty() && (status.upload.is_some() || status.builds.is_none()) {
        return Err(Failure::usage(format!(
            "{id} is no upload of a directory on this machine; name a second run"
        )));
    }
    Ok(Differences { files, ..Differences::default() })
}

async fn stored_files(client: &Client, id: BlobId) -> Result<Values, Failure> {
    let directory = tempfile::tempdir().map_err(|it| unreadable(&it))?;
    let path = directory.path().join("snapshot");
    transfer::get(client, id, &path).await?;
    digests(&Snapshot::take(&path, &Selection::All, None).map_err(|it| unreadable(&it))?)
}

fn digests(snapshot: &Snapshot) -> Result<Values, Failure> {
    let all = snapshot.file_digests().map_err(|it| unreadable(&it))?.into_iter();
    Ok(all.map(|(path, digest)| (path.display().to_string(), digest.to_string())).collect())
}

fn unreadable(error: &std::io::Error) -> Failure {
    Failure::failed(format!("cannot compare the files: {error}"))
}

fn facts(run: &Provenance) -> Values {
    let of_code = run
        .code
        .last()
        .into_iter()
        .flat_map(|it| it.facts())
        .filter(|(title, _)| *title != "snapshot");
    joined(
        of_code
            .chain(run.environments.iter().flat_map(|it| it.facts()))
            .map(|(title, it)| (title.to_owned(), it)),
    )
}

fn packages(run: &Provenance) -> Values {
    // Without a reply from Python, the packages are unknown rather than absent.
    let known = run.environments.iter().filter(|it| it.environment.python.is_some());
    let lists = known.map(|it| &it.environment.packages);
    let names = BTreeSet::from_iter(lists.clone().flat_map(BTreeMap::keys));
    let version = |list: &Values, name: &String| {
        (name.clone(), list.get(name).map_or("none", String::as_str).to_owned())
    };
    joined(lists.flat_map(|list| names.iter().map(move |name| version(list, name))))
}

/// The nodes of one run may differ.
fn joined(pairs: impl Iterator<Item = (String, String)>) -> Values {
    let mut values = Values::new();
    for (name, value) in BTreeSet::from_iter(pairs) {
        values.entry(name).and_modify(|it| it.extend([" or ", &value])).or_insert(value);
    }
    values
}

fn changes([old, new]: &[Values; 2]) -> Changes {
    let names = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
    names
        .map(|name| {
            (name.clone(), Change { old: old.get(name).cloned(), new: new.get(name).cloned() })
        })
        .collect()
}

fn changed_files(both: &[Values; 2]) -> BTreeMap<String, &'static str> {
    let word = |(path, change)| match change {
        Change { old: None, .. } => (path, "added"),
        Change { new: None, .. } => (path, "removed"),
        Change { .. } => (path, "changed"),
    };
    changes(both).into_iter().map(word).collect()
}

impl Differences {
    fn print(&self) {
        let lines = |changes: &Changes| {
            Vec::from_iter(changes.iter().map(|(name, Change { old, new })| {
                let old = old.as_deref().unwrap_or("none");
                let new = new.as_deref().unwrap_or("none");
                format!("{name}: {old} -> {new}")
            }))
        };
        let mut sections = vec![
            ("spec", lines(&self.spec)),
            ("files", self.files.iter().map(|(path, word)| format!("{word:<7} {path}")).collect()),
            ("environment", lines(&self.environment)),
            ("packages", lines(&self.packages)),
        ];
        sections.retain(|(_, lines)| !lines.is_empty());
        if sections.is_empty() {
            output::line("no differences");
        }
        for (title, lines) in sections {
            output::line(&format!("{title}\n  {}", lines.join("\n  ")));
        }
    }
}
