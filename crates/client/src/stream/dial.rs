//! Finding the leader and opening a stream to it.

use std::time::Duration;

use bytes::BytesMut;
use reqwest::header::{CONNECTION, UPGRADE};
use reqwest::{StatusCode, Upgraded};
use ringrift_wire::problem::Problem;
use ringrift_wire::stream::message::{Hello, Host, Refused, Welcome};
use ringrift_wire::stream::{self, MAGIC, PROTOCOL, RESPONSE_FRAME_BYTES_MAX, frame};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Settings, StreamError};
use crate::connect::{self, root_cause};

/// A machine that vanished does not refuse a connection; it stays silent.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Upgrade and greeting together. An agent that knows no leader holds its welcome back for up to a
/// second, in the hope of one.
const GREETING_TIMEOUT: Duration = Duration::from_secs(3);
/// Pauses between attempts that got nowhere; the last one stays.
const PAUSES_MS: [u64; 6] = [0, 5, 10, 20, 50, 100];

/// An open stream.
pub(super) struct Open {
    pub(super) address: String,
    pub(super) host: Host,
    pub(super) io: Upgraded,
    /// Bytes that arrived after the welcome.
    pub(super) inbox: BytesMut,
}

/// Why there is no stream.
pub(super) enum DialError {
    /// A problem that another attempt may solve, perhaps with another agent.
    Passing(String),
    /// The agent refuses this client: asking again is of no use.
    Refused(Refused),
}

/// Decides where to look for the leader next.
pub(super) struct Dialer {
    settings: Settings,
    http: reqwest::Client,
    /// The next of the given addresses.
    turn: usize,
    /// The reported address of the leader.
    hint: Option<String>,
    /// An address that did not reply. Agents that still consider it the leader will look for another one.
    silent: Option<String>,
    /// Attempts since a leader was found.
    attempts: usize,
}

impl Dialer {
    pub(super) fn new(settings: Settings) -> Result<Self, StreamError> {
        if settings.addresses.is_empty() {
            return Err(StreamError::Unusable("no address was given".to_owned()));
        }
        let unusable = |error: &dyn std::fmt::Display| StreamError::Unusable(error.to_string());
        let trust = connect::trust(settings.token.as_deref()).map_err(|error| unusable(&error))?;
        let http = connect::http(trust.as_ref()).map_err(|error| unusable(&error))?;
        let http = http.connect_timeout(CONNECT_TIMEOUT).http1_only().build();
        let http = http.map_err(|error| unusable(&error))?;
        let token = trust.map(|trust| trust.secrets().token().to_owned());
        let settings = Settings { token, ..settings };
        Ok(Self { settings, http, turn: 0, hint: None, silent: None, attempts: 0 })
    }

    /// An agent reported the leader.
    pub(super) fn hint(&mut self, leader: Option<String>) {
        self.hint = leader;
    }

    /// The connection to this address broke.
    pub(super) fn lost(&mut self, address: &str) {
        self.silent = Some(address.to_owned());
    }

    /// Makes one attempt, after a pause if the previous ones failed.
    pub(super) async fn attempt(&mut self) -> Result<Open, DialError> {
        let [.., longest] = PAUSES_MS;
        let pause = PAUSES_MS.get(self.attempts).copied().unwrap_or(longest);
        self.attempts = self.attempts.saturating_add(1);
        if pause > 0 {
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        let address = self.hint.take().unwrap_or_else(|| self.next_address());
        let opened = tokio::time::timeout(GREETING_TIMEOUT, self.open(&address)).await;
        let opened = opened
            .unwrap_or_else(|_late| Err(DialError::Passing(format!("{address}: no greeting"))));
        match opened {
            Ok(open) if open.host.leads => {
                self.attempts = 0;
                self.silent = None;
                Ok(open)
            }
            Ok(open) => {
                let Host { node_id, cluster_id: _, leads: _, leader, requests_max: _ } = open.host;
                let text = match &leader {
                    Some(leader) => format!("{node_id} says that {leader} leads"),
                    None => format!("{node_id} knows no leader"),
                };
                self.hint = leader.filter(|leader| *leader != address);
                Err(DialError::Passing(text))
            }
            Err(obstacle) => {
                self.silent = Some(address);
                Err(obstacle)
            }
        }
    }

    fn next_address(&mut self) -> String {
        let at = self.turn % self.settings.addresses.len().max(1);
        self.turn = self.turn.wrapping_add(1);
        self.settings.addresses.get(at).cloned().unwrap_or_default()
    }

    async fn open(&self, address: &str) -> Result<Open, DialError> {
        let passing = |error: &(dyn std::error::Error + 'static)| {
            DialError::Passing(format!("{address}: {}", root_cause(error)))
        };
        let mut io = self.upgrade(address).await?;
        let hello = Hello {
            magic: MAGIC,
            protocol: PROTOCOL,
            client: self.settings.name.clone(),
            silent: self.silent.clone().filter(|silent| silent != address),
        };
        let mut outbox = Vec::new();
        frame::push(&mut outbox, &hello, stream::REQUEST_FRAME_BYTES_MAX)
            .map_err(|error| passing(&error))?;
        io.write_all(&outbox).await.map_err(|error| passing(&error))?;
        let mut inbox = BytesMut::new();
        // Ends with the first frame, whose length is bounded, or with the greeting's patience.
        let (welcome, behind) = loop {
            let split = frame::split(&inbox, RESPONSE_FRAME_BYTES_MAX);
            if let Some((message, rest)) = split.map_err(|error| passing(&error))? {
                let welcome = frame::decode("a welcome", message);
                break (welcome.map_err(|error| passing(&error))?, rest.len());
            }
            if io.read_buf(&mut inbox).await.map_err(|error| passing(&error))? == 0 {
                return Err(DialError::Passing(format!("{address}: closed without a welcome")));
            }
        };
        let inbox = inbox.split_off(inbox.len().saturating_sub(behind));
        match welcome {
            Welcome::Accepted(host) => Ok(Open { address: address.to_owned(), host, io, inbox }),
            Welcome::Refused(refused) if refused.retry_after_ms.is_some() => {
                Err(DialError::Passing(format!("{address}: {refused}")))
            }
            Welcome::Refused(refused) => Err(DialError::Refused(refused)),
        }
    }

    async fn upgrade(&self, address: &str) -> Result<Upgraded, DialError> {
        let passing = |error: reqwest::Error| {
            DialError::Passing(format!("{address}: {}", root_cause(&error)))
        };
        let url = connect::url(address, self.settings.token.is_some());
        let mut request = self.http.get(format!("{url}{}", stream::PATH));
        request = request.header(CONNECTION, "upgrade").header(UPGRADE, stream::UPGRADE);
        if let Some(token) = &self.settings.token {
            request = request.bearer_auth(token);
        }
        let response = request.send().await.map_err(passing)?;
        let status = response.status();
        if status == StatusCode::SWITCHING_PROTOCOLS {
            return response.upgrade().await.map_err(passing);
        }
        let body = response.bytes().await.map_err(passing)?;
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) if status.is_server_error() || problem.retry_after_seconds.is_some() => {
                Err(DialError::Passing(format!("{address}: {problem}")))
            }
            Ok(problem) => Err(DialError::Refused(problem.into())),
            Err(_foreign) => Err(DialError::Passing(format!("{address} answered {status}"))),
        }
    }
}
