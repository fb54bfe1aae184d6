//! The items of a claim. A persistent program comes only with the first of its tasks: `ringrift_wire::work::ClaimQuery`.
//!
//! Example: a claim brings 256 calls of a Python function of 40 kB. All of them point to one copy of it.

use std::sync::Arc;

use ringrift_spec::id::WorkId;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::work::WorkItem;

/// An item whose `config` may lack its program.
pub(super) struct ClaimedItem {
    pub(super) item: WorkItem,
    pub(super) program: SharedProgram,
}

/// The `config` of the task that has brought a program; `None` for an item that shares no program.
#[derive(Clone)]
pub(super) struct SharedProgram(Option<Arc<ExactJson>>);

impl ClaimedItem {
    /// Reads the items of one claim, in the order of its reply.
    pub(super) fn all(items: Vec<WorkItem>) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::with_capacity(items.len());
        for mut item in items {
            let program = if let Some(before) = all.last_mut()
                && lacks_program(&item)
            {
                item.source.clone_from(&before.item.source);
                item.reuse_key.clone_from(&before.item.reuse_key);
                let shared =
                    before.program.0.get_or_insert_with(|| Arc::new(before.item.config.clone()));
                Some(Arc::clone(shared))
            } else {
                None
            };
            all.push(Self { item, program: SharedProgram(program) });
        }
        all
    }

    /// The `config` that has its program.
    pub(super) fn config_of_program(&self) -> &ExactJson {
        self.program.0.as_deref().unwrap_or(&self.item.config)
    }

    /// The item with its program.
    pub(super) fn whole(self) -> WorkItem {
        self.program.put_into(self.item)
    }
}

impl SharedProgram {
    /// Whether both point to the same program.
    pub(super) fn is(&self, other: &Self) -> bool {
        matches!((&self.0, &other.0), (Some(one), Some(other)) if Arc::ptr_eq(one, other))
    }

    /// Adds the fields that the `config` of the item lacks.
    pub(super) fn put_into(&self, mut item: WorkItem) -> WorkItem {
        if let Some(shared) = &self.0 {
            let mut fields = shared.fields();
            fields.extend(item.config.fields());
            item.config = ExactJson::of(&fields);
        }
        item
    }
}

/// The number and the fencing token of a claimed item; `None` if the reply lacks one.
pub(super) fn id_and_token(item: &WorkItem) -> Option<(WorkId, String)> {
    let both = item.work_id.parse().ok().zip(item.token.clone());
    if both.is_none() {
        tracing::error!(work_id = item.work_id, "claimed an item without a number or a token");
    }
    both
}

fn lacks_program(item: &WorkItem) -> bool {
    item.run_id.is_some()
        && item.config.get("payload").is_some()
        && item.config.get("argv").is_none()
}

/// Thousandths of a processor or a GPU.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "an amount beyond both ends becomes the end"
)]
pub(crate) fn milli(processors: f64) -> u32 {
    (processors * 1_000.0).round() as u32
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A claimed task of the run `a`, but with these fields.
    pub(crate) fn task(fields: &Value) -> WorkItem {
        let mut item = json!({
            "work_id": "w1", "work_type": "process", "priority": 50, "status": "claimed", "run_id": "a",
            "config": {}, "attempts": 0, "max_attempts": 1, "timeout_seconds": 60, "created_at": 0,
        });
        item.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(item).unwrap()
    }

    #[test]
    fn each_task_keeps_its_payload_and_finds_its_program_without_the_tasks_before_it() {
        // Each letter is the program of a task. A dash is a task without one.
        let item = |(index, program)| match program {
            '-' => task(&json!({ "config": { "payload": index } })),
            _ => task(&json!({ "config": { "argv": [program], "payload": index } })),
        };
        let all = ClaimedItem::all("a--bbc-".chars().enumerate().map(item).collect());
        let shares: Vec<_> = all.windows(2).map(|two| two[0].program.is(&two[1].program)).collect();
        assert_eq!(shares, [true, true, false, false, false, true]);
        let whole = all.into_iter().skip(1).map(ClaimedItem::whole);
        assert!(whole.eq("aaabbcc".chars().enumerate().map(item).skip(1)));
    }
}
