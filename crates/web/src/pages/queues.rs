//! The page of the queues: how much waits, and why.

use ringrift_wire::tenancy::Queue;
use ringrift_wire::work::{QueueStatus, WorkItem};

use crate::figures::{amount, count, or_dash, span, thousandths};
use crate::frame::{Made, Page, Section};
use crate::parts::Link;
use crate::parts::table::{Cell, Table};

/// Queues on the page, and running tasks.
const QUEUES_MAX: usize = 100;
const RUNNING_MAX: usize = 20;

/// The page.
#[must_use]
pub fn page(queues: &[Queue], work: &QueueStatus, made: Made) -> Page {
    let waiting = queues.iter().map(|it| it.queued).sum();
    let held = queues.iter().map(|it| it.held).sum();
    let answer = match (held, waiting) {
        (0, 0) => "No task runs or waits".to_owned(),
        _ => format!("{} running, {} waiting", amount(held, "task"), count(waiting)),
    };
    let lead = match work.pending.first().and_then(|it| it.why.first()) {
        _ if work.backpressure.active => "The queue is full, and refuses new work.".to_owned(),
        Some(reason) => format!("The next one: {}.", reason.message),
        None => String::new(),
    };
    let of = |most: Option<u32>| {
        most.map(|most| format!("at most {}", count(most.into()))).unwrap_or_default()
    };
    let queue = |Queue { name, settings, max_priority, queued, held, gpu_milli }: &Queue| {
        [
            Cell::link(Link::new(name, format!("/ui/runs?q={name}"))),
            Cell::of(settings.weight.to_string()).more(
                max_priority.map(|cap| format!("priority at most {cap}")).unwrap_or_default(),
            ),
            Cell::of(count(*held)).more(of(settings.max_running)),
            Cell::of(count(*queued)).more(of(settings.max_queued)),
            Cell::of(thousandths(*gpu_milli)).more(
                settings
                    .max_gpu_milli
                    .map(|it| format!("at most {}", thousandths(it.into())))
                    .unwrap_or_default(),
            ),
        ]
    };
    let item = |it: &WorkItem, text: Option<String>| {
        let name =
            Cell::link(Link::work(&it.work_id)).more(it.run_id.as_ref().unwrap_or(&it.work_type));
        [
            name,
            Cell::of(or_dash(text)),
            Cell::of(&it.queue),
            Cell::of(span(made.at - it.created_at)),
        ]
    };
    let columns = |name| [("Task", ""), (name, ""), ("Queue", "m"), ("Age", "n")];
    let next = work.pending.iter().map(|it| item(it, it.why.first().map(|it| it.message.clone())));
    let running = work.running.iter().take(RUNNING_MAX).map(|it| item(it, it.claimed_by.clone()));
    let mut queues = Vec::from_iter(queues);
    queues.sort_by_key(|it| std::cmp::Reverse(it.queued + it.held));
    let table = Table::new(
        [("Queue", ""), ("Weight", "n m"), ("Running", "n"), ("Waiting", "n"), ("GPUs", "n m")],
        queues.into_iter().take(QUEUES_MAX).map(queue),
    );
    Page::new(Section::Queues, answer, lead)
        .with(table.slim().under("Queues", "they share the cluster by their weights"))
        .with(Table::new(columns("Why it waits"), next).under("Next to run", ""))
        .with(
            Table::new(columns("Node"), running)
                .slim()
                .under("Running", format!("the first {RUNNING_MAX}")),
        )
}
