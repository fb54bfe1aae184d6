//! Distributed locks, and the line before each of them.
//!
//! The waiting owners are replicated like the holder, so the line survives a change of the leader. When the
//! holder releases the lock or its time ends, the same log entry gives the lock to the first waiting owner.
//! So a free lock has no line.
//!
//! The machine also records which requests were told that their owner holds the lock. If a lock is granted
//! to a request whose caller has disconnected, and no other request of that owner was told, the lock is
//! released. No agent could decide this alone, since another agent may have told a request of the same
//! owner, or may be about to. The order of the log decides: an owner that was told before keeps the lock,
//! and a request that comes later is handled as if the lock had never been granted.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::command::{Refusal, Reply};
use crate::id::{LockName, Token};
use crate::limits;
use crate::machine::checks::{check_span, check_text};
use crate::machine::{Grants, Machine, invalid};
use crate::queue::lock::{Lock, Notified, RequestId, Waiter};
use crate::time::Span;

impl Machine {
    /// Takes a free lock; or renews it, if this owner holds it, under the same token; or puts the
    /// owner in line.
    pub(in crate::machine) fn acquire_lock(
        &mut self,
        name: &LockName,
        owner: &str,
        ttl: Span,
        wait: Option<Span>,
        asker: RequestId,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        check_text("owner", owner, limits::NAME_BYTES_MAX)?;
        check_span("ttl", ttl, limits::LOCK_TTL_MIN, limits::LOCK_TTL_MAX)?;
        if let Some(wait) = wait {
            check_span("wait", wait, limits::LOCK_WAIT_MIN, limits::LOCK_WAIT_MAX)?;
        }
        self.settle_lock(name, grants);
        let now = self.facts.now;
        let expires = now.after(ttl);
        let Some(held) = self.facts.locks.get_mut(name) else {
            if self.facts.locks.len() >= limits::LOCKS_MAX {
                let problem = format!("would be one more than the {} locks", limits::LOCKS_MAX);
                return Err(invalid("name", problem));
            }
            let owner = owner.to_string();
            let token = grants.take();
            let notified = Notified::Only(asker);
            let lock = Lock { owner, token, acquired: now, expires, notified, waiters: Vec::new() };
            self.put_lock(name, lock);
            return Ok(Reply::Locked { token, expires });
        };
        if held.owner == owner {
            // An earlier request was told this later end, so it must stay.
            let expires = expires.max(held.expires);
            held.notified = held.notified.and(asker);
            self.index.locks_due.remove(&(held.expires, name.clone()));
            self.index.locks_due.insert((expires, name.clone()));
            held.expires = expires;
            return Ok(Reply::Locked { token: held.token, expires });
        }
        match wait {
            Some(wait) => {
                let until = now.after(wait);
                self.stand_in_line(name, Waiter { owner: owner.to_string(), ttl, until })
            }
            None => Err(Refusal::LockHeld {
                name: name.clone(),
                owner: held.owner.clone(),
                expires: held.expires,
            }),
        }
    }

    /// Frees a lock that is held under this token.
    pub(in crate::machine) fn release_lock(
        &mut self,
        name: &LockName,
        token: Token,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        self.settle_lock(name, grants);
        if self.lock(name).is_none_or(|held| held.token != token) {
            return Err(Refusal::LockNotHeld { name: name.clone(), token });
        }
        self.pass_lock_on(name, grants);
        Ok(Reply::Done)
    }

    /// Takes an owner out of a lock's line. If the owner already holds the lock, and no request
    /// other than `asker` was told so, the lock is released. A repeat changes nothing.
    pub(in crate::machine) fn leave_lock(
        &mut self,
        name: &LockName,
        owner: &str,
        asker: Option<RequestId>,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        // The lock may have come to this owner before it left.
        self.settle_lock(name, grants);
        self.leave_line(name, owner);
        let held = self.lock(name).filter(|held| held.owner == owner);
        if held.zip(asker).is_some_and(|(held, asker)| held.notified.nobody_but(asker)) {
            self.pass_lock_on(name, grants);
        }
        Ok(Reply::Done)
    }

    /// Ends the holds and the waits whose time is over, oldest first, up to a bound each.
    pub(in crate::machine) fn elapse_locks(&mut self, grants: &mut Grants) {
        let now = self.facts.now;
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let due = self.index.locks_due.first().filter(|(due, _)| *due <= now);
            let Some((_, name)) = due.cloned() else {
                break;
            };
            self.pass_lock_on(&name, grants);
        }
        for _ in 0..limits::DUE_PER_COMMAND_MAX {
            let due = self.index.waits_due.first().filter(|(until, _, _)| *until <= now);
            let Some((_, name, owner)) = due.cloned() else {
                break;
            };
            self.leave_line(&name, &owner);
        }
    }

    /// Brings one lock up to date. Every command about a lock calls this first, because
    /// [`Self::elapse`] does a bounded amount of work and may not have come to this lock yet.
    fn settle_lock(&mut self, name: &LockName, grants: &mut Grants) {
        let now = self.facts.now;
        let Some(lock) = self.facts.locks.get(name) else {
            return;
        };
        if lock.expires <= now {
            self.pass_lock_on(name, grants);
            return;
        }
        let lapsed = lock.waiters.iter().filter(|waiter| waiter.until <= now);
        let lapsed: Vec<String> = lapsed.map(|waiter| waiter.owner.clone()).collect();
        for owner in lapsed {
            self.leave_line(name, &owner);
        }
    }

    /// Ends a hold. The first waiter whose time is not over gets the lock; without one the lock is
    /// free.
    fn pass_lock_on(&mut self, name: &LockName, grants: &mut Grants) {
        let now = self.facts.now;
        let Some(lock) = self.facts.locks.remove(name) else {
            return;
        };
        self.index.remove_lock(name, &lock);
        if !lock.waiters.is_empty() {
            self.line_moves();
        }
        let mut waiters = lock.waiters.into_iter().filter(|waiter| waiter.until > now);
        let Some(Waiter { owner, ttl, until: _ }) = waiters.next() else {
            return;
        };
        let token = grants.take();
        let waiters = waiters.collect();
        let expires = now.after(ttl);
        let notified = Notified::Nobody;
        self.put_lock(name, Lock { owner, token, acquired: now, expires, notified, waiters });
    }

    fn put_lock(&mut self, name: &LockName, lock: Lock) {
        self.index.insert_lock(name, &lock);
        self.facts.locks.insert(name.clone(), lock);
    }

    /// Puts an owner at the end of the line. An owner that is in line keeps its place, which serves
    /// all of its requests: it gets the latest end of wait and the longest time to live among them.
    fn stand_in_line(&mut self, name: &LockName, mut waiter: Waiter) -> Result<Reply, Refusal> {
        let in_all = self.index.waits_due.len();
        let Some(lock) = self.facts.locks.get_mut(name) else {
            return Err(invalid("name", "is held by nobody"));
        };
        let place = lock.waiters.iter().position(|other| other.owner == waiter.owner);
        let waiting = lock.waiters.len();
        let full = waiting >= limits::LOCK_WAITERS_MAX || in_all >= limits::LOCK_WAITERS_IN_ALL_MAX;
        if place.is_none() && full {
            let waiting = waiting as u64;
            let in_all = in_all as u64;
            return Err(Refusal::LockCrowded { name: name.clone(), waiting, in_all });
        }
        let position = place.unwrap_or(waiting);
        if let Some(known) = lock.waiters.get(position) {
            waiter.until = waiter.until.max(known.until);
            waiter.ttl = waiter.ttl.max(known.ttl);
            self.index.waits_due.remove(&(known.until, name.clone(), known.owner.clone()));
        }
        let until = waiter.until;
        self.index.waits_due.insert((until, name.clone(), waiter.owner.clone()));
        match lock.waiters.get_mut(position) {
            Some(known) => *known = waiter,
            None => lock.waiters.push(waiter),
        }
        Ok(Reply::LockQueued { position: u32::try_from(position).unwrap_or(u32::MAX), until })
    }

    /// Counts that an owner has left a line. A waiting request watches this number alone.
    const fn line_moves(&mut self) {
        self.facts.lines_moved = self.facts.lines_moved.saturating_add(1);
    }

    fn leave_line(&mut self, name: &LockName, owner: &str) {
        let Some(lock) = self.facts.locks.get_mut(name) else {
            return;
        };
        if let Some(at) = lock.waiters.iter().position(|waiter| waiter.owner == owner) {
            let Waiter { owner, until, ttl: _ } = lock.waiters.remove(at);
            self.index.waits_due.remove(&(until, name.clone(), owner));
            self.line_moves();
        }
    }
}
