//! A client of the stream: one connection to the leader, shared by any number of tasks.
//!
//! A separate task owns the connection. It opens the connection when there is something to send, follows
//! redirects to the leader, and opens a new one if the old one breaks or is silent. If the connection of a
//! request breaks, the request is sent again if that is harmless. Otherwise it fails with
//! [`StreamError::Lost`], since it may or may not have taken effect.

mod dial;
mod driver;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use driver::Driver;
use ringrift_spec::id::Position;
use ringrift_wire::stream::message::{
    AddedWork, Answer, ClaimRenewal, ClaimedWork, Completion, Failing, Hold, NewWork, Operation,
    Outcome, Refused, RenewedClaims, Response, SessionStamp, WorkClaim,
};
use tokio::sync::{Semaphore, mpsc, oneshot};

/// Requests of one client without a response; further callers wait for a place.
pub const REQUESTS_MAX: usize = 4_096;
/// Default for the time that a request may take in addition to its own wait: several elections.
pub const PATIENCE_DEFAULT: Duration = Duration::from_secs(10);

/// The addresses of the agents, and the name of the client.
#[derive(Clone)]
pub struct Settings {
    /// `host:port` of the HTTP servers of some agents.
    pub addresses: Vec<String>,
    /// The cluster's token.
    pub token: Option<String>,
    /// Name in the agents' logs.
    pub name: String,
    /// Time that a request may take in addition to its own wait.
    pub patience: Duration,
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { addresses, token: _, name, patience } = self;
        write!(f, "Settings {{ addresses: {addresses:?}, name: {name:?}, patience: {patience:?} }}")
    }
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// The client cannot be set up.
    #[error("no stream can be opened: {0}")]
    Unusable(String),
    /// It was refused.
    #[error(transparent)]
    Refused(Box<Refused>),
    /// The connection broke after it was sent. It may or may not have taken effect.
    #[error(
        "the connection to {address} broke ({cause}); the request may or may not have taken effect"
    )]
    Lost {
        /// The address of the agent.
        address: String,
        /// The error.
        cause: String,
    },
    /// There was no reply in time. The request may or may not have taken effect.
    #[error("no reply in {patience:?} ({obstacle}); the request may or may not have taken effect")]
    Late {
        /// How long it was waited for.
        patience: Duration,
        /// The last obstacle.
        obstacle: String,
    },
    /// The reply does not match the request: the agent has another version, or an error.
    #[error("the agent's reply does not match the request: {0}")]
    Foreign(String),
}

/// A reply and the position in the log that it reflects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct At<T> {
    /// The place in the log.
    pub position: Position,
    /// The reply.
    pub value: T,
}

/// A client of the stream. Cheap to clone; all clones share one connection, which ends with the last.
#[derive(Debug, Clone)]
pub struct StreamClient {
    calls: mpsc::Sender<Call>,
    places: Arc<Semaphore>,
    patience: Duration,
    obstacle: Arc<LastFailure>,
}

/// A request on its way through the client.
#[derive(Debug)]
struct Call {
    operation: Operation,
    session: Option<SessionStamp>,
    answer: oneshot::Sender<Result<Response, StreamError>>,
    /// Number of agents that replied that they are not the leader.
    redirects: u32,
}

impl Call {
    /// In a session, a repeat gets the first reply again. Without one, it depends on the operation.
    fn repeats_harmlessly(&self) -> bool {
        self.session.is_some() || self.operation.repeats_harmlessly()
    }
}

/// The last obstacle to a reply, for error texts.
#[derive(Debug, Default)]
struct LastFailure(Mutex<String>);

impl LastFailure {
    fn set(&self, text: String) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = text;
    }

    fn read(&self) -> String {
        let text = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if text.is_empty() { "the agent is slow".to_owned() } else { text }
    }
}

impl StreamClient {
    /// Creates a client. It connects with the first request. It needs a tokio runtime.
    ///
    /// # Errors
    /// [`StreamError::Unusable`] when there is no address or no TCP stack.
    pub fn new(settings: Settings) -> Result<Self, StreamError> {
        let patience = settings.patience;
        let obstacle = Arc::new(LastFailure::default());
        let (calls, waiting) = mpsc::channel(REQUESTS_MAX);
        let driver = Driver::new(settings, waiting, Arc::clone(&obstacle))?;
        tokio::spawn(driver.run());
        let places = Arc::new(Semaphore::new(REQUESTS_MAX));
        Ok(Self { calls, places, patience, obstacle })
    }

    /// Sends one request and waits for its response.
    ///
    /// # Errors
    /// As [`StreamError`] says; refusals are errors too.
    pub async fn call(&self, operation: Operation) -> Result<At<Answer>, StreamError> {
        let At { position, value } = self.ask(None, operation).await?;
        let value = value.map_err(|refused| StreamError::Refused(Box::new(refused)))?;
        Ok(At { position, value })
    }

    /// Like [`StreamClient::call`], but returns refusals as replies, which have a position in the log too.
    /// A request may belong to a session. Then it gets its first reply again if it is repeated, so the
    /// client repeats it automatically if the connection breaks. Claims in a session do not wait.
    /// Heartbeats and completions need no session, since they may always be repeated.
    ///
    /// # Errors
    /// As [`StreamError`] says; it was refused only when no stream could be opened.
    pub async fn ask(
        &self,
        session: Option<SessionStamp>,
        operation: Operation,
    ) -> Result<At<Result<Answer, Refused>>, StreamError> {
        let wait = match &operation {
            Operation::Claim(claim) => Duration::from_millis(claim.wait_ms),
            Operation::Add(_)
            | Operation::Start(_)
            | Operation::Heartbeat(_)
            | Operation::Complete(_)
            | Operation::Fail(_)
            | Operation::Ping
            | Operation::OpenSession => Duration::ZERO,
        };
        let patience = self.patience.saturating_add(wait);
        let exchange = async {
            let ended = || StreamError::Unusable("the client's task has ended".to_owned());
            let _place = self.places.acquire().await.map_err(|_closed| ended())?;
            let (answer, answered) = oneshot::channel();
            let call = Call { operation, session, answer, redirects: 0 };
            self.calls.send(call).await.map_err(|_closed| ended())?;
            answered.await.map_err(|_closed| ended())?
        };
        let Ok(outcome) = tokio::time::timeout(patience, exchange).await else {
            return Err(StreamError::Late { patience, obstacle: self.obstacle.read() });
        };
        let Response { number: _, position, outcome } = outcome?;
        match outcome {
            Outcome::Done(answer) => Ok(At { position, value: Ok(answer) }),
            Outcome::Refused(refused) => Ok(At { position, value: Err(refused) }),
            Outcome::NotLeader { .. } => Err(StreamError::Foreign("not the leader".to_owned())),
        }
    }

    /// Adds items, all of them or none.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn add(&self, items: Vec<NewWork>) -> Result<At<Vec<AddedWork>>, StreamError> {
        self.pick(Operation::Add(items), |answer| match answer {
            Answer::Added(added) => Ok(added),
            other => Err(other),
        })
        .await
    }

    /// Claims work, or waits for some.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn claim(&self, claim: WorkClaim) -> Result<At<Vec<ClaimedWork>>, StreamError> {
        self.pick(Operation::Claim(claim), |answer| match answer {
            Answer::Claimed(items) => Ok(items),
            other => Err(other),
        })
        .await
    }

    /// Reports the start of an attempt.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn start(&self, hold: Hold) -> Result<At<()>, StreamError> {
        self.pick(Operation::Start(hold), |answer| match answer {
            Answer::Started => Ok(()),
            other => Err(other),
        })
        .await
    }

    /// Renews claims.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn heartbeat(
        &self,
        heartbeat: ClaimRenewal,
    ) -> Result<At<RenewedClaims>, StreamError> {
        self.pick(Operation::Heartbeat(heartbeat), |answer| match answer {
            Answer::Renewed(renewed) => Ok(renewed),
            other => Err(other),
        })
        .await
    }

    /// Completes items, each independently. Returns `None` for each accepted one, or the reason for
    /// refusing it.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn complete(
        &self,
        completions: Vec<Completion>,
    ) -> Result<At<Vec<Option<Refused>>>, StreamError> {
        self.pick(Operation::Complete(completions), |answer| match answer {
            Answer::Completed(outcomes) => Ok(outcomes),
            other => Err(other),
        })
        .await
    }

    /// Reports a failed attempt. Returns the Unix time of the next attempt in milliseconds, or `None`.
    ///
    /// # Errors
    /// As [`StreamError`] says.
    pub async fn fail(&self, failing: Failing) -> Result<At<Option<u64>>, StreamError> {
        self.pick(Operation::Fail(failing), |answer| match answer {
            Answer::Failed { retry_at_ms } => Ok(retry_at_ms),
            other => Err(other),
        })
        .await
    }

    async fn pick<T>(
        &self,
        operation: Operation,
        pick: impl FnOnce(Answer) -> Result<T, Answer>,
    ) -> Result<At<T>, StreamError> {
        let At { position, value } = self.call(operation).await?;
        let value = pick(value).map_err(|other| StreamError::Foreign(format!("{other:?}")))?;
        Ok(At { position, value })
    }
}
