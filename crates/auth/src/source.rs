//! Finds the cluster's secret, and creates one on the first agent.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ringrift_system::data_dir::{holds_log, write_durably};
use ringrift_trust::secret::{SECRET_BYTES_MAX, TOKEN_FILE};
use ringrift_trust::{SecretError, Secrets, Trust, TrustError};

/// Certificates for `curl --cacert`, in the data directory.
const AUTHORITIES_FILE: &str = "ca.pem";

/// The source of the secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecretSource {
    /// It was given as a flag.
    Given(Secrets),
    /// It is in this file, which is read again when it changes.
    File(PathBuf),
    /// No flag gives the secret. It is in the file `token` of the data directory, or else of the default
    /// data directory, where the first agent of this user keeps it. `makes` is whether a new one is created
    /// if neither exists: an agent that joins others needs their secret.
    Found {
        /// The default data directory, when there is one.
        default: Option<PathBuf>,
        /// Whether a new one may be made.
        makes: bool,
    },
    /// An explicit flag says that there is none: every caller is accepted.
    Public,
}

/// Why there is no secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    /// The agent is to join others and has no secret in common with them.
    #[error(
        "--join needs the cluster's secret, and there is none in {}. Copy the file `token` from the data \
         directory of an agent of the cluster and name it with --token-file",
        looked.display()
    )]
    Missing {
        /// The last place that was searched.
        looked: PathBuf,
    },
    /// The agent is part of a cluster, whose secret is not there.
    #[error(
        "there is no {0}, but the log of a cluster beside it. Copy the file `token` from another agent of \
         that cluster, or name it with --token-file. If it is lost, make a new secret: \
         openssl rand -hex 32 > {0}",
        path.display()
    )]
    Lost {
        /// The file that is missing.
        path: PathBuf,
    },
    /// The disk refused.
    #[error("cannot {what} {}: {source}", path.display())]
    Disk {
        /// The failed operation.
        what: &'static str,
        /// On which file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The file holds something else.
    #[error("the token file {} {source}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The problem.
        source: SecretError,
    },
    /// There is no randomness.
    #[error("cannot draw a secret: {0}")]
    Chance(getrandom::Error),
    /// Keys or certificates cannot be made.
    #[error(transparent)]
    Trust(#[from] TrustError),
}

impl SecretSource {
    /// The secret, and the file that it is read from again.
    pub(super) fn find(
        &self,
        data_dir: &Path,
    ) -> Result<(Secrets, Option<PathBuf>), SecretFileError> {
        match self {
            Self::Given(secrets) => Ok((secrets.clone(), None)),
            Self::File(path) => Ok((read(path)?, Some(path.clone()))),
            Self::Public => Ok((Secrets::public(), None)),
            Self::Found { default, makes } => {
                let own = data_dir.join(TOKEN_FILE);
                let default = default.as_ref().map(|directory| directory.join(TOKEN_FILE));
                for path in std::iter::once(&own).chain(&default) {
                    match read(path) {
                        Ok(secrets) => return Ok((secrets, Some(path.clone()))),
                        Err(SecretFileError::Disk { what: _, path: _, source })
                            if source.kind() == io::ErrorKind::NotFound => {}
                        Err(error) => return Err(error),
                    }
                }
                if !makes {
                    return Err(SecretFileError::Missing { looked: default.unwrap_or(own) });
                }
                if holds_log(data_dir) {
                    return Err(SecretFileError::Lost { path: own });
                }
                let mut chance = [0; 32];
                getrandom::fill(&mut chance).map_err(SecretFileError::Chance)?;
                let secrets = Secrets::of_chance(&chance);
                write_private(data_dir, TOKEN_FILE, &format!("{}\n", secrets.token()))?;
                tracing::info!(file = %own.display(), "created the cluster's secret");
                Ok((secrets, Some(own)))
            }
        }
    }
}

/// The secrets in a file.
pub(super) fn read(path: &Path) -> Result<Secrets, SecretFileError> {
    let disk = |source| SecretFileError::Disk { what: "read", path: path.to_owned(), source };
    let length = fs::metadata(path).map_err(disk)?.len();
    // A larger file is another one; it is not read into memory.
    if length > (4 * SECRET_BYTES_MAX) as u64 {
        let path = path.to_owned();
        return Err(SecretFileError::Content { path, source: SecretError::Line { line: 1 } });
    }
    let text = fs::read_to_string(path).map_err(disk)?;
    Secrets::parse(&text)
        .map_err(|source| SecretFileError::Content { path: path.to_owned(), source })
}

/// Writes the certificates that people check this cluster's agents by.
pub(super) fn write_authorities(data_dir: &Path, trust: &Trust) -> Result<(), SecretFileError> {
    write_private(data_dir, AUTHORITIES_FILE, &trust.authorities_pem())
}

/// Writes a file that only this user can read.
fn write_private(directory: &Path, name: &str, content: &str) -> Result<(), SecretFileError> {
    write_durably(directory, name, content.as_bytes()).map_err(|source| SecretFileError::Disk {
        what: "write",
        path: directory.join(name),
        source,
    })
}
