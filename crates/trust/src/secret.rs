//! The secret as text: the rules for a token file, and its default place.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;

use subtle::ConstantTimeEq as _;

/// A secret is one short line; a longer one is another file.
pub const SECRET_BYTES_MAX: usize = 1_024;
/// Below this length a secret can be guessed from one recorded datagram.
pub const SECRET_BYTES_ADVISED: usize = 16;
/// Name of the file with the secret in an agent's data directory.
pub const TOKEN_FILE: &str = "token";
/// Name of the file with the HTTP addresses of known agents in an agent's data directory, one a line.
pub const PEERS_FILE: &str = "peers";
/// The secret of clusters that run without one. It is public, so it protects nothing.
const PUBLIC: &str = "ringrift-without-a-secret";

/// Why a text is no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// There is none, or there are too many.
    #[error(
        "must hold one secret, or two while it is changed (the new one first), each on a line of its \
         own, not {0}"
    )]
    Count(usize),
    /// A line has characters that no header can carry, or is too long.
    #[error(
        "line {line} must have 1 to {SECRET_BYTES_MAX} printable ASCII characters without spaces"
    )]
    Line {
        /// Counted from 1.
        line: usize,
    },
}

/// One secret, or two while it is changed. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Secrets {
    first: String,
    second: Option<String>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secrets(..)")
    }
}

impl Secrets {
    /// Reads the content of a token file: one secret a line. Empty lines do not count.
    ///
    /// # Errors
    /// [`SecretError`] names the line at fault.
    pub fn parse(text: &str) -> Result<Self, SecretError> {
        let mut found = Vec::new();
        for (at, line) in text.lines().map(str::trim).enumerate() {
            if line.is_empty() {
                continue;
            }
            if line.len() > SECRET_BYTES_MAX || !line.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(SecretError::Line { line: at + 1 });
            }
            found.push(line.to_owned());
        }
        let count = found.len();
        let mut found = found.into_iter();
        match (found.next(), found.next(), found.next()) {
            (Some(first), second, None) => Ok(Self { first, second }),
            (None | Some(_), _, _) => Err(SecretError::Count(count)),
        }
    }

    /// A new secret from 32 random bytes.
    #[must_use]
    pub fn of_chance(chance: &[u8; 32]) -> Self {
        Self { first: hex::encode(chance), second: None }
    }

    /// The public secret, which agents without a secret use.
    #[must_use]
    pub fn public() -> Self {
        Self { first: PUBLIC.to_owned(), second: None }
    }

    /// The secret that is sent.
    #[must_use]
    pub fn token(&self) -> &str {
        &self.first
    }

    /// All of them, as they stand in a token file.
    #[must_use]
    pub fn lines(&self) -> String {
        self.all().collect::<Vec<_>>().join("\n")
    }

    /// Whether `given` is one of the secrets. It takes the same time wherever the first difference is.
    #[must_use]
    pub fn accept(&self, given: &[u8]) -> bool {
        self.position(given).is_some()
    }

    pub(crate) fn position(&self, given: &[u8]) -> Option<usize> {
        self.all().position(|secret| bool::from(given.ct_eq(secret.as_bytes())))
    }

    /// Whether all secrets of `earlier` are accepted still.
    #[must_use]
    pub fn keep(&self, earlier: &Self) -> bool {
        earlier.all().all(|secret| self.accept(secret.as_bytes()))
    }

    /// Whether the first one is so short that it can be guessed.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.first.len() < SECRET_BYTES_ADVISED
    }

    /// The one that is used, then the other that is accepted.
    pub(super) fn all(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.first.as_str()).chain(self.second.as_deref())
    }
}

/// The data directory of an agent that is given none: `$XDG_STATE_HOME/ringrift`, else
/// `~/.local/state/ringrift`. `None` when neither variable holds an absolute path.
#[must_use]
pub fn default_directory(
    xdg_state_home: Option<OsString>,
    home: Option<OsString>,
) -> Option<PathBuf> {
    // The convention for these variables: a relative path does not count.
    let absolute = |text| Some(PathBuf::from(text)).filter(|path| path.is_absolute());
    let state_home = xdg_state_home.and_then(absolute).map(|path| path.join("ringrift"));
    state_home.or_else(|| Some(home.and_then(absolute)?.join(".local/state/ringrift")))
}
