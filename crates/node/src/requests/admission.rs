//! Places for requests that wait for work, a lock or events, and the shares that namespaces have of such places.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use ringrift_core::access::Principal;
use ringrift_core::limits::NAMESPACE_RUNNERS_MAX;
use ringrift_core::queue::pool;
use ringrift_wire::problem::Code;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::failure::Failure;
use super::{Requests, caller};

/// Connections of the runners of one namespace. A runner has about five, and some more while it reports many results.
pub const NAMESPACE_CONNECTIONS_MAX: usize = 8 * NAMESPACE_RUNNERS_MAX;
/// KiB that the bodies of the requests of one namespace take in memory: eight of the largest.
pub const NAMESPACE_BODIES_KIB_MAX: usize = 64 * 1024;

/// Limits what the runners of one namespace hold of something that all callers need. A tenant can invent runners, so a limit
/// for each runner would not do.
#[derive(Debug)]
pub struct Shares {
    what: &'static str,
    most: usize,
    /// The namespaces that hold something now.
    held: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// Units of a share, until it is dropped. Callers that are no runners need none.
pub type Share = Option<OwnedSemaphorePermit>;

impl Shares {
    pub fn new(what: &'static str, most: usize) -> Self {
        Self { what, most, held: Mutex::default() }
    }

    pub fn take(&self, caller: Option<&Principal>, units: u32) -> Result<Share, Failure> {
        let Some(namespace) = caller.and_then(|it| pool::namespace_of(it.name.as_str())) else {
            return Ok(None);
        };
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        held.retain(|_, share| Arc::strong_count(share) > 1);
        let share =
            held.entry(namespace.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(self.most)));
        Arc::clone(share).try_acquire_many_owned(units).map(Some).map_err(|_full| {
            let text = format!("the runners of the namespace {namespace} have {} {} at this agent already; use fewer, larger pods", self.most, self.what);
            Failure::problem(Code::Unavailable, text).retry_after(1)
        })
    }
}

impl Requests {
    /// A place for a request that is about to wait.
    pub fn place_to_wait(&self) -> Result<(SemaphorePermit<'_>, Share), Failure> {
        let share = self.wait_shares.take(caller::current().as_ref(), 1)?;
        let place = self.waits.try_acquire().map_err(|_full| {
            let text = "too many requests wait at this agent already; retry later, or do not wait";
            Failure::problem(Code::Unavailable, text).retry_after(1)
        })?;
        Ok((place, share))
    }
}
