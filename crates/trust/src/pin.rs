//! The public half of a cluster's certificate authority, and the tokens that carry it.
//!
//! A token is `rrt_`, a pin, `_`, and 48 random digits. So its holder knows the agents of its cluster without their secret.

use std::fmt;

use ring::digest::{SHA256, digest};

const TOKEN_PREFIX: &str = "rrt_";

/// Names a certificate authority and its key. As text it is 80 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pin {
    /// Tells authorities apart by their names, before any signature.
    pub(crate) mark: [u8; 8],
    /// An Ed25519 key.
    pub(crate) key: [u8; 32],
}

impl Pin {
    /// Reads the text of a pin.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (mark, key) = text.split_at_checked(16)?;
        Some(Self { mark: fixed_from_hex(mark)?, key: fixed_from_hex(key)? })
    }

    /// The pin in a token; `None` if the text is no token, such as the cluster's secret.
    #[must_use]
    pub fn of_token(token: &str) -> Option<Self> {
        Self::parse(token.strip_prefix(TOKEN_PREFIX)?.split_once('_')?.0)
    }

    /// Makes a token of this authority from random bytes.
    #[must_use]
    pub fn token(&self, chance: &[u8; 24]) -> String {
        format!("{TOKEN_PREFIX}{self}_{}", hex::encode(chance))
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", hex::encode(self.mark), hex::encode(self.key))
    }
}

/// The SHA-256 by which the log knows a token or a key.
#[must_use]
pub fn digest_of(bytes: &[u8]) -> [u8; 32] {
    digest(&SHA256, bytes).as_ref().try_into().unwrap_or_default()
}

/// Exactly `N` bytes from hexadecimal digits.
#[must_use]
pub fn fixed_from_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    hex::decode(text).ok()?.try_into().ok()
}
