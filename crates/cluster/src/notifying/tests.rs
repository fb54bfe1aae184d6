use ringrift_core::command::{Batch, Command, FORMAT, Refusal, Reply};
use ringrift_core::event::{Incident, Note};
use ringrift_core::id::Position;
use ringrift_core::notify::NotifyChange;
use ringrift_core::queue::resources::{Capacity, ReportedBy};

use super::*;

/// A machine, and a leader that looks once a second.
#[derive(Default)]
struct World {
    machine: Machine,
    sent: Sent,
    second: u64,
    is_quiet: bool,
    is_down: bool,
    /// The second of each try, and its number of events.
    tries: Vec<(u64, usize)>,
}

impl World {
    fn new() -> Self {
        let mut world = Self::default();
        world.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        world.apply(Command::Notify(NotifyChange::Add("r".parse().unwrap()))).unwrap();
        world
    }

    fn now(&self) -> Moment {
        Moment(1_000_000 + 1_000 * self.second)
    }

    fn apply(&mut self, command: Command) -> Result<Reply, Refusal> {
        let position = Position { term: 1, index: self.machine.applied().index + 1 };
        self.machine.apply(position, &Batch { now: self.now(), commands: vec![command] }).remove(0)
    }

    fn delivery(&self) -> Delivery {
        self.machine.deliveries().receivers.values().next().unwrap().clone()
    }

    #[expect(clippy::unwrap_in_result, reason = "the name is a constant")]
    fn step(&mut self, seen: &Delivery, step: DeliveryStep) -> Result<Reply, Refusal> {
        let receiver = "r".parse().unwrap();
        let seen = (seen.done, seen.tries());
        self.apply(Command::Notify(NotifyChange::Step { receiver, seen, step }))
    }

    fn happen(&mut self, incident: Incident) {
        self.apply(Command::RecordIncident { node: "n".parse().unwrap(), incident }).unwrap();
    }

    fn warn(&mut self) {
        self.happen(Incident::ElectionReset);
    }

    fn note(&mut self, severity: Severity) {
        let event_type = String::from("t");
        let title = String::from("title");
        let message = String::from("");
        let note = Note { event_type, title, message, severity, details: BTreeMap::new() };
        self.apply(Command::Notify(NotifyChange::Send(note))).unwrap();
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            let delivery = self.delivery();
            let now = self.now();
            let waiting = Waiting::of(&self.machine, delivery.done, u64::MAX, Severity::Warning);
            if let Some(step) = self.sent.next(&delivery, &waiting, self.is_quiet, now) {
                self.step(&delivery, step.clone()).unwrap();
                if let DeliveryStep::Begin(up_to) = step {
                    let events =
                        Waiting::of(&self.machine, delivery.done, up_to, Severity::Warning)
                            .events
                            .len();
                    self.tries.push((self.second, events));
                    let pause = retry_pause(delivery.tries() + 1, None, 0);
                    let failed =
                        DeliveryStep::Failed { error: "404".into(), is_refused: true, pause };
                    self.step(
                        &self.delivery(),
                        if self.is_down { failed } else { DeliveryStep::Delivered },
                    )
                    .unwrap();
                }
            }
            self.second += 1;
        }
    }
}

#[test]
fn a_flood_makes_two_messages_and_loses_no_event() {
    let mut world = World::new();
    for _ in 0..60 {
        world.warn();
        world.pass(1);
    }
    world.pass(600);
    assert_eq!(world.tries, [(10, 11), (310, 49)]);
}

#[test]
fn only_a_critical_event_ends_the_quiet_and_it_takes_the_others_along() {
    let mut world = World { is_quiet: true, ..World::new() };
    world.warn();
    world.note(Severity::Error);
    world.pass(100);
    world.note(Severity::Critical);
    world.pass(100);
    world.warn();
    world.pass(800);
    world.is_quiet = false;
    world.pass(1);
    assert_eq!(world.tries, [(100, 3), (1_000, 1)]);
}

#[test]
fn notes_beyond_the_limit_wait_and_all_arrive() {
    let mut world = World::new();
    (0..150).for_each(|_| world.note(Severity::Info));
    world.pass(45);
    assert_eq!(world.tries.len(), 21, "a burst, and one for the 30 s that have passed");
    world.pass(300);
    assert!(
        world.tries.len() == 30 && world.tries.iter().all(|(_, notes)| *notes == 5),
        "{:?}",
        world.tries
    );
}

#[test]
fn a_node_that_is_back_at_once_makes_no_message() {
    let mut world = World::new();
    let node = || "n".parse().unwrap();
    let capacity = Some(Capacity { cpu_milli: 1_000, memory_mib: 1, ..Capacity::default() });
    let come = Command::SetCapacity { node: node(), capacity, by: ReportedBy::Agent };
    world.apply(come.clone()).unwrap();
    for (away, messages) in [(9, 0), (60, 2)] {
        world.apply(Command::ExpireNode { node: node() }).unwrap();
        world.pass(away);
        world.apply(come.clone()).unwrap();
        world.pass(20);
        assert_eq!(world.tries.len(), messages);
    }
}

#[test]
fn a_message_is_tried_for_a_day_and_then_an_event_names_it() {
    let mut world = World { is_down: true, ..World::new() };
    world.note(Severity::Info);
    world.pass(24 * 3_600);
    assert_eq!(world.tries[..6], [0, 5, 35, 155, 755, 4_355].map(|second| (second, 1)));
    assert!(!world.delivery().may_have_arrived());
    world.is_down = false;
    world.pass(3_600);
    let told = world.machine.events(0, 10, &[EventKind::ReceiverFailed].into()).events;
    assert!(
        told.len() == 1 && world.delivery().done == told[0].seq,
        "the receiver hears of it too"
    );
}

#[test]
fn a_new_leader_repeats_the_open_message_and_an_old_view_is_refused() {
    let mut world = World::new();
    world.note(Severity::Info);
    let before = world.delivery();
    world.step(&before, DeliveryStep::Begin(u64::MAX)).unwrap();
    assert!(world.delivery().may_have_arrived());
    assert!(world.step(&before, DeliveryStep::Begin(u64::MAX)).is_err());
    world.note(Severity::Info);
    world.pass(5);
    assert_eq!(world.tries, [(0, 1), (2, 1)]);
}

#[test]
fn unwanted_events_make_no_gap_and_forgotten_ones_make_a_message() {
    let mut world = World::new();
    for (seconds, messages) in [(1, 0), (0, 1)] {
        for _ in 0..30 {
            (0..1_000).for_each(|_| world.happen(Incident::SyncStarted { blobs: 1 }));
            world.pass(seconds);
        }
        world.pass(1);
        assert_eq!(world.tries.len(), messages);
    }
}

#[test]
fn the_receiver_chooses_the_pause_within_an_hour() {
    let asked = |seconds, chance| retry_pause(2, Some(Span::seconds(seconds)), chance);
    assert_eq!(
        [asked(2, 0), asked(2, 400), asked(1 << 40, 0)],
        [Span(2_000), Span(2_400), Span(3_600_000)]
    );
    assert_eq!(retry_pause(3, Some(Span(0)), 0), Span::seconds(120));
}

#[test]
fn a_long_quiet_costs_no_message_and_makes_no_gap() {
    let mut world = World { is_quiet: true, ..World::new() };
    for _ in 0..30 {
        (0..1_000).for_each(|_| world.happen(Incident::SyncStarted { blobs: 1 }));
        world.pass(1);
    }
    world.is_quiet = false;
    world.is_down = true;
    world.note(Severity::Info);
    world.pass(1);
    world.second = 200_000;
    world.is_down = false;
    world.pass(100);
    assert_eq!(world.tries, [(30, 1), (200_000, 1)]);
    assert!(world.machine.events(0, 1, &[EventKind::ReceiverFailed].into()).events.is_empty());
}

#[test]
fn a_critical_event_does_not_wait_for_a_long_pause() {
    let mut world = World { is_down: true, ..World::new() };
    world.note(Severity::Info);
    world.pass(1_000);
    world.is_down = false;
    world.note(Severity::Critical);
    world.pass(5);
    assert_eq!(world.tries[5..], [(1_000, 1), (1_002, 1)]);
}

#[test]
fn notes_have_a_rate() {
    let mut world = World::new();
    (1..NOTES_MAX).for_each(|_| world.note(Severity::Info));
    assert!(!has_too_many_notes(&world.machine, world.now()));
    world.note(Severity::Info);
    assert_eq!(
        [Span(0), NOTES_WITHIN]
            .map(|later| has_too_many_notes(&world.machine, world.now().after(later))),
        [true, false]
    );
}

#[test]
fn large_notes_at_their_rate_hold_up_no_alert() {
    let mut world = World::new();
    for _ in 0..3_600 {
        let event_type = "t".into();
        let title = "title".into();
        let message = "x".repeat(1_400);
        let note =
            Note { event_type, title, message, severity: Severity::Info, details: BTreeMap::new() };
        if !has_too_many_notes(&world.machine, world.now()) {
            world.apply(Command::Notify(NotifyChange::Send(note))).unwrap();
        }
        world.pass(6);
    }
    world.warn();
    world.pass(60);
    assert!(
        Waiting::of(&world.machine, world.delivery().done, u64::MAX, Severity::Warning)
            .events
            .is_empty()
    );
}
