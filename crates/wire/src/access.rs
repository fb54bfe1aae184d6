//! Tokens of people and programs, and identities of nodes. Keys, digests and certificates are hexadecimal text.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

words! {
    /// The rights that a token gives.
    pub enum TokenRole {
        /// It sees runs, items, output and events.
        Read = "read",
        /// It reads, and it submits, changes and cancels work.
        Submit = "submit",
        /// It claims items and reports their ends.
        Work = "work",
        /// It uses all routes for people, but not the binary stream or the routes between agents.
        Operate = "operate",
        /// An agent joins with it.
        Join = "join",
    }
}

/// Body of `POST /tokens`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// The name by which runs and events show its holder. Without it, the leader chooses one, such as `join-3f0c9a61`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its rights.
    pub role: TokenRole,
    /// The only queue that it may use; for the roles `read` and `submit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// Seconds for which it is valid. Without them, a single-use join token lasts for an hour, and any other until it is revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_seconds: Option<f64>,
    /// For the role `join`: any number of agents can join with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reusable: bool,
}

/// Reply of `POST /tokens`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MadeToken {
    /// Its name.
    pub name: String,
    /// The token. The cluster keeps only its digest, so no later request shows it.
    pub token: String,
    /// For a join token: the agents' key as `curl --pinnedpubkey` takes it, for `GET /join`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned_key: Option<String>,
}

/// A token without its text.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TokenStatus {
    /// Its name.
    pub name: String,
    /// Its rights.
    pub role: TokenRole,
    /// The only queue that it may use; null for all.
    pub queue: Option<String>,
    /// Unix time of its end; null if it lasts until it is revoked.
    pub expires_at: Option<f64>,
    /// Whether it is a single-use join token with which an agent has joined.
    pub used: bool,
    /// Whether it is a join token for any number of agents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reusable: bool,
}

/// Reply of `GET /tokens` and `DELETE /tokens/{name}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Tokens {
    /// The valid tokens, by name.
    pub tokens: Vec<TokenStatus>,
}

/// The identity of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct IdentityStatus {
    /// The node.
    pub node_id: String,
    /// Unix time at which its certificate ends unless it is renewed.
    pub expires_at: f64,
    /// Whether all agents refuse it.
    pub revoked: bool,
}

/// Reply of `GET /ca`, `POST /ca/rotate` and `DELETE /ca/identities/{node_id}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AuthorityStatus {
    /// The certificate of the cluster's authority as PEM; two while the secret is changed.
    pub certificates: String,
    /// The nodes that joined with a join token.
    pub identities: Vec<IdentityStatus>,
    /// The generation of the key with which agents seal gossip.
    pub gossip_generation: u32,
    /// Whether a rotation of that key is under way.
    pub rotating: bool,
}

/// Body of `POST /ca/identities` and `POST /ca/renew`, from agent to agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CertificateRequest {
    /// The node.
    pub node_id: String,
    /// Its P-256 key, as an uncompressed point.
    pub public_key: String,
}

/// Reply of `POST /ca/identities` and `POST /ca/renew`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct IssuedCertificate {
    /// The certificate, in DER.
    pub certificate: String,
    /// The authority that has signed it.
    pub authority: String,
    /// Unix time of its end.
    pub expires_at: f64,
}

/// Reply of `GET /ca/keys`, from agent to agent.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeysInForce {
    /// The last log entry that this reflects.
    pub log_index: u64,
    /// The generations of the gossip key. Agents seal with the first, and open all.
    pub generations: Vec<u32>,
    /// The keys of these generations, for an agent that cannot derive them.
    pub gossip_keys: Vec<String>,
    /// The authorities in force. The first one signs.
    pub authorities: Vec<String>,
    /// The digests of the keys that all agents refuse.
    pub revoked: Vec<String>,
}

/// Body of `POST /tokens/check`, from agent to agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenCheck {
    /// The digest of a token.
    pub digest: String,
}

/// Reply of `POST /tokens/check`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckedToken {
    /// The caller that the token stands for, as agents pass it on in a header; null if the token is not valid.
    pub caller: Option<String>,
}

/// Reply of `GET /ca/pins`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuthorityPins {
    /// The public keys by which callers know the agents; two while the secret is changed.
    pub pins: Vec<String>,
}
