//! Places for connections at a port that strangers reach too.
//!
//! Limits the connections of a port. A caller that has shown the cluster's secret keeps its place. If there
//! is no free place, the next caller replaces the one that has been connected without the secret for the
//! longest time. A member shows the secret within milliseconds, so strangers only replace each other.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

/// The places of one port.
#[derive(Debug)]
pub struct Places {
    free: Arc<Semaphore>,
    strangers: Arc<Mutex<Strangers>>,
    strangers_max: usize,
}

/// Connections that have not shown the secret, by the order in which they came.
#[derive(Debug, Default)]
struct Strangers {
    next: u64,
    waiting: BTreeMap<u64, CancellationToken>,
}

/// The place of one connection; free again when it is dropped.
#[derive(Debug)]
pub struct Place {
    number: u64,
    strangers: Arc<Mutex<Strangers>>,
    is_kept: AtomicBool,
    lost: CancellationToken,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Places {
    /// `count` places, of which strangers may hold `strangers_max`.
    pub fn new(count: usize, strangers_max: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(count)), strangers: Arc::default(), strangers_max }
    }

    /// Takes a place for the next caller. Waits only if all callers have shown the secret.
    pub async fn enter(&self) -> Place {
        {
            let waiting = &mut lock(&self.strangers).waiting;
            let is_full = self.free.available_permits() == 0;
            if (is_full || waiting.len() >= self.strangers_max)
                && let Some((_number, oldest)) = waiting.pop_first()
            {
                oldest.cancel();
            }
        }
        // An error would say that the semaphore is closed, which it never is.
        let permit = Arc::clone(&self.free).acquire_owned().await.ok();
        let lost = CancellationToken::new();
        let mut strangers = lock(&self.strangers);
        let number = strangers.next;
        strangers.next = number.wrapping_add(1);
        strangers.waiting.insert(number, lost.clone());
        drop(strangers);
        let strangers = Arc::clone(&self.strangers);
        Place { number, strangers, is_kept: AtomicBool::new(false), lost, _permit: permit }
    }
}

impl Place {
    /// The caller has shown the secret, so it keeps this place.
    pub fn keep(&self) {
        // Called for each request, but only the first call locks.
        if !self.is_kept.swap(true, Ordering::Relaxed) {
            lock(&self.strangers).waiting.remove(&self.number);
        }
    }

    /// Serves the connection. Breaks off when another caller gets this place.
    ///
    /// # Errors
    /// Those of `serving`, and an error if the place was lost.
    pub async fn hold<T>(&self, serving: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        tokio::select! {
            biased;
            served = serving => served,
            () = self.lost.cancelled() => {
                Err(io::Error::other("it had not shown the secret when a newer caller needed its place"))
            }
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.keep();
    }
}

fn lock(strangers: &Mutex<Strangers>) -> MutexGuard<'_, Strangers> {
    // No code panics while it is held.
    strangers.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures::FutureExt as _;

    use super::*;

    fn is_lost(place: &Place) -> bool {
        place.hold(pending::<io::Result<()>>()).now_or_never().is_some()
    }

    #[tokio::test]
    async fn a_full_port_takes_the_place_of_the_oldest_stranger() {
        let places = Places::new(3, 3);
        let member = places.enter().await;
        let oldest = places.enter().await;
        let newer = places.enter().await;
        member.keep();
        let mut next = std::pin::pin!(places.enter());
        assert!(next.as_mut().now_or_never().is_none(), "all places are taken");
        assert_eq!([&member, &oldest, &newer].map(is_lost), [false, true, false]);
        drop(oldest);
        let next = next.await;
        assert_eq!([&member, &newer, &next].map(is_lost), [false; 3]);
    }

    #[tokio::test]
    async fn strangers_get_no_more_than_their_part() {
        let places = Places::new(9, 1);
        let oldest = places.enter().await;
        let newer = places.enter().await;
        assert_eq!([&oldest, &newer].map(is_lost), [true, false]);
    }

    #[tokio::test]
    async fn a_port_full_of_members_waits_until_one_leaves() {
        let places = Places::new(1, 1);
        let member = places.enter().await;
        member.keep();
        let mut next = std::pin::pin!(places.enter());
        assert!(next.as_mut().now_or_never().is_none());
        assert!(!is_lost(&member));
        drop(member);
        assert!(next.now_or_never().is_some());
    }
}
