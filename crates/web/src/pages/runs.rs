//! The list of runs, and the search.

use ringrift_wire::run::{Phase, RunStatus};

use super::run;
use crate::figures::{amount, count};
use crate::frame::{Made, Page, Section};
use crate::parts::{Field, Form, Link, Part};

/// Runs on the page. The search finds the others.
const SHOWN_MAX: usize = 50;
const TABS: [(&str, &str); 4] =
    [("all", "All"), ("trouble", "Failed or stuck"), ("active", "Active"), ("ended", "Ended")];

fn is_in(tab: &str, run: &RunStatus) -> bool {
    match tab {
        "trouble" => run.phase == Phase::Failed || run::stuck(run).is_some(),
        "active" => run.phase == Phase::Active,
        "ended" => run.phase != Phase::Active,
        _ => true,
    }
}

/// `runs` are the newest ones that the `search` finds. The page shows those of one tab.
#[must_use]
pub fn page(runs: &[RunStatus], tab: &str, search: &str, made: Made) -> Page {
    let among = |is_counted: &dyn Fn(&RunStatus) -> bool| {
        runs.iter().filter(|run| is_counted(run)).count() as u64
    };
    let failed = among(&|run| run.phase == Phase::Failed);
    let stuck = among(&|run| run::stuck(run).is_some());
    let active = among(&|run| run.phase == Phase::Active) - stuck;
    let answer = match (failed, stuck) {
        _ if runs.is_empty() && search.is_empty() => "Nothing runs yet".to_owned(),
        _ if runs.is_empty() => format!("Nothing is called “{search}”"),
        (0, 0) => "No run failed or is stuck".to_owned(),
        (_, 0) => format!("{} failed", amount(failed, "run")),
        (_, _) => format!("{} failed, {} stuck", amount(failed, "run"), count(stuck)),
    };
    let field = Field { label: "Search", kind: "search", name: "q", value: search.to_owned() };
    let form = Part::Form(Form {
        method: "get",
        to: "/ui/runs".to_owned(),
        fields: vec![field],
        button: "Search",
    });
    if runs.is_empty() {
        let page = Page::new(
            Section::Runs,
            answer,
            "The search takes a part of a run's name, its queue, a task such as sweep1/13, or a work item.",
        );
        let all = Part::Buttons(vec![Link::new("All runs", "/ui/runs")]);
        return page.with([form]).with(if search.is_empty() {
            first_commands()
        } else {
            vec![all]
        });
    }
    let link = |(word, name): (&str, &str)| {
        let text = format!("{name} {}", count(among(&|run| is_in(word, run))));
        Link::new(text, format!("/ui/runs?show={word}")).current_if(word == tab)
    };
    let mut shown: Vec<&RunStatus> = runs.iter().filter(|run| is_in(tab, run)).collect();
    shown.sort_by_key(|run| (run::stuck(run).is_none(), run.phase != Phase::Active));
    let remark = if shown.len() > SHOWN_MAX {
        format!("the first {SHOWN_MAX}; the search finds others")
    } else {
        String::new()
    };
    Page::new(
        Section::Runs,
        answer,
        format!(
            "Of the newest {}, {} run or wait for their turn.",
            count(runs.len() as u64),
            count(active)
        ),
    )
    .with([form])
    .with(search.is_empty().then(|| Part::Tabs("Which runs", TABS.map(link).into())))
    .with(run::table(shown.into_iter().take(SHOWN_MAX), made).under("Runs", remark))
}

pub(super) fn first_commands() -> Vec<Part> {
    let mut parts = vec![Part::heading("Start your first run", "")];
    parts.extend(Part::command(
        "This runs 100 small tasks:",
        "ringrift submit --wait --count 100 -- sh -c 'echo $RINGRIFT_INDEX'",
    ));
    parts.extend(Part::command(
        "Or ask whether one engine is better than another:",
        "ringrift gauntlet run --candidate new=own@nodes=2000 --baseline old=own@nodes=500",
    ));
    parts
}
