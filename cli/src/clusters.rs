//! The file with the clusters that `ringrift login` has stored. The Python client reads it too.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::output::Failure;

/// The name that stands for the agent on this machine.
pub(crate) const LOCAL: &str = "local";
const FILE_NAME: &str = "clusters.json";

/// The content of the file.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Clusters {
    /// The one that commands use; `None` for [`LOCAL`].
    pub(crate) current: Option<String>,
    pub(crate) clusters: BTreeMap<String, StoredCluster>,
}

/// All that is needed to use one cluster.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredCluster {
    pub(crate) agents: Vec<String>,
    /// It includes the key of the cluster's own authority.
    pub(crate) token: String,
    /// The authority of a gateway, as PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ca: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) proxy: Option<String>,
}

impl StoredCluster {
    pub(crate) fn has(&self, address: &str) -> bool {
        self.agents.contains(&normalized(address))
    }
}

/// An address as the file has it.
pub(crate) fn normalized(address: &str) -> String {
    ringrift_wire::with_default_port(address.trim().trim_end_matches('/'))
}

/// `$XDG_CONFIG_HOME/ringrift`, else `~/.config/ringrift`. A relative path does not count, by the convention.
pub(crate) fn directory(xdg_config_home: Option<&OsStr>, home: Option<&OsStr>) -> Option<PathBuf> {
    let absolute = |text| Some(Path::new(text)).filter(|path| path.is_absolute());
    match xdg_config_home.and_then(absolute) {
        Some(config) => Some(config.join("ringrift")),
        None => Some(home.and_then(absolute)?.join(".config/ringrift")),
    }
}

impl Clusters {
    pub(crate) fn read(directory: &Path) -> Result<Self, Failure> {
        let path = directory.join(FILE_NAME);
        let unusable = |cause: String| {
            Failure::usage(format!(
                "cannot read the clusters in {}: {cause}; mend that file, or remove it and log in again",
                path.display()
            ))
        };
        match fs::read_to_string(&path) {
            // The parser's own error may quote a token.
            Ok(text) => serde_json::from_str(text.trim_start_matches('\u{feff}'))
                .map_err(|error| unusable(format!("line {} is not valid", error.line()))),
            // A task of another user may have inherited `HOME`.
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::PermissionDenied
                ) =>
            {
                Ok(Self::default())
            }
            Err(error) => Err(unusable(error.to_string())),
        }
    }

    /// Reads the file, edits it, and replaces it by one that only this user can read.
    pub(crate) fn change<T>(
        directory: &Path,
        edit: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let path = directory.join(FILE_NAME);
        let unwritten =
            |error: io::Error| Failure::failed(format!("cannot write {}: {error}", path.display()));
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(unwritten)?;
        let lock = File::open(directory).map_err(unwritten)?;
        let _nfs_locks_no_directory = lock.lock();
        // A file that is there must not be replaced unread.
        if path.exists() {
            File::open(&path).map_err(unwritten)?;
        }
        let mut clusters = Self::read(directory)?;
        let outcome = edit(&mut clusters)?;
        clusters.write(directory, &path).map_err(unwritten)?;
        Ok(outcome)
    }

    fn write(&self, directory: &Path, path: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        writeln!(file, "{}", serde_json::to_string_pretty(self)?)?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    }

    pub(crate) fn named(&self, name: &str) -> Result<&StoredCluster, Failure> {
        self.clusters.get(name).ok_or_else(|| {
            let names = self.clusters.keys().map(String::as_str).chain([LOCAL]);
            let names = Vec::from_iter(names).join(", ");
            Failure::usage(format!(
                "there is no cluster {name}, only {names}; `ringrift login` stores another one"
            ))
        })
    }
}
