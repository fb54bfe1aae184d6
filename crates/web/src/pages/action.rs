//! The things that a person can do from a page. Each asks once, and names what it will hit.

use ringrift_wire::run::{Phase, RunKind, RunStatus};
use ringrift_wire::training::TrainingStatus;

use crate::figures::amount;
use crate::frame::{Made, Page};
use crate::parts::{Field, Form, Link, Part};

/// Its page is `/ui/do/WORD/NAME`, with the name of a run or a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Ends a run.
    Cancel,
    /// Runs the failed tasks of a Job again.
    Retry,
    /// Gives a run another priority.
    Priority,
    /// Begins no further tasks of a run.
    Pause,
    /// Ends that.
    Resume,
    /// Gives a node no new tasks.
    Drain,
    /// Ends that.
    Undrain,
    /// Makes an older model of a Training its champion.
    Rollback,
}

/// The kinds of things that actions are done to. Each kind has its own function that asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// [`Action::ask_for_run`]
    Run,
    /// [`Action::ask_for_node`]
    Node,
    /// [`ask_for_rollback`]
    Training,
}

const WORDS: [(Action, &str, &str); 8] = [
    (Action::Cancel, "cancel", "Cancel"),
    (Action::Retry, "retry", "Retry what failed"),
    (Action::Priority, "priority", "Set the priority"),
    (Action::Pause, "pause", "Pause"),
    (Action::Resume, "resume", "Resume"),
    (Action::Drain, "drain", "Drain"),
    (Action::Undrain, "undrain", "Use again"),
    (Action::Rollback, "rollback", "Roll back"),
];

impl Action {
    /// The action with this word in its path.
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        WORDS.into_iter().find(|(_, own, _)| *own == word).map(|(action, _, _)| action)
    }

    /// The kind of thing that it is done to.
    #[must_use]
    pub const fn target(self) -> Target {
        match self {
            Self::Cancel | Self::Retry | Self::Priority | Self::Pause | Self::Resume => Target::Run,
            Self::Drain | Self::Undrain => Target::Node,
            Self::Rollback => Target::Training,
        }
    }

    /// The page of its subject.
    #[must_use]
    pub fn back(self, name: &str) -> String {
        if self.target() == Target::Node { "/ui/nodes".to_owned() } else { Link::run(name).to }
    }

    /// `None` if the reader may not do it, or no leader could.
    pub(super) fn button(self, name: &str, made: Made) -> Option<Link> {
        let (_, word, text) = WORDS[self as usize];
        let may = if self.target() == Target::Node { made.may_drain } else { made.may_steer };
        (may && made.age.is_none())
            .then(|| Link::new(format!("{text}…"), format!("/ui/do/{word}/{name}")))
    }

    fn question(
        self,
        name: &str,
        answer: String,
        lead: String,
        fields: impl IntoIterator<Item = Field>,
    ) -> Page {
        let (_, word, button) = WORDS[self as usize];
        let form = Form {
            method: "post",
            to: format!("/ui/do/{word}/{name}"),
            fields: fields.into_iter().collect(),
            button,
        };
        Page { answer, lead, ..Page::default() }
            .with([Part::Form(form), Part::Buttons(vec![Link::new("Go back", self.back(name))])])
    }

    /// The page that asks before it is done to a run.
    #[must_use]
    pub fn ask_for_run(self, run: &RunStatus) -> Page {
        let id = &run.run_id;
        let noun = if run.kind.has_games() { "pair" } else { "task" };
        let running = amount(run.running, noun);
        let (answer, lead) = match self {
            Self::Cancel => (
                format!("Cancel {id}?"),
                format!("This stops {running} now, and no further one begins. Results are kept."),
            ),
            Self::Retry => (
                format!("Run {} of {id} again?", amount(run.failed, "failed task")),
                "Tasks that are done keep their results.".to_owned(),
            ),
            Self::Priority => (
                format!("Give {id} another priority?"),
                "It applies to tasks that have not begun, and ranks them against the work of all queues.".to_owned(),
            ),
            Self::Pause => (
                format!("Pause {id}?"),
                "Running tasks continue, and no new ones start.".to_owned(),
            ),
            Self::Resume | Self::Drain | Self::Undrain | Self::Rollback => {
                (format!("Resume {id}?"), "Its tasks begin again.".to_owned())
            }
        };
        let field = Field {
            label: "Priority, 0 to 100",
            kind: "number",
            name: "priority",
            value: run.priority.to_string(),
        };
        self.question(id, answer, lead, (self == Self::Priority).then_some(field))
    }

    /// The page that asks before it is done to a node that holds so many tasks.
    #[must_use]
    pub fn ask_for_node(self, node: &str, held: u64) -> Page {
        if self != Self::Drain {
            return self.question(
                node,
                format!("Use {node} again?"),
                "It gets tasks at once.".to_owned(),
                None,
            );
        }
        let lead = format!(
            "It gets no new tasks. It holds {} now, which may continue.",
            amount(held, "task")
        );
        self.question(node, format!("Drain {node}?"), lead, [reason()])
    }
}

fn reason() -> Field {
    Field { label: "Reason", kind: "text", name: "reason", value: String::new() }
}

/// The page that asks before a rollback. Its form names the champion, so the order is refused if that changes meanwhile.
#[must_use]
pub fn ask_for_rollback(training: &TrainingStatus) -> Page {
    let id = &training.summary.training_id;
    let Some((champion, model)) = training.summary.champion.zip(training.champion_before()) else {
        return super::refusal(
            "Cannot roll back",
            &format!("{id} has had no earlier champion."),
            false,
        );
    };
    let fields = [
        Field::hidden("champion", champion.to_string()),
        Field { label: "Model", kind: "number", name: "model", value: model.to_string() },
        reason(),
    ];
    let lead = format!(
        "The model with the number below replaces g{champion} as champion. The generation under way is stopped, and the games of newer champions leave the replay buffer."
    );
    Action::Rollback.question(id, format!("Roll {id} back?"), lead, fields)
}

/// The buttons that fit a run.
pub(super) fn of_run(run: &RunStatus, made: Made) -> Vec<Link> {
    let is_active = run.phase == Phase::Active;
    let is_job = run.kind == RunKind::Job;
    let has_items = is_active && (is_job || run.kind.has_games());
    let actions = [
        (is_job && run.failed > 0, Action::Retry),
        (has_items, Action::Priority),
        (is_active, if run.suspended { Action::Resume } else { Action::Pause }),
        (has_items, Action::Cancel),
    ];
    actions
        .into_iter()
        .filter(|(fits, _)| *fits)
        .filter_map(|(_, action)| action.button(&run.run_id, made))
        .collect()
}
