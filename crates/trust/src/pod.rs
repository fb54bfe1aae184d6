//! The tokens that Kubernetes gives to pods: JSON Web Tokens, which name the namespace and the pod. People with the
//! right to do so get the same kind of token without a pod.
//!
//! Agents check them with the public keys of Kubernetes, and never ask its API server.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, RSA_PKCS1_2048_8192_SHA256,
    RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Such a token has about 1,200 bytes.
const TOKEN_BYTES_MAX: usize = 8 * 1024;

/// The content of a token whose signature is good.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodToken {
    /// The namespace of the pod.
    pub namespace: String,
    /// The name of the pod; `None` if a person has asked for the token.
    pub pod: Option<String>,
    /// The name of the service account.
    pub account: Option<String>,
    /// Its UID. An account of the same name in a later namespace has another one.
    pub account_uid: String,
    /// The Unix seconds of its issue.
    pub issued: u64,
    /// The time from its issue to its end.
    pub life: Duration,
    /// The only audience of the token.
    pub audience: String,
}

/// Why a token is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PodTokenError {
    /// None of the keys has signed it.
    #[error("no key that the controller has reported has signed the token of this pod")]
    Signature,
    /// It names no namespace, or several audiences.
    #[error("the token must be a projected service-account token of a pod, with one audience")]
    Content,
    /// Its time is over.
    #[error(
        "the token of this pod has expired; the kubelet renews it when it reaches the API server"
    )]
    Expired,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<serde_json::Value>,
}

/// The key decides about the algorithm. The header of a token is never read, since its sender writes it.
#[derive(Deserialize)]
#[serde(tag = "kty")]
enum PublicKey {
    #[serde(rename = "RSA")]
    Rsa { n: String, e: String },
    #[serde(rename = "EC")]
    Curve { crv: String, x: String, y: String },
}

#[derive(Deserialize)]
struct Claims {
    aud: [String; 1],
    exp: u64,
    #[serde(default)]
    iat: u64,
    #[serde(rename = "kubernetes.io")]
    place: PodPlace,
}

#[derive(Deserialize)]
struct PodPlace {
    namespace: String,
    pod: Option<Named>,
    serviceaccount: Option<Named>,
}

#[derive(Deserialize)]
struct Named {
    name: String,
    #[serde(default)]
    uid: String,
}

/// Whether a bearer token has the form of a JSON Web Token.
#[must_use]
pub fn has_form(token: &str) -> bool {
    token.len() <= TOKEN_BYTES_MAX && token.starts_with("eyJ") && token.split('.').count() == 3
}

impl PodToken {
    /// Checks a token against a JSON Web Key Set, at the Unix time `now`.
    ///
    /// # Errors
    /// [`PodTokenError`] names the fault.
    pub fn check(token: &str, keys: &str, now: Duration) -> Result<Self, PodTokenError> {
        let (signed, signature) = token.rsplit_once('.').ok_or(PodTokenError::Signature)?;
        let signature = decode(signature).ok_or(PodTokenError::Signature)?;
        let keys = serde_json::from_str::<KeySet>(keys).map(|set| set.keys).unwrap_or_default();
        let mut keys =
            keys.into_iter().filter_map(|key| serde_json::from_value::<PublicKey>(key).ok());
        if !keys.any(|key| key.verify(signed.as_bytes(), &signature).is_some()) {
            return Err(PodTokenError::Signature);
        }
        let Claims { aud: [audience], exp, iat, place } = signed
            .split_once('.')
            .and_then(|(_header, claims)| json(claims))
            .ok_or(PodTokenError::Content)?;
        if now.as_secs() >= exp {
            return Err(PodTokenError::Expired);
        }
        let pod = place.pod.map(|pod| pod.name);
        let (account, account_uid) =
            place.serviceaccount.map(|account| (account.name, account.uid)).unzip();
        let account_uid = account_uid.unwrap_or_default();
        let life = Duration::from_secs(exp.saturating_sub(iat));
        Ok(Self {
            namespace: place.namespace,
            pod,
            account,
            account_uid,
            issued: iat,
            life,
            audience,
        })
    }
}

impl PublicKey {
    fn verify(&self, message: &[u8], signature: &[u8]) -> Option<()> {
        match self {
            Self::Rsa { n, e } => {
                let key = RsaPublicKeyComponents { n: decode(n)?, e: decode(e)? };
                key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature).ok()
            }
            Self::Curve { crv, x, y } => {
                let algorithm = match crv.as_str() {
                    "P-256" => &ECDSA_P256_SHA256_FIXED,
                    "P-384" => &ECDSA_P384_SHA384_FIXED,
                    _ => return None,
                };
                let uncompressed = [vec![4], decode(x)?, decode(y)?].concat();
                UnparsedPublicKey::new(algorithm, uncompressed).verify(message, signature).ok()
            }
        }
    }
}

fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}

fn json<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_slice(&decode(text)?).ok()
}

#[cfg(test)]
mod tests {
    use ringrift_support::issuer::Issuer;
    use serde_json::json;

    use super::*;

    const NOW: Duration = Duration::from_secs(1_000);

    #[test]
    fn a_token_names_its_pod_until_it_expires() {
        let issuer = Issuer::generate();
        let token = issuer.token("lab", "p-1", "pool");
        let keys = issuer.keys().to_string();
        assert!(has_form(&token));
        let PodToken { namespace, pod, audience, .. } =
            PodToken::check(&token, &keys, NOW).unwrap();
        assert_eq!([namespace, pod.unwrap(), audience], ["lab", "p-1", "pool"]);
        assert_eq!(PodToken::check(&token, &keys, Duration::MAX), Err(PodTokenError::Expired));
    }

    #[test]
    fn forged_tokens_and_tokens_without_a_namespace_are_refused() {
        let issuer = Issuer::generate();
        let check =
            |token: &str| PodToken::check(token, &issuer.keys().to_string(), NOW).unwrap_err();
        let ours = issuer.token("lab", "p", "pool");
        let theirs = issuer.token("other", "p", "pool");
        let (_, signature) = ours.rsplit_once('.').unwrap();
        let (content, _) = theirs.rsplit_once('.').unwrap();
        for forged in [
            format!("{content}.{signature}"),
            format!("{content}."),
            Issuer::generate().token("lab", "p", "pool"),
        ] {
            assert_eq!(check(&forged), PodTokenError::Signature);
        }
        assert_eq!(PodToken::check(&ours, "", NOW), Err(PodTokenError::Signature));
        let of_account = json!({ "aud": ["pool"], "exp": 9_999, "kubernetes.io": {} });
        assert_eq!(check(&issuer.sign(&of_account)), PodTokenError::Content);
    }

    #[test]
    fn fuzzed_tokens_claims_and_keys_are_read_or_refused() {
        let issuer = Issuer::generate();
        let token = issuer.token("lab", "p-1", "pool");
        let keys = issuer.keys().to_string();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        ringrift_support::fuzz::check(&[&token], 2_000, |bytes| {
            PodToken::check(&text(bytes), &keys, NOW).is_ok()
        });
        ringrift_support::fuzz::check(&[&keys], 2_000, |bytes| {
            PodToken::check(&token, &text(bytes), NOW).is_ok()
        });
        // Behind the signature, which refuses all changed tokens.
        let claims = token.split('.').nth(1).and_then(decode).unwrap();
        ringrift_support::fuzz::check(&[claims], 20_000, |bytes| {
            json::<Claims>(&URL_SAFE_NO_PAD.encode(bytes)).is_some()
        });
    }
}
