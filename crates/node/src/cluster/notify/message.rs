//! A message, and its form for each kind of receiver.
//!
//! Each note is a card of its own. All other events share one card. Its title is the gravest of them, and it has a few sentences for each kind and the number of the rest.

use std::collections::BTreeMap;

use ringrift_cluster::notifying::{Waiting, is_never_summed};
use ringrift_core::event::{Event, EventKind, Note, Recorded, Severity};
use ringrift_core::machine::Machine;
use ringrift_core::notify::Delivery;
use ringrift_core::time::{Moment, Span};
use ringrift_wire::event::Event as WireEvent;
use serde_json::{Value, json};

use crate::requests::convert;
use crate::settings::config::receivers::{Receiver, ReceiverKind};

/// The sentences of the shared card, if there are few kinds, and their bytes together. Notes take up to 4,000 of Discord's 6,000.
const SENTENCES_MAX: usize = 10;
const SENTENCES_BYTES_MAX: usize = 1_500;
/// Bytes of a card's title. Discord takes 256 characters.
const TITLE_BYTES_MAX: usize = 200;
/// A message says its age from here on.
const OLD: Span = Span::seconds(3_600);

#[derive(Debug, Default)]
pub(super) struct Message {
    /// The same for each try.
    pub(super) id: String,
    cluster: String,
    /// Whether an earlier try may have arrived.
    pub(super) is_repeat: bool,
    age: Span,
    cards: Vec<Card>,
    /// The number of the event before its first one, and that of its last one.
    range: Option<[u64; 2]>,
    /// The events that the cards name, and the number of all of each kind.
    events: Vec<WireEvent>,
    counts: BTreeMap<&'static str, usize>,
}

#[derive(Debug)]
struct Card {
    severity: Severity,
    title: String,
    text: String,
    fields: BTreeMap<String, String>,
    /// The path of its page.
    path: String,
}

impl Card {
    fn new(severity: Severity, title: &str, text: String) -> Self {
        Self {
            severity,
            title: cut(title, TITLE_BYTES_MAX),
            text,
            fields: BTreeMap::new(),
            path: "/ui/events".to_owned(),
        }
    }

    const fn colour(&self) -> u32 {
        match self.severity {
            Severity::Info => 0x12_57_a0,
            Severity::Warning => 0xff_d6_5c,
            Severity::Error | Severity::Critical => 0xb3_20_1a,
        }
    }
}

fn cut(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        text.to_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(bytes)])
    }
}

/// The end of a run has the figures of that run, as long as it is kept. A task has the name that people know.
fn sentence(machine: &Machine, recorded: &Recorded, event: &WireEvent) -> String {
    match &recorded.event {
        Event::RunEnded { run, outcome }
            if let Some(run) = machine.run(run).filter(|it| {
                it.submitted <= recorded.at && it.outcome.as_ref() == Some(outcome)
            }) =>
        {
            format!("{}: {}", run.id, convert::run::status(machine, run, &[]).message)
        }
        Event::ItemDied { .. }
            if let (Some(item), Some(task)) =
                (event.data["work_id"].as_str(), event.data["task"].as_str()) =>
        {
            event.message.replacen(item, task, 1)
        }
        _ => event.message.clone(),
    }
}

impl Message {
    /// A message that is no event.
    pub(super) fn direct(
        cluster: String,
        number: u64,
        severity: Severity,
        title: &str,
        text: &str,
    ) -> Self {
        let cards = vec![Card::new(severity, title, cut(text, SENTENCES_BYTES_MAX))];
        Self { id: format!("{cluster}-{number:016x}"), cluster, cards, ..Self::default() }
    }

    /// The message for the events up to a number. `delivery` is the state before this try.
    pub(super) fn of_events(
        machine: &Machine,
        receiver: &Receiver,
        delivery: &Delivery,
        up_to: u64,
        now: Moment,
    ) -> Self {
        let range = [delivery.done, up_to];
        let cluster = machine.cluster_id().to_owned();
        let Waiting { events, has_gap, .. } =
            Waiting::of(machine, delivery.done, up_to, receiver.least);
        let mut message = Self {
            id: format!("{cluster}-{}-{}-{up_to}", receiver.name, delivery.done),
            cluster,
            is_repeat: delivery.may_have_arrived(),
            age: events.first().map(|first| now.since(first.at)).unwrap_or_default(),
            range: Some(range),
            ..Self::default()
        };
        let mut kinds: BTreeMap<_, Vec<&Recorded>> = BTreeMap::new();
        for recorded in events {
            *message.counts.entry(recorded.event.kind().facts().word).or_default() += 1;
            if let Event::Note(note) = &recorded.event {
                let Note { event_type: _, title, message: text, severity, details } = &**note;
                message.cards.push(Card {
                    fields: details.clone(),
                    ..Card::new(*severity, title, text.clone())
                });
                message.events.push(convert::event::one(machine, recorded));
            } else {
                let own = is_never_summed(&recorded.event).then_some(recorded.seq);
                kinds.entry((recorded.event.kind(), own)).or_default().push(recorded);
            }
        }
        message.add_shared_card(machine, kinds);
        // Without cards, the receiver was given a higher severity between two tries.
        if has_gap || message.cards.is_empty() {
            let text =
                "`ringrift status` and `ringrift ls --all` show the present state.".to_owned();
            message.cards.push(Card::new(
                Severity::Warning,
                "Some events could not be sent, and are no longer kept",
                text,
            ));
        }
        message
    }

    /// An event that must be named is a kind of its own.
    fn add_shared_card(
        &mut self,
        machine: &Machine,
        kinds: BTreeMap<(EventKind, Option<u64>), Vec<&Recorded>>,
    ) {
        let each = (SENTENCES_MAX / kinds.len().max(1)).max(1);
        let bytes = SENTENCES_BYTES_MAX
            / kinds.values().map(|events| events.len().min(each)).sum::<usize>().max(1);
        let mut lines = Vec::new();
        for mut events in kinds.into_values() {
            events.sort_by_key(|it| std::cmp::Reverse((it.event.severity(), it.seq)));
            for (at, recorded) in events.iter().take(each).enumerate() {
                let event = convert::event::one(machine, recorded);
                let rest = events.len().saturating_sub(each);
                let more = if at + 1 == each && rest > 0 {
                    format!(" (and {rest} more)")
                } else {
                    String::new()
                };
                lines.push((
                    *recorded,
                    cut(&sentence(machine, recorded, &event), bytes.saturating_sub(more.len()))
                        + &more,
                    event,
                ));
            }
        }
        lines.sort_by_key(|(recorded, _, _)| recorded.seq);
        let Some((gravest, first, event)) =
            lines.iter().max_by_key(|(recorded, _, _)| recorded.event.severity())
        else {
            return;
        };
        let severity = gravest.event.severity();
        let all = Vec::from_iter(lines.iter().map(|(_, line, _)| line.as_str()));
        let text = if all.len() == 1 && first.len() <= TITLE_BYTES_MAX {
            String::new()
        } else {
            all.join("\n")
        };
        let mut card = Card::new(severity, first, text);
        if let Some(path) = ringrift_web::pages::events::subject(event) {
            card.path = path;
        }
        self.cards.push(card);
        self.events.extend(lines.into_iter().map(|(_, _, event)| event));
    }

    fn gravest(&self) -> Option<&Card> {
        self.cards.iter().rev().max_by_key(|card| card.severity)
    }

    /// The line that a phone shows.
    fn headline(&self) -> String {
        let again = if self.is_repeat { "[again] " } else { "" };
        let age = if self.age >= OLD {
            format!(" ({} h ago)", self.age.0 / OLD.0)
        } else {
            String::new()
        };
        let (severity, title) =
            self.gravest().map_or(("", ""), |card| (card.severity.as_str(), &card.title));
        format!("{again}RingRift {severity}: {title}{age}")
    }

    /// The body of the request.
    pub(super) fn body(&self, receiver: &Receiver, wall: Moment) -> Value {
        let link =
            |card: &Card| receiver.pages.as_ref().map(|pages| format!("{pages}{}", card.path));
        let time = convert::event::rfc3339(convert::unix_seconds(wall));
        let mut body = match receiver.kind {
            ReceiverKind::Slack => json!({
                "text": for_slack(&self.headline()),
                "attachments": Vec::from_iter(self.cards.iter().map(|card| json!({
                    "color": format!("#{:06x}", card.colour()),
                    "title": for_slack(&card.title),
                    "title_link": link(card),
                    "text": for_slack(&card.text),
                    "fields": Vec::from_iter(card.fields.iter().map(|(name, value)| json!({ "title": for_slack(name), "value": for_slack(value), "short": true }))),
                }))),
            }),
            ReceiverKind::Discord => json!({
                "username": "RingRift",
                "content": for_discord(&self.headline()),
                "allowed_mentions": { "parse": [] },
                "embeds": Vec::from_iter(self.cards.iter().enumerate().map(|(at, card)| json!({
                    "color": card.colour(),
                    "title": card.title,
                    // Discord shows only one of the cards that have the same address.
                    "url": link(card).filter(|url| suits_discord(url)).map(|url| format!("{url}#{at}")),
                    "description": Some(for_discord(&card.text)).filter(|text| !text.trim().is_empty()),
                    "fields": Vec::from_iter(card.fields.iter().map(|(name, value)| json!({ "name": name, "value": if value.trim().is_empty() { "-".to_owned() } else { for_discord(value) }, "inline": true }))),
                }))),
            }),
            ReceiverKind::Webhook => {
                json!({ "type": "ringrift.message", "timestamp": time, "data": self.data() })
            }
            ReceiverKind::Cloudevents => {
                convert::event::envelope(&self.cluster, &self.id, "message", &time, self.data())
            }
        };
        for cards in ["attachments", "embeds"] {
            let cards = body.get_mut(cards).and_then(Value::as_array_mut).into_iter().flatten();
            cards
                .filter_map(Value::as_object_mut)
                .for_each(|card| card.retain(|_, value| !value.is_null()));
        }
        body
    }

    /// For programs. `subject` and `text` make a mail.
    fn data(&self) -> Value {
        let text = |card: &Card| {
            let fields = card.fields.iter().map(|(name, value)| format!("\n{name}: {value}"));
            format!("{}\n{}", card.title, card.text).trim_end().to_owned()
                + &fields.collect::<String>()
        };
        json!({
            "cluster_id": self.cluster,
            "again": self.is_repeat,
            "severity": self.gravest().map(|card| card.severity.as_str()),
            "subject": self.headline().replace(char::is_control, " "),
            "text": Vec::from_iter(self.cards.iter().map(text)).join("\n\n"),
            "after": self.range.map(|[after, _]| after),
            "up_to": self.range.map(|[_, up_to]| up_to),
            "counts": self.counts,
            "events": self.events,
        })
    }
}

/// Without this, a model with the name `<!channel>` would wake everybody.
fn for_slack(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Without this, the error of a task could be a link that hides its address.
fn for_discord(text: &str) -> String {
    text.replace("](", "]（")
}

/// Discord refuses the whole message if the host of a link has no dot.
fn suits_discord(link: &str) -> bool {
    reqwest::Url::parse(link)
        .is_ok_and(|url| url.host_str().is_some_and(|host| host.trim_matches('.').contains('.')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discord_gets_links_only_to_hosts_with_a_dot() {
        let hosts = ["gpu-1:8770", "localhost", "[::1]", "gpu-1.lab.invalid", "10.0.0.1:8770"];
        let suits = hosts.map(|host| suits_discord(&format!("http://{host}/ui/runs/a.g1")));
        assert_eq!(suits, [false, false, false, true, true]);
    }
}
