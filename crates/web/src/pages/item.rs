//! The page of one task or work item: why it waits, or why it failed.

use ringrift_core::run::tasks::in_one_line;
use ringrift_wire::task::{StoredOutput, Task, TaskStatus};
use ringrift_wire::usage::utilization::Utilization;
use ringrift_wire::work::{ItemStatus, WorkItem};

use super::action;
use super::load::{self, Timeline};
use crate::figures::{command_line, moment, or_dash, shortened, span, took};
use crate::frame::{Made, Page, Section};
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Link, Part, log};

/// Bytes from the end of an attempt's output.
pub const OUTPUT_BYTES_SHOWN: u64 = 16 * 1024;
/// Characters of an error in the lead, and of a command or a result.
const LEAD_CHARS_MAX: usize = 300;
const CODE_CHARS_MAX: usize = 2_000;
/// The start of a digest, which is enough to recognise a file.
const DIGEST_CHARS_MAX: usize = 20;
/// The newest attempts get a tab.
const TABS_MAX: u32 = 10;

/// A run remembers its tasks for longer than the queue remembers their items, so either may be missing.
#[derive(Debug, Clone)]
pub struct ItemView {
    /// As it was asked for: `sweep1/13` or `w42`.
    pub name: String,
    /// Its run.
    pub run: Option<ringrift_wire::run::RunStatus>,
    /// It as a task of a Job.
    pub task: Option<Task>,
    /// It as an item of the queue.
    pub item: Option<WorkItem>,
    /// The attempt that was asked for.
    pub attempt: Option<u32>,
    /// The end of that attempt's output, or the reason for which there is none.
    pub output: Result<String, String>,
    /// The samples of that attempt. A short one has none.
    pub utilization: Utilization,
    /// The files that it has stored.
    pub files: Vec<StoredOutput>,
}

/// The page.
#[must_use]
pub fn page(view: &ItemView, made: Made) -> Page {
    let ItemView { name, run, task, item, attempt, output, utilization, files } = view;
    let task = task.as_ref();
    let item = item.as_ref();
    let holder =
        item.and_then(|it| it.claimed_by.clone()).or(task.and_then(|it| it.node_id.clone()));
    let node = or_dash(holder.clone());
    let attempts = item.map(|it| it.attempts).or(task.map(|it| it.attempts)).unwrap_or(0);
    let (answer, lead) = answer(view, &node);
    let starts = item.and_then(|it| it.starts).unwrap_or(attempts);
    let shown = attempt.unwrap_or(starts);
    let tab = |it: u32| {
        Link::new(format!("Attempt {it}"), format!("/ui/work/{name}?attempt={it}"))
            .current_if(it == shown)
    };
    let mut main =
        vec![Part::heading("Output", format!("its end; ringrift logs {name} prints all"))];
    main.extend((starts > 1).then(|| {
        Part::Tabs(
            "Which attempt",
            (starts.saturating_sub(TABS_MAX) + 1..=starts).map(tab).collect(),
        )
    }));
    main.push(match output {
        Ok(text) => Part::Log(log::spans(text)),
        Err(reason) => Part::Text(reason.clone()),
    });
    main.extend(downloads(name, files));
    if !utilization.samples.is_empty() {
        main.extend(load::parts(utilization, Timeline::SinceStart));
    }
    let command =
        item.and_then(|it| it.config.get("argv")).map(|words| command_line(words.strings()));
    let result =
        item.and_then(|it| it.result.as_ref()).filter(|it| !it.is_null()).map(ToString::to_string);
    for (heading, text) in [("Command", command), ("Result", result)] {
        main.extend(text.into_iter().flat_map(|text| {
            [Part::heading(heading, ""), Part::Code(shortened(&text, CODE_CHARS_MAX))]
        }));
    }
    let mut facts = vec![Fact::new(
        "Attempts",
        attempts.to_string(),
        item.map(|it| format!("of at most {}", it.max_attempts)).unwrap_or_default(),
    )];
    facts.push(Fact::new("Node", node, ""));
    facts
        .extend(task.and_then(|it| it.seconds).map(|seconds| Fact::new("Time", took(seconds), "")));
    facts.extend(item.map(|it| {
        let more = format!(
            "{} ago; queue {}, priority {}",
            span(made.at - it.created_at),
            it.queue,
            it.priority
        );
        Fact::new("Queued", moment(it.created_at, made.at), more)
    }));
    let path: Vec<Link> = [Link::new("Runs", "/ui/runs")]
        .into_iter()
        .chain(run.iter().map(|it| Link::run(&it.run_id)))
        .collect();
    let mut buttons = Vec::from_iter(run.iter().flat_map(|run| action::of_run(run, made)));
    buttons.extend(holder.map(|node| Link { text: "Node".to_owned(), ..Link::node(&node) }));
    Page::new(Section::Runs, answer, lead)
        .at(path, name)
        .with([Part::Buttons(buttons)])
        .split(main, vec![Part::heading("Task", ""), Part::Facts(facts)])
}

fn downloads(name: &str, files: &[StoredOutput]) -> Vec<Part> {
    let run = name.split('/').next().unwrap_or(name);
    let row = |StoredOutput { path, digest }: &StoredOutput| {
        let plain =
            path.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.', "-");
        let saved_as = format!("{run}-{plain}");
        let link = Link::new(&saved_as, format!("/ui/files/{digest}/{saved_as}"));
        [Cell::link(link), Cell { is_code: true, ..Cell::verbatim(digest, DIGEST_CHARS_MAX) }]
    };
    Table::new([("Download", ""), ("Digest", "m")], files.iter().map(row))
        .slim()
        .under("Files", "a directory comes as a tar file")
}

fn answer(ItemView { run, task, item, .. }: &ItemView, node: &str) -> (String, String) {
    let task = task.as_ref();
    let item = item.as_ref();
    let error = task.and_then(|it| it.error.as_deref()).or(item.and_then(|it| it.error.as_deref()));
    let error = error.map(|error| shortened(&in_one_line(error), LEAD_CHARS_MAX));
    let reasons = item.map(|it| &it.why).or(run.as_ref().map(|it| &it.waits)).into_iter().flatten();
    let reasons: Vec<&str> = reasons.map(|it| it.message.as_str()).collect();
    let earlier =
        error.iter().map(|error| format!("An earlier attempt failed: {error}")).collect::<String>();
    match (task.map(|it| it.status.clone()).unwrap_or_else(|| status(item)), reasons.as_slice()) {
        (TaskStatus::Done, _) => (format!("Done on {node}"), String::new()),
        (TaskStatus::Running, _) => (format!("Runs on {node}"), earlier),
        (TaskStatus::Failed, _) => ("It failed".to_owned(), error.unwrap_or_default()),
        (TaskStatus::Cancelled, _) => ("It was cancelled".to_owned(), String::new()),
        (_, []) => ("Waits for its turn".to_owned(), earlier),
        (_, reasons) => ("It waits".to_owned(), [reasons, &[earlier.as_str()]].concat().join(". ")),
    }
}

fn status(item: Option<&WorkItem>) -> TaskStatus {
    match item.map(|it| &it.status) {
        Some(ItemStatus::Claimed | ItemStatus::Running) => TaskStatus::Running,
        Some(ItemStatus::Completed) => TaskStatus::Done,
        Some(ItemStatus::Failed) => TaskStatus::Failed,
        Some(ItemStatus::Cancelled) => TaskStatus::Cancelled,
        Some(
            ItemStatus::Pending
            | ItemStatus::Delayed
            | ItemStatus::Blocked
            | ItemStatus::Unknown(_),
        )
        | None => TaskStatus::Waiting,
    }
}
