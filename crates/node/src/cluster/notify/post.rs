//! Posts a message to a receiver, signed as Standard Webhooks 1.0 says.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Client, Response, Url};
use ring::hmac;
use ringrift_core::time::{Moment, Span};
use tokio::sync::OnceCell;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::message::Message;
use crate::requests::convert;
use crate::settings::config::receivers::{Receiver, ReceiverKind};

/// The time for a reply. Standard Webhooks allows 15 to 30 s.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A failed try.
pub(super) struct Undelivered {
    /// It never has the address.
    pub(super) error: String,
    /// Whether the receiver has certainly not taken the message.
    pub(super) is_refused: bool,
    /// The pause that it asked for.
    pub(super) asked: Option<Span>,
}

/// The client is made for the first message, so an agent without one reads no certificates.
#[derive(Default)]
pub(super) struct Poster(OnceCell<Client>);

/// `SSL_CERT_FILE` and `HTTPS_PROXY` count.
fn client() -> Result<Client, Box<dyn std::error::Error + Send + Sync>> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(ringrift_trust::gateway::public_authorities());
    let tls = ClientConfig::builder_with_provider(ringrift_trust::provider());
    let tls = tls
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let builder =
        Client::builder().tls_backend_preconfigured(tls).user_agent("RingRift").timeout(TIMEOUT);
    // A kept connection that the receiver has closed would look like a lost reply.
    Ok(builder.redirect(Policy::none()).pool_max_idle_per_host(0).build()?)
}

impl Poster {
    pub(super) async fn send(
        &self,
        receiver: &Receiver,
        message: &Message,
        wall: Moment,
    ) -> Result<(), Undelivered> {
        let client = self.0.get_or_try_init(async || client()).await;
        let client = client.map_err(|error| Undelivered {
            error: format!("cannot set TLS up: {error}"),
            is_refused: true,
            asked: None,
        })?;
        let mut url = receiver.url.clone();
        let body = message.body(receiver, wall).to_string();
        let seconds = wall.0 / 1_000;
        if receiver.kind == ReceiverKind::Discord {
            adapt_for_discord(&mut url);
        }
        let form = if receiver.kind == ReceiverKind::Cloudevents {
            "application/cloudevents+json"
        } else {
            "application/json"
        };
        let mut request = client
            .post(url)
            .header(CONTENT_TYPE, form)
            .header("webhook-id", &message.id)
            .header("webhook-timestamp", seconds);
        if !receiver.keys.is_empty() {
            request = request.header(
                "webhook-signature",
                signatures(&receiver.keys, &format!("{}.{seconds}.{body}", message.id)),
            );
        }
        match request.body(body).send().await {
            Ok(reply) if reply.status().is_success() => Ok(()),
            Ok(reply) => Err(refusal(&reply)),
            Err(error) => {
                let is_refused = error.is_connect();
                let error = error.without_url();
                let causes =
                    std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
                let cause = causes.last().map(ToString::to_string).unwrap_or_default();
                Err(Undelivered { error: format!("no reply: {cause}"), is_refused, asked: None })
            }
        }
    }
}

fn adapt_for_discord(url: &mut Url) {
    // Before version 8, and without a version, `Retry-After` is in milliseconds.
    let old = ["/api/webhooks/", "/api/v6/webhooks/", "/api/v7/webhooks/"];
    if let Some(rest) = old.iter().find_map(|prefix| url.path().strip_prefix(prefix)) {
        let path = format!("/api/v10/webhooks/{rest}");
        url.set_path(&path);
    }
    // Without it, Discord also confirms a message that it does not keep.
    url.query_pairs_mut().append_pair("wait", "true");
}

fn signatures(keys: &[Vec<u8>], text: &str) -> String {
    let sign = |key: &Vec<u8>| {
        format!(
            "v1,{}",
            BASE64_STANDARD
                .encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()))
        )
    };
    Vec::from_iter(keys.iter().map(sign)).join(" ")
}

/// The body of the reply is left out, since it may quote the address.
fn refusal(reply: &Response) -> Undelivered {
    let status = reply.status();
    let advice = match status.as_u16() {
        300..400 => "; give the address that it leads to",
        400 => "; check the kind of the notification target",
        401 | 403 | 404 | 410 => "; the webhook may have been deleted, so make a new one",
        _ => "",
    };
    let asked = reply
        .headers()
        .get(RETRY_AFTER)
        .and_then(|value| convert::span("", value.to_str().ok()?.parse().ok()?).ok());
    // A server may fail or redirect after it has taken the message.
    Undelivered {
        error: format!("the reply was {status}{advice}"),
        is_refused: status.is_client_error(),
        asked,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_is_that_of_the_standards_example() {
        let key = BASE64_STANDARD.decode("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let text = r#"msg_p5jXN8AQM9LWM0D4loKWxJek.1614265330.{"test": 2432232314}"#;
        assert_eq!(signatures(&[key], text), "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }

    #[test]
    fn discord_is_asked_by_a_version_that_counts_in_seconds() {
        for version in ["", "/v6", "/v10"] {
            let given = format!("https://discord.invalid/api{version}/webhooks/1/a?thread_id=2");
            let mut url = given.parse().unwrap();
            adapt_for_discord(&mut url);
            let expected = "https://discord.invalid/api/v10/webhooks/1/a?thread_id=2&wait=true";
            assert_eq!(url.as_str(), expected);
        }
    }
}
