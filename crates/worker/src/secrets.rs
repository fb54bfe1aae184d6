//! Secrets of tasks. Each is a file on the node, so the cluster's log and its backups have only the name.
//!
//! Example: a task has the variable `WANDB_API_KEY=ringrift-secret:wandb`. Its program gets the text of the file
//! `secrets/wandb` in the agent's data directory. If the program prints that text, its result and its error have `[secret]`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use ringrift_spec::job::blobs::StoredResult;
use ringrift_spec::play::batch::BatchSummary;
use ringrift_spec::program::process::{SECRET, is_name_of_secret};
use tokio::io::AsyncReadExt as _;

use crate::process::{Attempt, Ending, Finished};

/// Longest secret. The kernel takes no variable of twice this length.
const BYTES_MAX: u64 = 64 * 1024;
/// Stands for a secret in results and errors. Lines under eight bytes are not hidden, since results have them by chance.
pub(super) const HIDDEN: &str = "[secret]";
/// The worker may add these to a result before it hides secrets, and a secret may be a word such as `ringrift`.
const OWN_FIELDS: [&str; 3] = [StoredResult::FIELD, StoredResult::BYTES_FIELD, BatchSummary::FIELD];

/// The secrets of one task, by their names.
#[derive(Clone)]
pub(super) struct TaskSecrets(BTreeMap<String, String>);

/// The names of the secrets that these variables ask for.
pub(super) fn names(env: &BTreeMap<String, String>) -> BTreeSet<String> {
    env.values().filter_map(|value| value.strip_prefix(SECRET)).map(str::to_owned).collect()
}

impl TaskSecrets {
    /// An error is a sentence for the owner of the task.
    pub(super) async fn read(folder: &Path, names: &BTreeSet<String>) -> Result<Self, String> {
        let mut secrets = BTreeMap::new();
        for name in names {
            let text = read(folder, name).await.map_err(|error| {
                let folder = folder.display();
                format!("cannot read the secret {name:?}: {error}; each node needs it as a file in {folder}")
            })?;
            secrets.insert(name.clone(), text);
        }
        Ok(Self(secrets))
    }

    pub(super) fn put_into(&self, attempt: &mut Attempt) {
        attempt.hidden = self.lines().map(str::to_owned).collect();
        for value in Arc::make_mut(&mut attempt.env).values_mut() {
            if let Some(text) = value.strip_prefix(SECRET).and_then(|name| self.0.get(name)) {
                value.clone_from(text);
            }
        }
    }

    /// The name of the secret that has this text.
    pub(super) fn name_of(&self, text: &str) -> Option<&str> {
        self.0.iter().find(|(_, secret)| *secret == text).map(|(name, _)| name.as_str())
    }

    /// The texts to hide: each line of each secret, since a program may print a part of a long one.
    pub(super) fn lines(&self) -> impl Iterator<Item = &str> {
        self.0.values().flat_map(|text| text.lines()).filter(|line| line.len() >= HIDDEN.len())
    }

    pub(super) fn hide_in(&self, finished: &mut Finished) {
        if self.0.is_empty() {
            return;
        }
        finished.rewrite(&|text| without(self.lines(), text));
        if let Ending::Done { result } = &mut finished.ending {
            *result = result.map_names(|name| {
                if OWN_FIELDS.contains(&name) {
                    name.to_owned()
                } else {
                    without(self.lines(), name)
                }
            });
        }
    }
}

/// The text with [`HIDDEN`] in the place of each of these lines.
pub(super) fn without<'a>(lines: impl Iterator<Item = &'a str>, text: &str) -> String {
    lines.fold(text.to_owned(), |text, line| text.replace(line, HIDDEN))
}

/// Hides all texts, if the secrets that a program has are not known any more.
pub(super) fn hide_all_in(finished: &mut Finished) {
    finished.rewrite(&|_text| HIDDEN.to_owned());
}

async fn read(folder: &Path, name: &str) -> io::Result<String> {
    if !is_name_of_secret(name) {
        return Err(io::Error::other("its name may have only letters, digits, _ and -"));
    }
    let mut text = String::new();
    let file = tokio::fs::File::open(folder.join(name)).await?;
    if file.take(BYTES_MAX + 1).read_to_string(&mut text).await? as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("it is longer than {BYTES_MAX} bytes")));
    }
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}
