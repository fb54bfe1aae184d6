//! The frame that all pages have: the bar at the top, the answer, and the parts below it.

use askama::Template;

use crate::figures;
use crate::parts::table::CellPlot;
use crate::parts::{Link, Mark, Part};

/// The circumstances in which a page is made.
#[derive(Debug, Clone, Copy, Default)]
pub struct Made {
    /// The time in Unix seconds.
    pub at: f64,
    /// Seconds since a majority of the cluster confirmed the data; `None` if that was a moment ago.
    pub age: Option<f64>,
    /// When the leader changed, if that was a moment ago.
    pub leader_changed_at: Option<f64>,
    /// The number of things that have failed, and of those that stand still.
    pub needs: [usize; 2],
    /// Whether the reader may cancel, retry and change runs.
    pub may_steer: bool,
    /// Whether the reader may drain nodes.
    pub may_drain: bool,
    /// Whether the page is a file of its own, without links to an agent.
    pub is_report: bool,
}

/// An entry of the bar at the top.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Section {
    Overview,
    Runs,
    Training,
    Ratings,
    Nodes,
    Queues,
    Usage,
    Events,
}

const SECTIONS: &[(Section, &str, &str)] = &[
    (Section::Overview, "Overview", "/dashboard"),
    (Section::Runs, "Runs", "/ui/runs"),
    (Section::Training, "Training", "/ui/trainings"),
    (Section::Ratings, "Ratings", "/ui/ratings"),
    (Section::Nodes, "Nodes", "/ui/nodes"),
    (Section::Queues, "Queues", "/work_queue"),
    (Section::Usage, "Usage", "/ui/usage"),
    (Section::Events, "Events", "/ui/events"),
];

/// A page before it is written.
#[derive(Debug, Default)]
pub struct Page {
    pub(crate) section: Option<Section>,
    /// The pages above this one, and its own name.
    pub(crate) path: Vec<Link>,
    pub(crate) name: String,
    /// The heading, and one more sentence.
    pub(crate) answer: String,
    pub(crate) lead: String,
    /// Each band has one column, or a narrow one beside it.
    pub(crate) bands: Vec<Vec<Vec<Part>>>,
    /// Whether the browser keeps it up to date.
    pub(crate) is_live: bool,
}

impl Page {
    pub(crate) fn new(
        section: Section,
        answer: impl Into<String>,
        lead: impl Into<String>,
    ) -> Self {
        Self {
            section: Some(section),
            answer: answer.into(),
            lead: lead.into(),
            is_live: true,
            ..Self::default()
        }
    }

    pub(crate) fn at(self, path: impl Into<Vec<Link>>, name: impl Into<String>) -> Self {
        Self { path: path.into(), name: name.into(), ..self }
    }

    pub(crate) fn with(mut self, parts: impl IntoIterator<Item = Part>) -> Self {
        self.bands.push(vec![parts.into_iter().collect()]);
        self
    }

    pub(crate) fn split(mut self, main: Vec<Part>, side: Vec<Part>) -> Self {
        self.bands.push([main, side].into_iter().filter(|column| !column.is_empty()).collect());
        self
    }

    /// The page as HTML.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn html(&self, made: Made) -> askama::Result<String> {
        let html = Frame { page: self, made }.render()?;
        // The quotes of all values are escaped, so this finds only links.
        Ok(if made.is_report { html.replace("<a href=\"/", "<a data-path=\"/") } else { html })
    }
}

/// Lets the links, forms and scripts of a written page begin with `root` in place of a slash.
#[must_use]
pub fn with_root(html: &str, root: &str) -> String {
    let mut html = html.to_owned();
    for attribute in ["href", "action", "src"] {
        // The quotes of all values are escaped, so this finds only attributes.
        html = html.replace(&format!(" {attribute}=\"/"), &format!(" {attribute}=\"{root}"));
    }
    html
}

#[derive(Template)]
#[template(path = "page.html")]
struct Frame<'a> {
    page: &'a Page,
    made: Made,
}

impl Frame<'_> {
    fn title(&self) -> String {
        let Page { name, answer, .. } = self.page;
        if name.is_empty() { answer.clone() } else { format!("{name}: {answer}") }
    }

    fn is_in(&self, section: &Section) -> bool {
        self.page.section == Some(*section)
    }

    fn needs(&self) -> Option<Mark> {
        match self.made.needs {
            [0, 0] => None,
            [0, stuck] => Some(Mark::warn(&stuck.to_string())),
            [failed, stuck] => Some(Mark::bad(&(failed + stuck).to_string())),
        }
    }

    /// A word and a sentence about the leader.
    fn notice(&self) -> Option<(String, String)> {
        let old = |age| {
            let text = "This agent has no leader and shows its local state. Updates resume when a leader is elected.";
            (format!("▲ {} old", figures::span(age)), text.to_owned())
        };
        let changed = |at| {
            (
                "▲ new leader".to_owned(),
                format!("The leader changed at {}. Work continues.", figures::clock(at)),
            )
        };
        self.made.age.map(old).or_else(|| self.made.leader_changed_at.map(changed))
    }
}
