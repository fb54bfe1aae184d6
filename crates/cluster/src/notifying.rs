//! Decides which events a receiver of notifications gets, and when.
//!
//! Example: 212 tasks of a run die within a minute. Ten seconds after the first death, one message has the first 35. The other
//! 177 follow five minutes later, again in one message. A message always takes all events that wait, so one number says how
//! far a receiver is.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_core::event::{Event, EventKind, NOTE_BYTES_MAX, Recorded, Severity};
use ringrift_core::machine::Machine;
use ringrift_core::notify::{Delivery, DeliveryStep};
use ringrift_core::time::{Moment, Span};

/// The first event of a subject waits this long for others.
const GATHER: Span = Span::seconds(10);
/// The time between two messages for one kind and subject.
const SUBJECT_PAUSE: Span = Span::seconds(300);
/// The time between any two messages. Slack takes about one a second.
const MESSAGE_PAUSE: Span = Span(1_200);
/// A receiver gets so many messages in a row, and then one for each [`REFILL`].
const BURST: u64 = 20;
const REFILL: Span = Span::seconds(30);
/// The notes and verdicts of one message, and the size of the notes. Discord takes 6,000 characters, and other events need a
/// third of them.
const SINGLES_MAX: usize = 5;
const NOTES_BYTES_MAX: usize = 2 * NOTE_BYTES_MAX;
/// Notes within a time: as many as one receiver gets then. A full message has five notes or more than [`NOTE_BYTES_MAX`], so a
/// note of that size counts as five.
pub const NOTES_MAX: usize = 100;
/// That time.
pub const NOTES_WITHIN: Span = Span::seconds(600);
/// Unwanted events after which the log notes that they were passed over. The cluster keeps twenty times as many.
const UNWANTED_MAX: u64 = 1_000;
/// The pauses after the first failed tries. The last one repeats.
const RETRY_SECONDS: [u64; 5] = [5, 30, 120, 600, 3_600];
/// While a critical event waits, no pause is longer than this.
const CRITICAL_PAUSE: Span = Span::seconds(60);
/// A message is given up after this time, so that later ones get their turn. It must have had so many tries: the time may have
/// been a quiet one.
const TIMEOUT: Span = Span::seconds(24 * 3_600);
const TRIES_MIN: u32 = 20;

/// The events after a number that a receiver wants, in order.
#[derive(Debug)]
pub struct Waiting<'a> {
    /// The events.
    pub events: Vec<&'a Recorded>,
    /// Whether the cluster has forgotten some that came before them.
    pub has_gap: bool,
    /// The last number that was looked at.
    last: u64,
}

impl<'a> Waiting<'a> {
    /// The events with numbers above `after`, up to `up_to`. `least` is the lowest severity that the receiver wants.
    #[must_use]
    pub fn of(machine: &'a Machine, after: u64, up_to: u64, least: Severity) -> Self {
        let page = machine.events_where(after, usize::MAX, |event| is_wanted(event, least));
        let mut events = page.events;
        events.retain(|recorded| recorded.seq <= up_to);
        // A node that is back at once is worth no message.
        let mut gone = BTreeMap::new();
        let mut brief = BTreeSet::new();
        for recorded in &events {
            if let Event::NodeGone { node, claims: _ } = &recorded.event {
                gone.insert(node, *recorded);
            } else if let Event::NodeCame { node, is_back: true } = &recorded.event
                && let Some(went) =
                    gone.remove(node).filter(|went| recorded.at.since(went.at) < GATHER)
            {
                brief.extend([went.seq, recorded.seq]);
            }
        }
        events.retain(|recorded| !brief.contains(&recorded.seq));
        Self { events, has_gap: page.gap, last: page.next.min(up_to) }
    }

    /// The number of the last event that fits into one message.
    fn end_of_message(&self) -> u64 {
        let mut singles = 0;
        let mut bytes = 0;
        for recorded in self.events.iter().filter(|it| is_never_summed(&it.event)) {
            singles += 1;
            if let Event::Note(note) = &recorded.event {
                bytes += note.bytes();
            }
            if singles > SINGLES_MAX || bytes > NOTES_BYTES_MAX {
                return recorded.seq - 1;
            }
        }
        self.last
    }
}

/// Whether a message must name the event, however many others wait: a note, or a verdict.
#[must_use]
pub fn is_never_summed(event: &Event) -> bool {
    matches!(event.kind(), EventKind::Note | EventKind::OptimizationEnded) || event.is_own_verdict()
}

/// Whether the cluster has had so many notes lately that one more would hold up its alerts.
#[must_use]
pub fn has_too_many_notes(machine: &Machine, now: Moment) -> bool {
    let notes = machine.events(0, usize::MAX, &[EventKind::Note].into()).events;
    let places = |it: &&Recorded| match &it.event {
        Event::Note(note) => (note.bytes() * SINGLES_MAX).div_ceil(NOTE_BYTES_MAX).max(1),
        _ => 0,
    };
    notes.iter().rev().take_while(|it| now.since(it.at) < NOTES_WITHIN).map(places).sum::<usize>()
        >= NOTES_MAX
}

fn is_wanted(event: &Event, least: Severity) -> bool {
    match event.kind() {
        EventKind::Note
        | EventKind::ModelPromoted
        | EventKind::OptimizationEnded
        | EventKind::ClusterHealthy => true,
        EventKind::DataSafe => EventKind::DataAtRisk.facts().severity >= least,
        EventKind::NodeBack => EventKind::NodeGone.facts().severity >= least,
        EventKind::TermBegan
        | EventKind::LeaderElected
        | EventKind::AgentOnline
        | EventKind::QueueSet
        | EventKind::MembersChanged
        | EventKind::RunSubmitted => false,
        _ => event.is_own_verdict() || event.severity() >= least,
    }
}

/// The kind of an event, with its run, Training or node.
fn subject(event: &Event) -> (EventKind, String) {
    let name = match event {
        Event::RunEnded { run, .. }
        | Event::PairDiffers { run, .. }
        | Event::OfTraining { training: run, .. } => run.as_str(),
        Event::NodeGone { node, .. }
        | Event::NodeCame { node, .. }
        | Event::OnNode { node, .. } => node.as_str(),
        _ => "",
    };
    (event.kind(), name.into())
}

/// The leader's memory of the messages for one receiver. A new leader begins without it, and at worst sends sooner.
#[derive(Debug, Default)]
pub struct Sent {
    last: Moment,
    /// The time at which a whole burst is allowed again.
    rested_at: Moment,
    /// The subjects of the last five minutes. They are at most as many as events are kept.
    subjects: BTreeMap<(EventKind, String), Moment>,
}

impl Sent {
    /// The next step; `None` if there is none at this time. While `is_quiet`, only a critical event begins a message.
    pub fn next(
        &mut self,
        delivery: &Delivery,
        waiting: &Waiting<'_>,
        is_quiet: bool,
        now: Moment,
    ) -> Option<DeliveryStep> {
        let is_critical = waiting.events.iter().any(|it| it.event.severity() == Severity::Critical);
        let unwanted = waiting.events.first().map_or(waiting.last, |first| first.seq - 1);
        if delivery.outgoing.is_none()
            && !waiting.has_gap
            && unwanted.saturating_sub(delivery.done) >= UNWANTED_MAX
        {
            return Some(DeliveryStep::Skip(unwanted));
        }
        if now < self.last.after(MESSAGE_PAUSE) || is_quiet && !is_critical {
            return None;
        }
        let is_urgent = is_critical && now.since(self.last) >= CRITICAL_PAUSE;
        let up_to = match &delivery.outgoing {
            Some(outgoing) if now < outgoing.retry_at && !is_urgent => return None,
            Some(outgoing)
                if now.since(outgoing.since) > TIMEOUT && outgoing.tries >= TRIES_MIN =>
            {
                return Some(DeliveryStep::GiveUp);
            }
            Some(outgoing) => outgoing.up_to,
            None if is_critical || self.is_due(waiting, now) => self.begin(waiting, now),
            None => return None,
        };
        self.last = now;
        Some(DeliveryStep::Begin(up_to))
    }

    fn is_due(&self, waiting: &Waiting<'_>, now: Moment) -> bool {
        let is_due = |it: &&Recorded| {
            let is_rested = || {
                self.subjects
                    .get(&subject(&it.event))
                    .is_none_or(|told| now.since(*told) >= SUBJECT_PAUSE)
            };
            it.event.kind() == EventKind::Note || now.since(it.at) >= GATHER && is_rested()
        };
        self.rested_at.since(now) <= Span((BURST - 1) * REFILL.0)
            && (waiting.has_gap || waiting.events.iter().any(is_due))
    }

    fn begin(&mut self, waiting: &Waiting<'_>, now: Moment) -> u64 {
        let up_to = waiting.end_of_message();
        self.rested_at =
            self.rested_at.max(now).after(REFILL).min(now.after(Span(BURST * REFILL.0)));
        self.subjects.retain(|_, told| now.since(*told) < SUBJECT_PAUSE);
        let told = waiting.events.iter().take_while(|recorded| recorded.seq <= up_to);
        self.subjects.extend(told.map(|it| (subject(&it.event), now)));
        up_to
    }
}

/// The pause after so many failed tries. The receiver may have `asked` for one. Up to a fifth is added by `chance`, so that
/// several clusters do not return to one service at the same moment.
#[must_use]
pub fn retry_pause(tries: u32, asked: Option<Span>, chance: u64) -> Span {
    let [.., longest] = RETRY_SECONDS;
    let usual = RETRY_SECONDS.get(tries.saturating_sub(1) as usize).copied().unwrap_or(longest);
    // A receiver that always asks for no pause would fill the log.
    let least = Span::seconds(if asked.is_some() && tries <= 2 { 0 } else { usual });
    let pause = asked.unwrap_or_default().clamp(least, Span::seconds(longest));
    Span(pause.0 + chance % (pause.0 / 5 + 1))
}

#[cfg(test)]
mod tests;
