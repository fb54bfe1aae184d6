//! Sends notifications: the leader those of events, and each voter the news that there is no leader.
//!
//! [`ringrift_cluster::notifying`] decides, and the log has [the progress](ringrift_core::notify).

mod message;
mod post;

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ringrift_cluster::notifying::{Sent, Waiting, retry_pause};
use ringrift_consensus::Consensus;
use ringrift_core::command::{Command, FORMAT_WITH_NOTIFICATIONS};
use ringrift_core::event::Severity;
use ringrift_core::machine::Machine;
use ringrift_core::notify::{Delivery, DeliveryStep, NotifyChange};
use ringrift_core::time::Moment;
use ringrift_wire::notify::{ReceiverStatus, Receivers};

use self::message::Message;
use self::post::{Poster, Undelivered};
use crate::requests::failure::Failure;
use crate::requests::{Requests, convert};
use crate::settings::config::receivers::Receiver;

/// The time between two looks at the events.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The time without a leader after which each voter tells of it, and the longest pause between its tries.
const LEADERLESS: Duration = Duration::from_secs(60);
/// The time for the reply to a test. `ringrift notify test` itself waits a little longer.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The receivers of this agent.
pub struct Notifier {
    pub receivers: Vec<Receiver>,
    /// Notes take turns, so that parallel ones cannot pass their limit together.
    pub turn_of_note: tokio::sync::Mutex<()>,
    poster: Poster,
}

impl Notifier {
    pub fn new(receivers: Vec<Receiver>) -> Self {
        Self { receivers, turn_of_note: tokio::sync::Mutex::default(), poster: Poster::default() }
    }

    /// Serves each receiver by itself, so a slow one holds up no other. Ends only without receivers or without a replica.
    pub fn run<'a>(&'a self, requests: &'a Requests) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Some(consensus) = &requests.consensus {
                join_all(
                    self.receivers.iter().map(|receiver| self.serve(requests, consensus, receiver)),
                )
                .await;
            }
        })
    }

    async fn serve(&self, requests: &Requests, consensus: &Consensus, receiver: &Receiver) {
        let mut sent = Sent::default();
        let mut has_told = false;
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let leads = consensus.leadership().borrow().is_leader;
            let age = consensus.out_of_touch();
            let is_leaderless = age.is_some_and(|age| age >= LEADERLESS);
            if !std::mem::replace(&mut has_told, is_leaderless) && is_leaderless {
                self.raise_alarm(requests, consensus, receiver).await;
            } else if leads
                && age.is_none()
                && let Err(failure) = self.step(requests, receiver, &mut sent).await
            {
                tracing::debug!(?failure, receiver = %receiver.name, "cannot record the progress of a notification target");
            }
        }
    }

    /// Adds this leader's new receivers to the log. They get the events from then on.
    pub async fn enrol(&self, requests: &Requests) -> Result<(), Failure> {
        let new: Vec<Command> = requests.view_own(|machine| {
            let new = self
                .receivers
                .iter()
                .filter(|it| !machine.deliveries().receivers.contains_key(&it.name));
            new.map(|it| Command::Notify(NotifyChange::Add(it.name.clone()))).collect()
        })?;
        if new.is_empty() { Ok(()) } else { requests.commit_all(new).await.map(drop) }
    }

    async fn step(
        &self,
        requests: &Requests,
        receiver: &Receiver,
        sent: &mut Sent,
    ) -> Result<(), Failure> {
        let replica = requests.replica()?;
        let name = &receiver.name;
        let commit = |change| requests.commit(Command::Notify(change));
        let Some(delivery) = replica.read(|it| it.deliveries().receivers.get(name).cloned()) else {
            return self.enrol(requests).await;
        };
        let now = replica.next_moment();
        let wall = requests.clock.wall();
        let next = replica.read(|machine| {
            let is_quiet = now < machine.deliveries().quiet_until || receiver.is_quiet(wall);
            sent.next(
                &delivery,
                &Waiting::of(machine, delivery.done, u64::MAX, receiver.least),
                is_quiet,
                now,
            )
        });
        let Some(step) = next else { return Ok(()) };
        let take = |step, tries| {
            commit(NotifyChange::Step {
                receiver: name.clone(),
                seen: (delivery.done, tries),
                step,
            })
        };
        take(step.clone(), delivery.tries()).await?;
        let DeliveryStep::Begin(up_to) = step else { return Ok(()) };
        let message =
            replica.read(|machine| Message::of_events(machine, receiver, &delivery, up_to, now));
        let tries = delivery.tries().saturating_add(1);
        let chance = getrandom::u64().unwrap_or(0);
        let end = match self.poster.send(receiver, &message, requests.clock.wall()).await {
            Ok(()) => DeliveryStep::Delivered,
            Err(Undelivered { error, is_refused, asked }) => {
                tracing::warn!(receiver = %name, tries, error, "a notification was not delivered; it will be tried again");
                DeliveryStep::Failed { error, is_refused, pause: retry_pause(tries, asked, chance) }
            }
        };
        take(end, tries).await.map(drop)
    }

    /// Without a majority no event can be recorded, so this message goes past the log.
    async fn raise_alarm(&self, requests: &Requests, consensus: &Consensus, receiver: &Receiver) {
        if !consensus.status().voters.iter().any(|voter| voter.node_id == requests.node_id) {
            return;
        }
        let title =
            format!("{} has had no leader for a minute, and gets no work", requests.node_id);
        let mut message = direct(
            requests,
            Severity::Critical,
            &title,
            &requests.missing_majority().unwrap_or_default(),
        );
        for tries in 1..=u32::MAX {
            // The news is false as soon as there is a leader.
            if consensus.out_of_touch().is_none() {
                break;
            }
            let Err(Undelivered { error, is_refused, asked }) =
                self.poster.send(receiver, &message, requests.clock.wall()).await
            else {
                return;
            };
            tracing::warn!(receiver = %receiver.name, tries, error, "cannot deliver the no-leader alert");
            message.is_repeat |= !is_refused;
            tokio::time::sleep(
                Duration::from_millis(retry_pause(tries, asked, 0).0).min(LEADERLESS),
            )
            .await;
        }
    }

    /// Sends a message once, past the log.
    pub fn test<'a>(
        &'a self,
        requests: &'a Requests,
        receiver: &'a Receiver,
        severity: Severity,
        text: &'a str,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let message = direct(requests, severity, "This is a test", text);
            match tokio::time::timeout(
                TEST_TIMEOUT,
                self.poster.send(receiver, &message, requests.clock.wall()),
            )
            .await
            {
                Ok(end) => end.map_err(|it| it.error),
                Err(_late) => Err(format!("no reply within {} s", TEST_TIMEOUT.as_secs())),
            }
        })
    }

    /// The state of each receiver. `now` is replicated time.
    pub fn status(&self, machine: &Machine, now: Moment, wall: Moment) -> Receivers {
        let is_early = machine.format() < FORMAT_WITH_NOTIFICATIONS;
        let one = |receiver: &Receiver| {
            let delivery = machine.deliveries().receivers.get(&receiver.name);
            let waiting = |it: &Delivery| {
                Waiting::of(machine, it.done, u64::MAX, receiver.least).events.len() as u64
            };
            let failing =
                delivery.and_then(|it| it.outgoing.as_ref()).filter(|it| it.error.is_some());
            ReceiverStatus {
                name: receiver.name.to_string(),
                kind: serde_json::json!(receiver.kind).as_str().unwrap_or_default().to_owned(),
                severity: receiver.least.as_str().to_owned(),
                is_quiet: receiver.is_quiet(wall),
                waiting: delivery.map_or(0, waiting),
                delivered_at: delivery.and_then(|it| it.delivered_at).map(convert::unix_seconds),
                error: failing.and_then(|it| it.error.clone()).or_else(|| {
                    is_early.then(|| {
                        "notifications begin ten minutes after the last agent is upgraded"
                            .to_owned()
                    })
                }),
                retry_seconds: failing.map(|it| convert::seconds(it.retry_at.since(now))),
            }
        };
        let quiet_seconds = convert::seconds(machine.deliveries().quiet_until.since(now));
        Receivers { receivers: self.receivers.iter().map(one).collect(), quiet_seconds }
    }
}

fn direct(requests: &Requests, severity: Severity, title: &str, text: &str) -> Message {
    let cluster = requests.view_own(|machine| machine.cluster_id().to_owned()).unwrap_or_default();
    Message::direct(cluster, getrandom::u64().unwrap_or(0), severity, title, text)
}
