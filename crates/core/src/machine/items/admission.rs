//! Decides whether new items are accepted: limits, idempotency keys, and all of a batch or none.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::{Refusal, Reply};
use crate::id::QueueName;
use crate::id::WorkId;
use crate::limits;
use crate::machine::checks::{check_span, check_text};
use crate::machine::state::digest;
use crate::machine::{Machine, invalid};
use crate::queue::item::{Item, Needs, NewItem, Payload, State};
use crate::queue::resources::Demand;
use crate::time::Span;

/// Keys of items that planners enqueue begin so; no other may.
const RUN_KEYS: &str = "run/";

/// The source of new items, which decides about the allowed ones.
#[derive(Debug, Clone, Copy)]
pub(in crate::machine) enum Source {
    /// A submitter: items of their own.
    Submitter,
    /// A submitter of an array with `count` items.
    OfArray { count: u32 },
    /// A planner: parts of its run.
    Planner,
    /// A worker that completes an item and adds follow-up items. The limits of queues do not apply to them,
    /// and one of them replaces the completed item.
    Worker {
        /// Bytes of what ends.
        ended_bytes: u64,
    },
}

impl Machine {
    /// Adds items, all of them or none.
    pub(in crate::machine) fn enqueue(&mut self, requests: &[NewItem]) -> Result<Reply, Refusal> {
        let admitted = self.examine(requests, Source::Submitter)?;
        Ok(Reply::Enqueued(self.admit_all(requests.iter().cloned(), admitted)))
    }

    /// Checks a batch without changing anything. Returns for each request the existing item that it
    /// repeats, or `None` if it is new.
    pub(in crate::machine) fn examine(
        &self,
        requests: &[NewItem],
        source: Source,
    ) -> Result<Vec<Admission>, Refusal> {
        if requests.len() > limits::BATCH_ITEMS_MAX {
            let problem =
                format!("holds {} of at most {}", requests.len(), limits::BATCH_ITEMS_MAX);
            return Err(invalid("items", problem));
        }
        let mut seen: BTreeMap<(&QueueName, &str), usize> = BTreeMap::new();
        let mut classes: BTreeSet<(&str, &QueueName, &Needs)> = BTreeSet::new();
        let mut queues: BTreeMap<&QueueName, u64> = BTreeMap::new();
        let mut admissions = Vec::with_capacity(requests.len());
        let mut fresh = 0_u64;
        let mut bytes = 0_u64;
        for (at, request) in requests.iter().enumerate() {
            check_request(request, source).map_err(|refusal| of_item(at, refusal))?;
            self.check_room(&request.queue, 0)?;
            let mut admission = Admission::Fresh;
            if let Some(key) = request.key.as_deref() {
                admission = self.known(key, request, source)?;
                let first = *seen.entry((&request.queue, key)).or_insert(at);
                if matches!(admission, Admission::Fresh) && first < at {
                    admission = repeat_in_batch(requests, first, at)?;
                }
            }
            if matches!(admission, Admission::Fresh) {
                fresh += 1;
                bytes = bytes.saturating_add(request.bytes());
                self.check_dependencies(at, request)?;
                *queues.entry(&request.queue).or_default() += 1;
                if !self.has_class(request) {
                    classes.insert((&request.work_type, &request.queue, &request.needs));
                }
            }
            admissions.push(admission);
        }
        if !matches!(source, Source::Worker { .. }) {
            for (queue, more) in queues {
                self.check_room(queue, more)?;
            }
        }
        self.check_records(fresh, bytes, source)?;
        if self.index.classes.saturating_add(classes.len()) > limits::CLASSES_MAX {
            return Err(Refusal::TooManyKinds { limit: limits::CLASSES_MAX as u64 });
        }
        Ok(admissions)
    }

    /// Whether this number of further items may have their own records. An item that ends makes room for
    /// one follow-up item, so a full queue still drains.
    fn check_records(&self, fresh: u64, fresh_bytes: u64, source: Source) -> Result<(), Refusal> {
        let ((ended, ended_bytes), (spare, spare_bytes)) = match source {
            Source::Submitter | Source::OfArray { .. } | Source::Planner => ((0, 0), (0, 0)),
            Source::Worker { ended_bytes } => {
                ((1, ended_bytes), (self.bounds.follow_ups, self.bounds.follow_up_bytes))
            }
        };
        let more = fresh.saturating_sub(ended);
        let more_bytes = fresh_bytes.saturating_sub(ended_bytes);
        let held = self.records();
        let limit = self.bounds.records.saturating_add(spare);
        if more > 0 && held.saturating_add(more) > limit {
            return Err(Refusal::Full { held, limit });
        }
        let bytes = self.index.bytes;
        let limit = self.bounds.bytes.saturating_add(spare_bytes);
        if more_bytes > 0 && bytes.saturating_add(more_bytes) > limit {
            return Err(Refusal::TooHeavy { bytes, limit });
        }
        Ok(())
    }

    /// Carries out what [`Self::examine`] judged.
    pub(in crate::machine) fn admit_all(
        &mut self,
        requests: impl IntoIterator<Item = NewItem>,
        admissions: Vec<Admission>,
    ) -> Vec<(WorkId, bool)> {
        let mut numbers: Vec<(WorkId, bool)> = Vec::with_capacity(admissions.len());
        for (request, admission) in requests.into_iter().zip(admissions) {
            let number = match admission {
                Admission::Fresh => (self.admit(request, &numbers), true),
                Admission::Repeats(id) => (id, false),
                Admission::RepeatsInBatch(first) => {
                    (numbers.get(first).map_or(WorkId(0), |(id, _)| *id), false)
                }
            };
            numbers.push(number);
        }
        numbers
    }

    fn admit(&mut self, mut request: NewItem, earlier: &[(WorkId, bool)]) -> WorkId {
        self.facts.totals.enqueued += 1;
        let id = WorkId(self.facts.totals.enqueued);
        let now = self.facts.now;
        let awaited = Self::awaited(&request, earlier);
        let open = self.open_dependencies(&awaited);
        let state = if !open.is_empty() {
            State::Blocked { open }
        } else if request.delay == Span::default() {
            State::Ready { since: now }
        } else {
            State::Delayed { until: now.after(request.delay) }
        };
        // A million items share the text of their queue's name.
        if let Some((name, _load)) = self.index.queues.get_key_value(&request.queue) {
            request.queue = name.clone();
        }
        let item = Item {
            id,
            request,
            awaited,
            state,
            attempts: 0,
            deliveries: 0,
            claims_lost: 0,
            created: now,
            last_error: None,
            last_node: None,
        };
        self.index.insert_unfinished(&item);
        self.index.remember_key(&item);
        self.index.insert(&item);
        let group = crate::machine::state::index::group_of(&item.request);
        self.facts.items.insert(id, item);
        if let Some(group) = group {
            self.index.reseat(&self.facts, &group);
        }
        id
    }

    fn has_class(&self, request: &NewItem) -> bool {
        let classes = self.index.classes_of(&request.work_type, &request.queue);
        classes.is_some_and(|classes| classes.contains_key(&request.needs))
    }

    /// Finds the item with this key in the request's queue. A single item and an array of one item are
    /// different.
    fn known(&self, key: &str, request: &NewItem, source: Source) -> Result<Admission, Refusal> {
        let count = match source {
            Source::OfArray { count } => Some(count),
            Source::Submitter | Source::Planner | Source::Worker { .. } => None,
        };
        let queue = &request.queue;
        let index = &self.index;
        let forgotten = || self.facts.forgotten.get(&index.forgotten.get(queue, key)?);
        let (work_id, same) = if let Some(id) = index.keys.get(queue, key) {
            let array = self.facts.arrays.get(&id);
            let array = array.map(|array| (&*array.request, Some(array.count)));
            let item = || self.item(id).map(|item| (&item.request, None));
            (id, array.or_else(item) == Some((request, count)))
        } else if let Some(known) = forgotten() {
            (known.work_id, known.digest == digest::of_request(request, count))
        } else {
            return Ok(Admission::Fresh);
        };
        if same {
            Ok(Admission::Repeats(work_id))
        } else {
            Err(Refusal::KeyConflict { key: key.into(), work_id })
        }
    }
}

/// The result for one request of a batch.
#[derive(Debug, Clone, Copy)]
pub(in crate::machine) enum Admission {
    /// A new item.
    Fresh,
    /// An item that is or was there.
    Repeats(WorkId),
    /// The item of an earlier request of the same batch, at this place.
    RepeatsInBatch(usize),
}

fn repeat_in_batch(requests: &[NewItem], first: usize, at: usize) -> Result<Admission, Refusal> {
    if requests.get(first) == requests.get(at) {
        return Ok(Admission::RepeatsInBatch(first));
    }
    let problem = format!("is the key of items[{first}] too, which asks for something else");
    Err(invalid(format!("items[{at}].key"), problem))
}

/// Puts the place of an item before the name of its field, as in `items[3].key`.
fn of_item(at: usize, mut refusal: Refusal) -> Refusal {
    if let Refusal::Invalid { field, problem: _ } = &mut refusal {
        *field = format!("items[{at}].{field}");
    }
    refusal
}

fn check_request(request: &NewItem, source: Source) -> Result<(), Refusal> {
    let NewItem {
        key,
        queue: _,
        work_type,
        priority,
        payload,
        needs,
        attempts_max,
        attempt_timeout,
        pending_timeout,
        total_timeout,
        delay,
        group: _,
        after: _,
        notify: _,
    } = request;
    if let Some(key) = key {
        check_text("key", key, limits::KEY_BYTES_MAX)?;
    }
    check_text("work_type", work_type, limits::NAME_BYTES_MAX)?;
    if *priority > limits::PRIORITY_MAX {
        return Err(invalid("priority", format!("must be at most {}", limits::PRIORITY_MAX)));
    }
    check_payload(source, key.as_deref(), payload)?;
    check_needs(needs)?;
    if !(1..=limits::ATTEMPTS_MAX).contains(attempts_max) {
        let problem = format!("must be 1 to {}", limits::ATTEMPTS_MAX);
        return Err(invalid("attempts_max", problem));
    }
    check_span("attempt_timeout", *attempt_timeout, Span(1), limits::ATTEMPT_TIMEOUT_MAX)?;
    for (name, span) in [("pending_timeout", pending_timeout), ("total_timeout", total_timeout)] {
        if let Some(span) = span {
            check_span(name, *span, Span(1), limits::DEADLINE_MAX)?;
        }
    }
    check_span("delay", *delay, Span(0), limits::DELAY_MAX)
}

fn check_payload(source: Source, key: Option<&str>, payload: &Payload) -> Result<(), Refusal> {
    let of_planner = key.is_some_and(|key| key.starts_with(RUN_KEYS));
    match (source, payload) {
        (_, Payload::OfArray(_)) => {
            Err(invalid("payload", "may be part of an array only when the array is claimed"))
        }
        (Source::Submitter | Source::OfArray { .. } | Source::Worker { .. }, Payload::OfRun(_)) => {
            Err(invalid("payload", "may be part of a run only when its planner asks"))
        }
        (
            Source::Submitter | Source::OfArray { .. } | Source::Worker { .. },
            Payload::Opaque(_),
        ) if of_planner => {
            let problem = format!("must not begin with {RUN_KEYS:?}, which runs use");
            Err(invalid("key", problem))
        }
        (
            Source::Submitter | Source::OfArray { .. } | Source::Worker { .. },
            Payload::Opaque(text),
        ) => {
            if text.len() > limits::PAYLOAD_BYTES_MAX {
                let problem =
                    format!("holds {} of at most {} bytes", text.len(), limits::PAYLOAD_BYTES_MAX);
                return Err(invalid("payload", problem));
            }
            Ok(())
        }
        (Source::Planner, Payload::OfRun(_)) if of_planner => Ok(()),
        (Source::Planner, Payload::OfRun(_)) => {
            Err(invalid("key", format!("must begin with {RUN_KEYS:?}")))
        }
        (Source::Planner, Payload::Opaque(_)) => Err(invalid("payload", "must be part of the run")),
    }
}

fn check_needs(needs: &Needs) -> Result<(), Refusal> {
    let Needs { capabilities, labels, demand } = needs;
    if !demand.is_placeable() {
        let Demand { gpu_milli, .. } = demand;
        let problem = format!("is {gpu_milli}, neither below one device nor whole devices");
        return Err(invalid("needs.gpu_milli", problem));
    }
    check_words("needs.capabilities", capabilities.len(), capabilities.iter())?;
    let words = labels.iter().flat_map(|(label, value)| [label, value]);
    check_words("needs.labels", labels.len(), words)
}

/// A bounded number of bounded words, for needs and for claimers alike. Values may be empty.
pub(in crate::machine) fn check_words<'a>(
    field: &str,
    count: usize,
    mut words: impl Iterator<Item = &'a String>,
) -> Result<(), Refusal> {
    if count > limits::NEEDS_MAX {
        return Err(invalid(field, format!("holds {count} of at most {}", limits::NEEDS_MAX)));
    }
    if words.any(|word| word.len() > limits::NAME_BYTES_MAX) {
        return Err(invalid(
            field,
            format!("must be words of at most {} bytes", limits::NAME_BYTES_MAX),
        ));
    }
    Ok(())
}
