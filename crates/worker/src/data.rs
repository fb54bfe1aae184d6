//! Fills the words for data into a task before it starts, and stores its outputs when it has ended well.
//!
//! Example: `train --from ringrift-data:blake3:3f9c... --to ringrift-output:net` gets two paths. When it ends, its result gets the
//! field `"net": "blake3:71ab..."`, and two nodes have that file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_snapshot::{Patterns, Selection, Summary};
use ringrift_spec::data::placement::Placement;
use ringrift_spec::data::{BlobId, DataWord};
use ringrift_spec::program::work_type::PROCESS;
use ringrift_spec::program::workspace::OUTPUTS_FIELD;
use ringrift_spec::training::children::NOT_YET_FIELD;
use ringrift_supervisor::TaskUser;
use ringrift_wire::data::BlobStatus;
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::provenance::AttemptNews;
use ringrift_wire::task::columns;
use ringrift_wire::work::WorkItem;
use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};
use tokio::fs::File;

/// Inputs of one task that are fetched at once, such as a model and the list of its games.
const INPUTS_AT_ONCE_MAX: usize = 2;
/// Time between two renewals of the stored outputs of a task, while others are on their way.
const RENEWAL_PERIOD: Duration = Duration::from_secs(60);

/// Files that a message about a missing output names.
const LISTED_MAX: usize = 8;

/// The blobs of this node.
pub trait TaskData: Debug + Send + Sync {
    /// The path of a blob, once it is on this node.
    fn input(&self, blob: BlobId) -> BoxFuture<'_, Result<PathBuf, InputError>>;
    /// The path that a task gets for a blob: its file, or the directory that it describes. Tasks share both.
    fn resolve(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>>;
    /// The path of a file with the paths of all blobs that a blob lists, once they are on this node.
    fn list(&self, blob: BlobId) -> BoxFuture<'_, Result<Input, InputError>>;
    /// Keeps all blobs from before this agent's start while the result lives, since an adopted task may use any of them.
    fn pin_inherited(&self) -> Arc<()>;
    /// Creates `into` as a writable copy of a stored directory, for this user and group id. Tasks must not be able to write in the
    /// parent of `into`.
    fn unpack(
        &self,
        tree: BlobId,
        into: PathBuf,
        owner: Option<(u32, u32)>,
    ) -> BoxFuture<'_, Result<(), InputError>>;
    /// Stores the selected entries of a directory on two nodes. With an `owner`, they must belong to that user id. If it
    /// `is_urgent`, it waits only briefly for a safe copy.
    fn store_directory(
        &self,
        directory: PathBuf,
        selection: Selection,
        owner: Option<u32>,
        is_urgent: bool,
    ) -> BoxFuture<'_, Result<Summary, String>>;
    /// The leader's record of a blob; `None` if it does not reply.
    fn status(&self, blob: BlobId) -> BoxFuture<'_, Option<BlobStatus>>;
    /// Tries to keep blobs that no result names yet for another [`ringrift_spec::limits::BLOB_GRACE`].
    fn renew(&self, blobs: Vec<BlobId>) -> BoxFuture<'_, ()>;
    /// Stores files here and on another node, and returns their digests in order.
    fn outputs(&self, files: Vec<File>) -> BoxFuture<'_, Result<Vec<BlobId>, String>>;
}

/// An input on this node.
#[derive(Debug)]
pub struct Input {
    /// Its file or directory.
    pub path: PathBuf,
    /// Its files and directories stay on the node while these live.
    pub pins: Vec<Arc<()>>,
}

/// Why a task cannot have its inputs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InputError {
    /// No attempt can have them.
    Wrong(String),
    /// A later attempt may.
    Unavailable(String),
    /// This node has no room for them.
    NoRoom(String),
}

/// The files and directories that an attempt must write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Outputs {
    pub(super) folder: PathBuf,
    names: BTreeSet<String>,
    /// For each name, the variable or the field of the payload that has its path.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    variables: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) matching: Option<Matching>,
    /// Whether the cluster wants its matches, and its named outputs, after a failure too.
    #[serde(default)]
    after_failure: (bool, bool),
    /// A trainer and its `prepare` step may reply that it needs more games, and write nothing.
    #[serde(default)]
    is_of_trainer: bool,
}

/// The files of an attempt's working directory that are stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Matching {
    pub(super) directory: PathBuf,
    /// Whether the directory belongs to this attempt alone, and goes with it.
    pub(super) is_temporary: bool,
    pub(super) patterns: Vec<String>,
    /// The id of the task's user, unless that is the agent's.
    pub(super) owner: Option<u32>,
}

impl Matching {
    /// A warning for the task's log if a pattern has no match. This blocks.
    pub(super) fn warning(self) -> Option<String> {
        let Self { directory, is_temporary, mut patterns, owner } = self;
        patterns.retain(|pattern| {
            Patterns::new(std::slice::from_ref(pattern))
                .is_ok_and(|it| it.match_nothing_in(&directory, owner))
        });
        let warning = format!("ringrift: no file matches the output patterns {patterns:?}");
        // A task of another user could replace its own directory with a link to one of the agent.
        (!patterns.is_empty()).then(|| {
            if is_temporary || owner.is_none() {
                format!("{warning}; the working directory has {}", listing(&directory))
            } else {
                warning
            }
        })
    }
}

/// Whether an item reads or writes data.
pub(super) fn is_used(item: &WorkItem) -> bool {
    item.row.is_some()
        || item.embedded_data
        || item.config.strings().any(|text| DataWord::is_meant(&text))
}

/// The same, but without the inputs of a persistent program, which all of its tasks share.
pub(super) fn is_used_alone(item: &WorkItem) -> bool {
    is_used(item)
        && (item.row.is_some()
            || Placement::Anywhere.has_output(item.config.json())
            || item
                .config
                .get("payload")
                .is_none_or(|payload| Placement::Anywhere.is_in(payload.json())))
}

/// The rule for a field of an item's config. The payload of a task is the user's data rather than a command line, except in a
/// Training, where it holds variables.
fn placement(item: &WorkItem, field: &str) -> Placement {
    let is_data = item.work_type == PROCESS && field == "payload" && item.training.is_none();
    if item.embedded_data && !is_data { Placement::Anywhere } else { Placement::Whole }
}

/// Fetches the inputs, and puts paths in the place of all words. `folder` is for the outputs. Also returns [`Input::pins`].
pub(super) async fn fill(
    item: &mut WorkItem,
    data: Option<&dyn TaskData>,
    folder: PathBuf,
    user: Option<&TaskUser>,
) -> Result<(Option<Outputs>, Vec<Arc<()>>), InputError> {
    let data = data.ok_or_else(|| InputError::Wrong("this worker keeps no data".to_owned()))?;
    let mut fields = item.config.fields();
    let mut words = BTreeSet::new();
    let variables = output_variables(&fields);
    let mut directories = BTreeSet::from([folder.clone()]);
    for (field, value) in &fields {
        for text in value.strings() {
            for (range, word) in placement(item, field).find(&text).map_err(InputError::Wrong)? {
                if let DataWord::Output(name) = &word
                    && text[range.end..].starts_with('/')
                {
                    directories.insert(folder.join(name));
                }
                words.insert(word);
            }
        }
    }
    let mut names = BTreeSet::new();
    let mut fetches = Vec::new();
    for word in words {
        let input = match &word {
            DataWord::Input(blob) => data.resolve(*blob),
            DataWord::List(blob) => data.list(*blob),
            DataWord::Output(name) => {
                names.insert(name.clone());
                Box::pin(std::future::ready(Ok(Input {
                    path: folder.join(name),
                    pins: Vec::new(),
                })))
            }
        };
        fetches.push(async move { Ok::<_, InputError>((word, input.await?)) });
    }
    let inputs: BTreeMap<DataWord, Input> =
        futures::stream::iter(fetches).buffer_unordered(INPUTS_AT_ONCE_MAX).try_collect().await?;
    for (field, value) in &mut fields {
        *value = value.map_strings(|text| with_paths(text, placement(item, field), &inputs));
    }
    item.config = ExactJson::of(&fields);
    let pins = inputs.into_values().flat_map(|input| input.pins).collect();
    if names.is_empty() {
        return Ok((None, pins));
    }
    let uid = user.map(|user| user.uid);
    let gid = user.map(|user| user.gid);
    // The user gets the outer directory last, and so cannot put links into it before.
    let made = directories.iter().try_for_each(std::fs::create_dir).and_then(|()| {
        directories.iter().rev().try_for_each(|path| std::os::unix::fs::chown(path, uid, gid))
    });
    made.map_err(|error| {
        InputError::NoRoom(format!("cannot create {}: {error}", folder.display()))
    })?;
    Ok((Some(Outputs { names, variables, ..Outputs::unnamed(folder, item) }), pins))
}

fn output_variables(config: &Fields) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::new();
    for (field, prefix) in [("env", ""), ("payload", "payload.")] {
        for (variable, value) in config.get(field).map(ExactJson::fields).unwrap_or_default() {
            for (_, word) in Placement::Whole.find(&value.text()).unwrap_or_default() {
                if let DataWord::Output(name) = word {
                    variables.insert(name, format!("{prefix}{variable}"));
                }
            }
        }
    }
    variables
}

/// The first entries of a directory, for a message.
fn listing(directory: &Path) -> String {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries
        .take(LISTED_MAX + 1)
        .map(|it| format!("{:?}", it.file_name().to_string_lossy()))
        .collect();
    names.sort();
    if let Some(more) = names.get_mut(LISTED_MAX) {
        "...".clone_into(more);
    }
    if names.is_empty() { "no files".to_owned() } else { names.join(", ") }
}

fn with_paths(text: &str, placement: Placement, inputs: &BTreeMap<DataWord, Input>) -> String {
    let mut filled = text.to_owned();
    for (range, word) in placement.find(text).unwrap_or_default().into_iter().rev() {
        if let Some(input) = inputs.get(&word) {
            filled.replace_range(range, &input.path.to_string_lossy());
        }
    }
    filled
}

impl Outputs {
    pub(super) fn unnamed(folder: PathBuf, item: &WorkItem) -> Self {
        // A Training has no use for half a model or shard.
        let after_failure =
            (item.source.is_some(), item.source.is_some() && item.training.is_none());
        Self {
            folder,
            names: BTreeSet::new(),
            variables: BTreeMap::new(),
            matching: None,
            after_failure,
            is_of_trainer: item
                .training
                .as_ref()
                .is_some_and(|part| matches!(part.role.as_str(), "prepare" | "train")),
        }
    }

    pub(super) fn has_own_directory(&self) -> bool {
        self.matching.as_ref().is_some_and(|it| it.is_temporary)
    }

    /// The directories to remove after the attempt.
    pub(super) fn temporary(&self) -> impl Iterator<Item = &PathBuf> {
        self.matching
            .iter()
            .filter(|it| it.is_temporary)
            .map(|it| &it.directory)
            .chain([&self.folder])
    }

    /// Libraries often add an extension to the path that they get.
    fn missing(&self, name: &str) -> String {
        let output = self.variables.get(name).map_or_else(
            || name.to_owned(),
            |variable| format!("to the exact path in {variable}, which ends in /{name}"),
        );
        let found = listing(&self.folder);
        let advice = if self.is_of_trainer {
            r#". If it needs more games, let it report {"not_yet": true}"#
        } else {
            ""
        };
        format!(
            "the program ended well, but did not write its output {output}; that directory has {found}{advice}"
        )
    }

    /// Stores whatever a failed attempt has written; `None` if there is no such file.
    pub(super) async fn store_remains(
        &self,
        data: &dyn TaskData,
    ) -> Result<Option<AttemptNews>, String> {
        let (wants_matches, wants_named) = self.after_failure;
        let mut matching = None;
        let mut named = None;
        if wants_matches
            && let Some(Matching { directory, patterns, owner, .. }) = self.matching.clone()
        {
            let patterns = Patterns::new(&patterns)?;
            let root = directory.clone();
            let selection = Selection::Matching(patterns.clone());
            if let Ok(false) =
                tokio::task::spawn_blocking(move || patterns.match_nothing_in(&root, owner)).await
            {
                matching = Some(data.store_directory(directory, selection, owner, false).await?.id);
            }
        }
        if wants_named && self.folder.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
            let owner = self.folder.metadata().map_err(|error| error.to_string())?.uid();
            let storing =
                data.store_directory(self.folder.clone(), Selection::All, Some(owner), false);
            named = Some(renewing(data, matching.as_slice(), storing).await?.id);
        }
        Ok(matching.or(named).map(|_| AttemptNews::FailedOutputs { matching, named }))
    }

    /// Stores the files, and adds their digests to the result.
    pub(super) async fn store(
        &self,
        data: Option<&dyn TaskData>,
        result: ExactJson,
    ) -> Result<ExactJson, String> {
        let is_too_early = || result.get(NOT_YET_FIELD).is_some_and(|value| value.json() == "true");
        if self.is_of_trainer && is_too_early() {
            return Ok(ExactJson::of(&BTreeMap::from([(NOT_YET_FIELD, true)])));
        }
        let data = data.ok_or("this worker keeps no data")?;
        let mut files = Vec::new();
        let mut names = Vec::new();
        let mut directories = Vec::new();
        for name in &self.names {
            let (file, metadata) =
                open(&self.folder.join(name)).await.map_err(|error| match error.kind() {
                    io::ErrorKind::NotFound => self.missing(name),
                    _ => format!("cannot read the output {name}: {error}"),
                })?;
            if metadata.is_dir() {
                directories.push((name, metadata.uid()));
            } else {
                files.push(file);
                names.push(name);
            }
        }
        let mut blobs = data
            .outputs(files)
            .await
            .map_err(|error| format!("cannot store the outputs: {error}"))?;
        for (name, owner) in directories {
            let storing =
                data.store_directory(self.folder.join(name), Selection::All, Some(owner), false);
            let stored = renewing(data, &blobs, storing).await;
            blobs.push(
                stored.map_err(|error| format!("cannot store the output {name}: {error}"))?.id,
            );
            names.push(name);
        }
        let mut fields = result.fields();
        if !result.is_object() && !result.is_null() {
            fields.insert("result".to_owned(), result);
        }
        let mut digests = Vec::from_iter(
            names.into_iter().map(String::as_str).zip(blobs.iter().copied().map(Some)),
        );
        if let Some(Matching { directory, patterns, owner, is_temporary: _ }) = &self.matching {
            let storing = data.store_directory(
                directory.clone(),
                Selection::Matching(Patterns::new(patterns)?),
                *owner,
                false,
            );
            let stored = renewing(data, &blobs, storing)
                .await
                .map_err(|error| format!("cannot store the outputs: {error}"))?;
            digests.push((OUTPUTS_FIELD, (stored.entries > 0).then_some(stored.id)));
        }
        for (name, digest) in digests {
            if let Some(printed) = fields.insert(name.to_owned(), ExactJson::of(&digest)) {
                columns::add(&mut fields, columns::RESULT, name, printed);
            }
        }
        Ok(ExactJson::of(&fields))
    }
}

/// Keeps blobs that no result names yet, until `storing` has ended.
async fn renewing<T>(data: &dyn TaskData, blobs: &[BlobId], mut storing: BoxFuture<'_, T>) -> T {
    loop {
        match tokio::time::timeout(RENEWAL_PERIOD, &mut storing).await {
            Ok(stored) => return stored,
            Err(_goes_on) => data.renew(blobs.to_vec()).await,
        }
    }
}

/// A task of another user must not make the agent read a file of its own, such as the cluster's secret.
pub(super) async fn open(path: &Path) -> io::Result<(File, std::fs::Metadata)> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let file = File::options().read(true).custom_flags(flags).open(path).await?;
    let folder = path.parent().unwrap_or(path);
    let facts = file.metadata().await?;
    let of_folder = tokio::fs::metadata(folder).await?;
    if !(facts.is_file() || facts.is_dir()) || facts.uid() != of_folder.uid() {
        return Err(io::Error::other("it must be a plain file or a directory of the task's user"));
    }
    Ok((file, facts))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::claimed::tests::task;

    #[test]
    fn the_inputs_of_a_persistent_program_are_shared() {
        let input = DataWord::Input(BlobId([1; 32])).to_string();
        for (config, is_alone) in [
            (json!({ "argv": [input], "payload": { "index": 0 } }), false),
            (json!({ "argv": [input], "payload": { "pack": input } }), true),
            (json!({ "argv": ["ringrift-output:net"], "payload": {} }), true),
            (json!({ "argv": [input] }), true),
        ] {
            assert_eq!(is_used_alone(&task(&json!({ "config": config }))), is_alone, "{config}");
        }
    }

    #[tokio::test]
    async fn an_output_is_no_link() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("plain"), "x").unwrap();
        std::os::unix::fs::symlink("plain", folder.path().join("link")).unwrap();
        std::fs::create_dir(folder.path().join("folder")).unwrap();
        for (name, is_read) in [("plain", true), ("link", false), ("folder", true)] {
            assert_eq!(open(&folder.path().join(name)).await.is_ok(), is_read, "{name}");
        }
    }
}
