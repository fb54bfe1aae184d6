//! The page of the events, and of the receivers that are told of them.

use ringrift_wire::event::Event;
use ringrift_wire::notify::{ReceiverStatus, Receivers};

use crate::figures::{amount, count, moment, or_dash, shortened, span};
use crate::frame::{Made, Page, Section};
use crate::parts::table::{Cell, Table};
use crate::parts::{Link, Mark, Part};

/// Events of one page.
pub const EVENTS_SHOWN: usize = 100;
/// Characters of an event's sentence.
const SENTENCE_CHARS_MAX: usize = 300;

/// `events` are the newest first: all, or `only_trouble`.
#[must_use]
pub fn page(events: &[Event], only_trouble: bool, receivers: &Receivers, made: Made) -> Page {
    let trouble = events.iter().filter(|it| mark(it).is_some()).count() as u64;
    let answer = match (receivers.receivers.iter().find(|it| it.retry_seconds.is_some()), trouble) {
        (Some(receiver), _) => format!("{} does not accept notifications", receiver.name),
        (None, 0) => "Nothing went wrong lately".to_owned(),
        (None, _) => format!("{} to check", amount(trouble, "event")),
    };
    let show = if only_trouble { "trouble" } else { "all" };
    let tabs = [("All", "all"), ("Warnings and errors", "trouble")].map(|(name, word)| {
        Link::new(name, format!("/ui/events?show={word}")).current_if(word == show)
    });
    let older = events
        .get(EVENTS_SHOWN - 1)
        .map(|it| Link::new("Older events", format!("/ui/events?show={show}&before={}", it.seq)));
    let row = |ReceiverStatus {
                   name,
                   kind,
                   severity,
                   is_quiet,
                   waiting,
                   delivered_at,
                   error,
                   retry_seconds,
               }: &ReceiverStatus| {
        let state = match (error, retry_seconds) {
            (Some(error), Some(seconds)) => Cell::of(error)
                .marked(Some(Mark::warn("fails")))
                .more(format!("next try in {}", span(*seconds))),
            (Some(reason), None) => Cell::of(reason),
            (None, _) if *is_quiet || receivers.quiet_seconds > 0.0 => Cell::of("○ quiet"),
            (None, _) => Cell::of("✓ ready"),
        };
        let last = or_dash(delivered_at.map(|at| moment(at, made.at)));
        [
            Cell::of(name).more(format!("{kind}, from {severity} on")),
            state,
            Cell::of(count(*waiting)),
            Cell::of(last),
        ]
    };
    let told = Table::new(
        [
            ("Notification target", ""),
            ("State", ""),
            ("Events waiting", "n"),
            ("Last message", "n m"),
        ],
        receivers.receivers.iter().map(row),
    );
    let lead =
        if receivers.receivers.is_empty() { "This agent has no notification targets." } else { "" };
    Page::new(Section::Events, answer, lead)
        .with(told.slim().under("Notifications", ""))
        .with([Part::Tabs("Which events", tabs.into())])
        .with(table(events, made).under("Events", "the newest first"))
        .with([Part::Buttons(older.into_iter().collect())])
}

fn mark(event: &Event) -> Option<Mark> {
    match event.severity.as_str() {
        "info" => None,
        "warning" => Some(Mark::warn("warning")),
        word => Some(Mark::bad(word)),
    }
}

/// The path of the page that an event is about.
#[must_use]
pub fn subject(event: &Event) -> Option<String> {
    let field = |name: &str| event.data[name].as_str();
    let run = ["run_id", "training_id", "optimization_id"]
        .into_iter()
        .find_map(field)
        .map(|id| Link::run(id).to);
    let item = field("task").or(field("work_id")).map(|name| Link::work(name).to);
    run.or(item).or(field("node_id").map(|_| "/ui/nodes".to_owned()))
}

pub(super) fn table(events: &[Event], made: Made) -> Table {
    let row = |event: &Event| {
        let by = event
            .by
            .iter()
            .filter(|by| *by != "secret")
            .map(|by| format!("by {by}"))
            .collect::<String>();
        let text = Cell {
            link: subject(event),
            mark: mark(event),
            ..Cell::of(shortened(&event.message, SENTENCE_CHARS_MAX))
        };
        [Cell::of(moment(event.time, made.at)), text.more(by)]
    };
    Table::new([("Time", "time"), ("Event", "")], events.iter().map(row))
}
