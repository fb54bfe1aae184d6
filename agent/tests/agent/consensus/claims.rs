//! Claims that wait on the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use futures::FutureExt as _;
use ringrift_core::command::{Claim, Command};
use ringrift_core::queue::item::NewItem;
use ringrift_core::time::Span;
use ringrift_node::requests::claim::ClaimQueue;
use ringrift_node::requests::session::SessionSlot;
use tokio_util::sync::CancellationToken;

use crate::consensus::harness::{TIMEOUT, cluster, enqueue, enqueued, item};

/// Longer than the pause after a look that found no fitting work.
const AFTER_PAUSE: Duration = Duration::from_millis(100);

/// The test polls the queue's task itself, so that task finds the entry and the end of its pause at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_claim_gets_work_that_becomes_ready_during_a_pause() {
    let agents = cluster(&["a"]).await;
    let leader = &agents[0].consensus;
    let unfit = NewItem { work_type: "other".to_owned(), ..item("unfit") };
    leader.propose(vec![Command::Enqueue(vec![unfit])]).await.unwrap();
    let claim = Claim {
        node: "worker".parse().unwrap(),
        capabilities: BTreeSet::new(),
        labels: BTreeMap::new(),
        work_types: BTreeSet::from([item("fit").work_type]),
        limit: 1,
        lease: Span::seconds(30),
    };
    let stopping = CancellationToken::new();
    let (queue, task) = ClaimQueue::new(leader.clone());
    let mut task = pin!(task);
    let mut waiting = pin!(queue.wait(claim, SessionSlot::default(), TIMEOUT, &stopping));
    assert!(waiting.as_mut().now_or_never().is_none());
    assert!(task.as_mut().now_or_never().is_none());

    let id = enqueued(&leader.propose(enqueue("fit")).await.unwrap());
    tokio::time::sleep(AFTER_PAUSE).await;

    let outcome = tokio::select! {
        outcome = waiting => outcome,
        () = task => panic!("the queue's task has ended"),
    };
    let granted = outcome.expect("the claim was not woken").unwrap();
    assert_eq!(Vec::from_iter(granted.items.iter().map(|item| item.id)), [id]);
}
