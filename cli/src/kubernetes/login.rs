//! Self-service: a person acts for a namespace, with a short-lived token that only their role can obtain.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_trust::Trust;
use ringrift_trust::pin::Pin;
use ringrift_wire::access::AuthorityPins;
use ringrift_wire::pool::{EDIT_ACCOUNT, USER_TOKEN_SECONDS_MAX, VIEW_ACCOUNT};

use super::Kubectl;
use crate::connection::{CALL_TIMEOUT, TUNNEL_ROUNDS};
use crate::output::Failure;

/// Several renewals may fail before a token ends.
const RENEWAL_PERIOD: Duration = Duration::from_secs(USER_TOKEN_SECONDS_MAX / 5);

pub(crate) struct Login {
    kubectl: Kubectl,
    audience: String,
    account: &'static str,
    token: String,
}

impl Login {
    /// Takes the strongest account that the API server allows in the namespace.
    pub(crate) fn new(kubectl: &Kubectl, audience: String) -> Result<Self, Failure> {
        let mut login = Self {
            kubectl: kubectl.clone(),
            audience,
            account: EDIT_ACCOUNT,
            token: String::new(),
        };
        let mut token = login.request();
        if token.as_ref().is_err_and(|it| it.message.contains("not found")) {
            let _another_may_be_faster = kubectl.ask(&["create", "serviceaccount", EDIT_ACCOUNT]);
            token = login.request();
        }
        if token.is_err() {
            login.account = VIEW_ACCOUNT;
            token = login.request();
        }
        login.token = token.map_err(|Failure { message, .. }| {
            let remedy = if message.contains("not found") {
                "the namespace has had no run yet"
            } else {
                "name a namespace with -n in which you have the role edit or view"
            };
            Failure::failed(format!("{remedy}: {message}"))
        })?;
        Ok(login)
    }

    fn request(&self) -> Result<String, Failure> {
        let life = format!("--duration={USER_TOKEN_SECONDS_MAX}s");
        Ok(self
            .kubectl
            .ask(&["create", "token", self.account, "--audience", &self.audience, &life])?
            .trim()
            .to_owned())
    }

    /// A client that keeps its token fresh. It pins the voters, since another program could take the port of a broken tunnel.
    pub(crate) async fn client(self, addresses: &[String]) -> Result<Client, Failure> {
        let plain = Client::new(addresses, None, CALL_TIMEOUT)?.persisting(TUNNEL_ROUNDS);
        let AuthorityPins { pins } = plain.get("/ca/pins").await?;
        let trust =
            Trust::of_authorities(&Vec::from_iter(pins.iter().filter_map(|it| Pin::parse(it))));
        let trust = trust.map_err(|error| Failure::failed(error.to_string()))?;
        let client = Client::of_pod(addresses, Some(&trust), self.token.clone(), CALL_TIMEOUT)?;
        let renewed = client.clone();
        std::thread::spawn(move || {
            loop {
                std::thread::sleep(RENEWAL_PERIOD);
                self.request().into_iter().for_each(|token| renewed.replace_token(token));
            }
        });
        Ok(client)
    }
}
