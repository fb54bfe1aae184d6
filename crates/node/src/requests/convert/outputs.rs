//! The stored files of a run, as callers see them.

use ringrift_core::data::{BlobId, DataWord};
use ringrift_core::id::RunId;
use ringrift_core::machine::{Machine, PageBounds, TaskState};
use ringrift_core::queue::workspace::OUTPUTS_FIELD;
use ringrift_wire::exact::Fields;
use ringrift_wire::task::{OutputPage, StoredOutput};

/// Some outputs of a run, a Training or an Optimization; `None` if the id is unknown.
pub fn page(machine: &Machine, id: &RunId, bounds: PageBounds) -> Option<OutputPage> {
    of_job(machine, id, bounds).or_else(|| {
        let mut rest = machine.outputs(id)?.skip_while(|(number, _, _)| *number < bounds.from);
        let outputs = rest.by_ref().take(bounds.tasks).map(|(_, path, blob)| StoredOutput {
            path: path.to_owned(),
            digest: blob.to_string(),
        });
        let outputs = outputs.collect();
        Some(OutputPage { outputs, next_offset: rest.next().map(|(number, _, _)| number) })
    })
}

/// The files of failed attempts; `None` if the id is unknown.
pub fn failed_page(machine: &Machine, id: &RunId, bounds: PageBounds) -> Option<OutputPage> {
    let _known = machine.outputs(id)?;
    let all = machine.provenance(id).into_iter().flat_map(|it| &it.failed_outputs);
    let mut rest = (0..).zip(all).skip(bounds.from as usize);
    let mut outputs = Vec::new();
    for (_, (path, files)) in rest.by_ref().take(bounds.tasks) {
        let beside = if files.matching.is_some() { ".named" } else { "" };
        for (blob, suffix) in [(files.matching, ""), (files.named, beside)] {
            let path = format!("failed/{path}{suffix}");
            outputs.extend(blob.map(|it| StoredOutput { path, digest: it.to_string() }));
        }
    }
    Some(OutputPage { outputs, next_offset: rest.next().map(|(number, _)| number) })
}

/// The outputs of one task of a Job, and the files of its failed attempts.
#[must_use]
pub fn of_task(machine: &Machine, id: &RunId, index: u32) -> Vec<StoredOutput> {
    let bounds = |from, tasks| PageBounds { from, tasks, bytes: usize::MAX };
    let pages =
        [of_job(machine, id, bounds(index, 1)), failed_page(machine, id, bounds(0, usize::MAX))];
    let index = index.to_string();
    let is_own = |output: &StoredOutput| {
        let path = output.path.strip_prefix("failed/").unwrap_or(&output.path);
        path.split(['.', '/']).next() == Some(&index)
    };
    pages.into_iter().flatten().flat_map(|page| page.outputs).filter(is_own).collect()
}

fn of_job(machine: &Machine, id: &RunId, bounds: PageBounds) -> Option<OutputPage> {
    let page = machine.tasks(id, bounds, |state| state == TaskState::Done)?;
    let spec = &machine.run(id)?.spec;
    let words = spec.data_words().unwrap_or_default();
    let mut outputs = Vec::new();
    let has_patterns = !spec.program().workspace.output.is_empty();
    // A named output must not collide with a matching file.
    let separator = if has_patterns { '.' } else { '/' };
    for task in &page.tasks {
        let fields: Fields =
            serde_json::from_str(task.text.unwrap_or_default()).unwrap_or_default();
        outputs.extend(fields.into_iter().filter_map(|(name, value)| {
            let digest = value.text().parse::<BlobId>().ok()?.to_string();
            if name == OUTPUTS_FIELD && has_patterns {
                return Some(StoredOutput { path: task.index.to_string(), digest });
            }
            let path = format!("{}{separator}{name}", task.index);
            words.contains(&DataWord::Output(name)).then_some(StoredOutput { path, digest })
        }));
    }
    Some(OutputPage { outputs, next_offset: page.next })
}
