//! Claims: which node runs an item, and until when.
//!
//! Example: gpu-1 claims w1 at second 0, with a lease of 30 seconds. At second 20 it renews the lease,
//! which then ends at second 50. Each claim gets a token that is greater than all earlier ones, and the
//! holder must show it in every request about the item.
//!
//! Step by step: `crates/core/tests/transcripts/claim.txt`.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::command::{Claim, Refusal, Reply};
use crate::id::{NodeId, Token, WorkId};
use crate::limits;
use crate::machine::checks::check_span;
use crate::machine::items::admission::check_words;
use crate::machine::state::line::{Choice, Merge};
use crate::machine::usage::AttemptEnd;
use crate::machine::{Grants, Machine, invalid};
use crate::queue::capability;
use crate::queue::item::{Item, Lease, State, Status};
use crate::queue::resources::Share;
use crate::time::Span;

impl Machine {
    /// Claims up to `limit` suitable items, best first, and reserves their resources.
    pub(in crate::machine) fn claim(
        &mut self,
        claim: &Claim,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        let wanted = check_claim(claim)?;
        let choice = Merge::for_claim(self, claim).choose(wanted);
        let honoured = choice.reservations.clone();
        let got_work = !choice.items.is_empty();
        let reply = self.give(choice, claim, grants);
        self.record_reservations(&claim.node, &honoured, got_work);
        Ok(reply)
    }

    /// Claims one item, if it is claimable and suits the claimer.
    pub(in crate::machine) fn claim_item(
        &mut self,
        id: WorkId,
        claim: &Claim,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        check_claim(claim)?;
        let item = self.item(id).ok_or(Refusal::UnknownWork(id))?;
        let choice = Merge::for_item(self, claim, item).choose(1);
        Ok(self.give(choice, claim, grants))
    }

    /// Gives the chosen items to the claimer.
    fn give(&mut self, choice: Choice, claim: &Claim, grants: &mut Grants) -> Reply {
        for queue in &choice.served {
            self.count_service(queue);
        }
        let mut claimed = Vec::with_capacity(choice.items.len());
        for (id, share) in choice.items {
            if self.may_be_granted(id) {
                self.grant(id, &claim.node, claim.lease, share, grants.take());
                claimed.extend(self.facts.items.share(&id));
            }
        }
        Reply::Claimed(claimed)
    }

    /// A chosen item is granted, unless its own deadline has passed, another item of its group was
    /// granted just before, or it must wait for its checkpoint.
    fn may_be_granted(&mut self, id: WorkId) -> bool {
        if !self.facts.items.contains_key(&id) && !self.materialize(id) {
            return false;
        }
        self.settle(id);
        let stands = |item: &Item| matches!(item.state, State::Ready { .. });
        self.item(id).is_some_and(stands) && self.resume_checkpoint(id)
    }

    fn grant(&mut self, id: WorkId, node: &NodeId, lease: Span, share: Share, token: Token) {
        self.count_wait(id);
        let deadline = self.facts.now.after(lease);
        self.alter(id, |item| {
            item.deliveries = item.deliveries.saturating_add(1);
            item.last_node = Some(node.clone());
            let node = node.clone();
            let lease = Lease { node, token, deadline, started: None, share };
            item.state = State::Claimed(Box::new(lease));
        });
        self.open_holding(id);
    }

    /// Whether a claim would get an item or reserve its node now. A waiting claimer checks this first, to avoid a log entry
    /// without effect.
    #[must_use]
    pub fn claimable(&self, claim: &Claim) -> bool {
        // Items that depend on one that has just ended become ready with the next command.
        !self.index.resolvable.is_empty() || Merge::for_claim(self, claim).has_effect()
    }

    /// Whether the claimer says that it has started the program of the next item that it would get. An item that comes again
    /// prefers no node: the first one may be at fault.
    #[must_use]
    pub fn is_warm(&self, claim: &Claim) -> bool {
        let choice = Merge::for_claim(self, claim).choose(1);
        choice.items.first().is_some_and(|(id, _share)| {
            let item = self.item(*id);
            let run = item.and_then(Item::origin).map(|origin| &origin.run);
            let key = run.and_then(|run| self.programs_key_of(self.run(run)?));
            let run = key.as_deref().or(run.map(|run| run.as_str()));
            item.is_none_or(|item| item.deliveries == 0)
                && claim.capabilities.contains(&capability::warm(run))
        })
    }

    /// The holder starts the item; from now on the attempt counts. A repeat changes nothing.
    pub(in crate::machine) fn start(&mut self, id: WorkId, token: Token) -> Result<Reply, Refusal> {
        let lease = self.heard_from(id, token)?;
        if lease.started.is_none() {
            self.facts.history.count_start(id);
            let now = self.facts.now;
            self.alter(id, |item| {
                item.attempts = item.attempts.saturating_add(1);
                item.state = State::Claimed(Box::new(Lease { started: Some(now), ..lease }));
            });
        }
        Ok(Reply::Done)
    }

    /// Gives a claim back. Without a delay the item keeps its place in line. An attempt that had begun
    /// does not count: that its holder ends is not the item's fault.
    pub(in crate::machine) fn release(
        &mut self,
        id: WorkId,
        token: Token,
        delay: Span,
    ) -> Result<Reply, Refusal> {
        let lease = self.heard_from(id, token)?;
        check_span("delay", delay, Span::default(), limits::DELAY_MAX)?;
        if lease.started.is_some() {
            self.note_attempt_end(id, &lease, AttemptEnd::Evicted);
        }
        if delay == Span::default() {
            self.put_back(id, None);
        } else {
            let until = self.facts.now.after(delay);
            self.alter(id, |item| item.state = State::Delayed { until });
        }
        if lease.started.is_some() {
            self.take_attempt_back(id);
        }
        Ok(Reply::Done)
    }

    /// Makes a held item claimable again, at its old place in line.
    pub(in crate::machine) fn put_back(&mut self, id: WorkId, error: Option<String>) {
        self.alter(id, |item| {
            item.state = State::Ready { since: item.created };
            if let Some(error) = error {
                item.last_error = Some(error.into());
            }
        });
    }

    /// Whether no further attempt may be started.
    pub(in crate::machine) fn is_exhausted(&self, id: WorkId) -> bool {
        self.item(id).is_none_or(|item| u32::from(item.attempts) >= item.request.attempts_max)
    }

    /// Renews the leases that the node still holds, and names the others.
    pub(in crate::machine) fn heartbeat(
        &mut self,
        node: &NodeId,
        claims: &[(WorkId, Token)],
        lease: Span,
    ) -> Result<Reply, Refusal> {
        check_span("lease", lease, limits::LEASE_MIN, limits::LEASE_MAX)?;
        if claims.len() > limits::HEARTBEAT_CLAIMS_MAX {
            let problem =
                format!("holds {} of at most {}", claims.len(), limits::HEARTBEAT_CLAIMS_MAX);
            return Err(invalid("claims", problem));
        }
        let deadline = self.facts.now.after(lease);
        let mut renewed = 0;
        let mut lost = vec![];
        for (id, token) in claims {
            match self.held_under(*id, *token) {
                Ok(held) if held.node == *node => {
                    renewed += 1;
                    self.alter(*id, |item| {
                        item.state = State::Claimed(Box::new(Lease { deadline, ..held }));
                    });
                }
                Ok(_) | Err(_) => {
                    self.tell_of_stop(node, *id, *token, lease);
                    lost.push(*id);
                }
            }
        }
        Ok(Reply::Renewed { renewed, lost })
    }

    /// Returns the lease of an item for a request of its holder. If the item has ended meanwhile, this
    /// request also proves that its process has ended or will not start.
    pub(in crate::machine) fn heard_from(
        &mut self,
        id: WorkId,
        token: Token,
    ) -> Result<Lease, Refusal> {
        self.hear_of_stop(id, token);
        self.held_under(id, token)
    }

    /// The lease of an item that is held under this token, as of the last command.
    #[must_use]
    pub fn lease_under(&self, id: WorkId, token: Token) -> Option<&Lease> {
        self.item(id)?.state.lease().filter(|it| it.token == token)
    }

    /// The lease of an item that is held under this token, now. A lapsed claim is reinstated first.
    pub(in crate::machine) fn held_under(
        &mut self,
        id: WorkId,
        token: Token,
    ) -> Result<Lease, Refusal> {
        self.settle(id);
        self.reinstate(id, token);
        let item = self.facts.items.get(&id).ok_or(Refusal::UnknownWork(id))?;
        match &item.state {
            State::Claimed(lease) if lease.token == token => Ok(Lease::clone(lease)),
            State::Claimed(_)
            | State::Delayed { .. }
            | State::Blocked { .. }
            | State::Ready { .. }
            | State::Completed(_)
            | State::Dead { .. }
            | State::Cancelled { .. } => {
                Err(Refusal::Fenced { work_id: id, token, now: standing(item) })
            }
        }
    }
}

/// Returns the number of items that a claim asks for.
///
/// # Errors
/// The refusal names the field that is out of bounds.
pub fn check_claim(claim: &Claim) -> Result<usize, Refusal> {
    let Claim { node: _, capabilities, labels, work_types, limit, lease } = claim;
    check_span("lease", *lease, limits::LEASE_MIN, limits::LEASE_MAX)?;
    let folders = capabilities.iter().filter(|word| capability::is_no_folder(word)).count();
    let folders = folders.min(limits::FOLDERS_LACKING_MAX);
    check_words("capabilities", capabilities.len() - folders, capabilities.iter())?;
    check_words("labels", labels.len(), labels.iter().flat_map(|(l, v)| [l, v]))?;
    check_words("work_types", work_types.len(), work_types.iter())?;
    let wanted = usize::try_from(*limit).unwrap_or(usize::MAX);
    if (1..=limits::CLAIM_ITEMS_MAX).contains(&wanted) {
        Ok(wanted)
    } else {
        Err(invalid("limit", format!("must be 1 to {}", limits::CLAIM_ITEMS_MAX)))
    }
}

/// Describes the state of an item for people.
fn standing(item: &Item) -> String {
    match &item.state {
        State::Claimed(lease) => {
            let doing = if item.status() == Status::Running { "running on" } else { "claimed by" };
            format!("{doing} {} under token {}", lease.node, lease.token)
        }
        State::Delayed { .. }
        | State::Blocked { .. }
        | State::Ready { .. }
        | State::Completed(_)
        | State::Dead { .. }
        | State::Cancelled { .. } => item.status().as_str().into(),
    }
}
