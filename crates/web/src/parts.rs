//! The parts that pages are made of. `templates/part.html` writes them.

pub(crate) mod board;
pub(crate) mod chart;
pub(crate) mod log;
pub(crate) mod pager;
pub(crate) mod table;

use self::board::Board;
use self::chart::Chart;
use self::table::{Cell, SortLink, Table};

#[derive(Debug)]
pub(crate) enum Part {
    /// With a remark behind it.
    Heading(String, String),
    Text(String),
    /// Small text that explains the part above it.
    Note(String),
    /// A command, or data.
    Code(String),
    /// The output of a program.
    Log(Vec<log::Span>),
    /// The part that is done, in percent.
    Bar(String),
    Facts(Vec<Fact>),
    Buttons(Vec<Link>),
    /// With their name for screen readers.
    Tabs(&'static str, Vec<Link>),
    Steps(Vec<Step>),
    Needs(Vec<Need>),
    Form(Form),
    Table(Table),
    /// A table of any width that scrolls sideways, with a link for each column.
    Sheet(Table, Vec<SortLink>),
    Chart(Chart),
    /// Small charts side by side.
    Charts(Vec<Chart>),
    Board(Board),
}

impl Part {
    pub(crate) fn heading(text: &str, remark: impl Into<String>) -> Self {
        Self::Heading(text.to_owned(), remark.into())
    }

    /// A sentence, and the command that it speaks of.
    pub(crate) fn command(text: &str, command: impl Into<String>) -> [Self; 2] {
        [Self::Text(text.to_owned()), Self::Code(command.into())]
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Link {
    pub(crate) text: String,
    pub(crate) to: String,
    pub(crate) is_current: bool,
}

impl Link {
    pub(crate) fn new(text: impl Into<String>, to: impl Into<String>) -> Self {
        Self { text: text.into(), to: to.into(), is_current: false }
    }

    pub(crate) fn run(id: &str) -> Self {
        Self::new(id, format!("/ui/runs/{id}"))
    }

    /// To a task such as `sweep1/13`, or a work item such as `w42`.
    pub(crate) fn work(name: &str) -> Self {
        Self::new(name, format!("/ui/work/{name}"))
    }

    pub(crate) fn node(name: &str) -> Self {
        Self::new(name, format!("/ui/nodes/{name}"))
    }

    pub(crate) fn current_if(self, is_current: bool) -> Self {
        Self { is_current, ..self }
    }
}

/// A sign and a word on one of the two fills that mean trouble.
#[derive(Debug, Clone)]
pub(crate) struct Mark {
    pub(crate) class: &'static str,
    pub(crate) word: String,
}

impl Mark {
    /// For something that has failed.
    pub(crate) fn bad(word: &str) -> Self {
        Self { class: "bad", word: format!("✕ {word}") }
    }

    /// For something that stands still, or that the cluster does without.
    pub(crate) fn warn(word: &str) -> Self {
        Self { class: "warn", word: format!("▲ {word}") }
    }

    pub(crate) fn is_bad(&self) -> bool {
        self.class == "bad"
    }
}

/// A small name with a large figure.
#[derive(Debug)]
pub(crate) struct Fact {
    pub(crate) name: &'static str,
    pub(crate) value: String,
    pub(crate) more: String,
}

impl Fact {
    pub(crate) fn new(
        name: &'static str,
        value: impl Into<String>,
        more: impl Into<String>,
    ) -> Self {
        Self { name, value: value.into(), more: more.into() }
    }
}

/// A step of a loop.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) name: &'static str,
    pub(crate) is_now: bool,
    pub(crate) cell: Cell,
}

/// A thing that needs somebody.
#[derive(Debug)]
pub(crate) struct Need {
    pub(crate) mark: Mark,
    pub(crate) subject: Link,
    pub(crate) text: String,
    pub(crate) since: String,
    pub(crate) buttons: Vec<Link>,
}

#[derive(Debug)]
pub(crate) struct Form {
    pub(crate) method: &'static str,
    pub(crate) to: String,
    pub(crate) fields: Vec<Field>,
    pub(crate) button: &'static str,
}

#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) label: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) name: &'static str,
    pub(crate) value: String,
}

impl Field {
    pub(crate) const fn hidden(name: &'static str, value: String) -> Self {
        Self { label: "", kind: "hidden", name, value }
    }
}
