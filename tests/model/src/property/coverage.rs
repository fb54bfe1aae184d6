//! Histories of drawn commands, and the proof that the histories together issue every command.

use std::cell::RefCell;
use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::TestError;
use ringrift_core::access::AccessChange;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::machine::Machine;
use ringrift_core::notify::{DeliveryStep, NotifyChange};
use ringrift_core::queue::tenant::QueueSettings;

use super::draw::BLOBS;
use super::history::{Op, Topic, history, lock_history, node_id};
use super::{Pairing, play, records, runner};
use crate::model::Answer;

type Entries = Vec<(u64, Vec<Op>)>;

/// Lists the variants of an enum, and names that of a value. A new variant does not compile until it is listed, and the
/// test then demands it. Those after the semicolon are refused never, or only for sizes and counts that no history has.
macro_rules! variants {
    ($all:ident, $name:ident, $of:ident: $($refused:ident)*; $($other:ident)*) => {
        const $all: &[&str] = &[
            $(concat!(stringify!($of), "::", stringify!($refused), " refused"),)*
            $(concat!(stringify!($of), "::", stringify!($refused)),)*
            $(concat!(stringify!($of), "::", stringify!($other)),)*
        ];

        fn $name(value: &$of) -> &'static str {
            match value {
                $($of::$refused { .. } => concat!(stringify!($of), "::", stringify!($refused)),)*
                $($of::$other { .. } => concat!(stringify!($of), "::", stringify!($other)),)*
            }
        }
    };
}

variants! { COMMANDS, command_name, Command:
    Enqueue EnqueueArray Claim ClaimItem Start Heartbeat Complete Fail Release Cancel CancelArray
    Redrive SetQueue RemoveQueue SetCapacity DrainNode InSession LockAcquire LockRelease
    SubmitRun SubmitOwnedRun SubmitRunAfter AdvanceRun CancelRun ChangeRun ForgetRun ExtendRun
    RetryRun RetryLost RetryFrom StepJob CancelTask Decline FailDeclinedRun ReduceCpus CopyPair Keep
    PackResults PackGames ChangeData ChangeAccess ChangeRatings ChangeTraining ChangeOptimization
    InitCluster By Notify RetryWith Provenance ReplaceRun ChangeNamespace ChangeUsage SubmitRunAfterTests;
    ExpireNode OpenSession CloseSession Tick ChangeMembers RaiseFormat DisownRun RecordIncident
    ChangeMode SetHealth LockLeave
}
variants! { DATA, data_name, DataChange:
    Name Retain Charge NameInQueue;
    Hold Lose Forget Renew SetQuota SetStore SetStored GiveUp SetLasting Pin Unpin SetAlarm Isolate Grant
    AnnounceBackup Want
}
variants! { ACCESS, access_name, AccessChange:
    CreateToken RevokeToken Admit Renew Revoke; RotateGossipKey TrustPods
}
variants! { STEPS, step_name, DeliveryStep: Skip Begin Delivered Failed GiveUp; }

/// Rules and events that take several commands in the right order.
const RARE: &[&str] = &[
    "a wait for holders",
    "a wait in vain",
    "a wake-up by a blob",
    "a wake-up by a choice",
    "a fallback",
    "a fallback to nothing",
    "a torn checkpoint",
    "no clean checkpoint",
    "an old clean checkpoint",
    "a checkpoint that came back",
    "a checkpoint from format 10",
    "an old pinned checkpoint",
    "an old safe checkpoint",
    "an old stored checkpoint",
    "a log",
    "a lost output",
    "a retry with new code",
    "a resumed test",
    "a packed result",
    "a packed game",
    "a cancelled twin",
    "a reopened gauntlet",
    "a run that fails with another",
    "a run that lacks its promotion",
    "a turn that the held pairs decide",
    "a turn that the playing time decides",
    "a reserved pair before an older one",
    "an item before an older pair",
    "the idle GPU of a trainer",
    "a namespace with runs that is set aside",
    "a hand-over of runs",
    "a purge of runs",
    "a repeated report",
    "a budget that tasks have used up",
    "a resume without a budget",
    "pair_differs",
    "data_safe",
    "optimization_ended",
    "elo_updated",
];

/// Begins in format 10, and raises it at some time. `longest` is a rare pause in milliseconds.
fn drawn(topics: &[(Topic, usize)], longest: u64) -> impl Strategy<Value = Entries> + use<> {
    let topics = Vec::from_iter(topics.iter().flat_map(|(topic, weight)| vec![*topic; *weight]));
    let op = prop_oneof![
        30 => (select(topics), any::<u64>()).prop_map(|(topic, seed)| Op::Drawn(topic, seed)),
        1 => (0..16_usize).prop_map(Op::Again),
    ];
    let pause = prop_oneof![24 => 1..1_000_u64, 2 => select(vec![60_000, longest / 2, longest])];
    let entries = vec((pause, vec(op.no_shrink(), 1..4)), 1..100);
    (entries, 0..25_usize, select(vec![None, Some(1)])).prop_map(
        |(mut entries, raise, max_queued)| {
            let blobs = (1..BLOBS).map(|byte| (BlobId([byte; 32]), 5)).collect();
            let setup = vec![
                Op::Exactly(Command::RaiseFormat { format: 10 }.into()),
                Op::Exactly(
                    Command::ChangeData(DataChange::Hold { node: node_id(0), blobs }).into(),
                ),
                Op::Queue {
                    queue: 1,
                    settings: QueueSettings { max_queued, ..Default::default() },
                },
            ];
            entries.insert(raise.min(entries.len()), (1, vec![Op::RaiseFormat]));
            entries.insert(0, (0, setup));
            entries
        },
    )
}

/// From time to time the history goes on with a machine that was read from a snapshot.
fn play_drawn(entries: &Entries, is_shown: bool) -> Result<Pairing, TestCaseError> {
    let mut pairing = Pairing::default();
    for (at, (elapsed, ops)) in entries.iter().enumerate() {
        if is_shown {
            println!(
                "+{elapsed} ms: {:?}",
                Vec::from_iter(ops.iter().map(|op| pairing.concrete(op)))
            );
        }
        pairing.step(*elapsed, ops)?;
        records::compare(&pairing.machine, &pairing.model);
        if (entries.len() - at) % 12 == 1 {
            // JSON cannot have the keys of checkpoints.
            let bytes = postcard::to_allocvec(&pairing.machine.freeze())?;
            let restored: Machine = postcard::from_bytes(&bytes)?;
            prop_assert_eq!(&restored, &pairing.machine);
            pairing.machine = restored;
        }
    }
    Ok(pairing)
}

fn words(pairing: &Pairing) -> Vec<String> {
    let events = pairing.model.events.iter().map(|(_, event)| event.kind().facts().word);
    let mut words = Vec::from_iter(events.chain(pairing.model.reached.clone()).map(String::from));
    for (command, answer) in pairing.asked.iter().zip(&pairing.answers) {
        let inner = match command {
            Command::ChangeData(change) => Some(data_name(change)),
            Command::ChangeAccess(change) => Some(access_name(change)),
            Command::Notify(NotifyChange::Step { step, .. }) => Some(step_name(step)),
            _ => None,
        };
        let end = if matches!(answer, Answer::Refused(_)) { " refused" } else { "" };
        words.extend(inner.into_iter().chain([command_name(command)]).map(|it| [it, end].concat()));
    }
    words
}

#[test]
fn every_command_does_what_the_model_says() {
    use Topic::*;
    let seen = RefCell::new(BTreeMap::<String, u32>::new());
    let count = |pairing: Pairing| {
        words(&pairing).into_iter().for_each(|it| *seen.borrow_mut().entry(it).or_default() += 1);
    };
    let work = [(Claim, 6), (Holder, 6), (Run, 1), (Cluster, 1)];
    let with = |more: &[(Topic, usize)], longest| drawn(&[&work, more].concat(), longest);
    let histories = prop_oneof![
        6 => with(&[(Checkpoint, 12), (Copies, 6), (Catalog, 5), (Job, 5), (Retry, 3)], 600_000),
        2 => with(&[(Job, 7), (Retry, 3), (Run, 4), (Copies, 2), (Checkpoint, 1)], 600_000),
        2 => with(&[(Pairs, 9), (Holder, 3), (Checkpoint, 1), (Copies, 1)], 600_000),
        2 => with(&[(Provenance, 9), (Job, 5), (Retry, 4), (Run, 4), (Copies, 2), (Catalog, 1)], 600_000),
        2 => with(&[(Usage, 14), (Job, 6), (Run, 3)], 600_000),
        1 => drawn(&[(Catalog, 4), (Copies, 1)], 600_000),
        1 => drawn(&[(Namespace, 1)], 600_000),
        1 => drawn(&[(Access, 4), (Notify, 3), (Ratings, 1)], 86_400_000),
        1 => drawn(&[(Training, 3), (Optimization, 2), (Cluster, 2), (Run, 1), (Usage, 1)], 600_000),
    ];
    let tests = drawn(&[(Tests, 12), (Claim, 1), (Holder, 1)], 600_000);
    for (histories, cases) in [(histories.boxed(), 1_600), (tests.boxed(), 800)] {
        let played = runner(11, cases).run(&histories, |it| play_drawn(&it, false).map(count));
        if let Err(TestError::Fail(_, smallest)) = &played {
            // Seeds tell a reader nothing.
            play_drawn(smallest, true).expect("the machine and the model agree");
        }
        played.expect("the machine and the model agree");
    }
    let older = prop_oneof![9 => history(), 1 => lock_history()];
    runner(12, 400).run(&older, |it| play(&it, None).map(count)).expect("they agree");
    let seen = seen.into_inner();
    println!("{seen:?}");
    let mut rare = [COMMANDS, DATA, ACCESS, STEPS, RARE].concat();
    rare.retain(|word| seen.get(*word).is_none_or(|count| *count < 3));
    assert!(rare.is_empty(), "seen less than three times: {rare:?}");
}
