//! The code and the environments of a run, at the end of its page.

use std::collections::BTreeSet;

use ringrift_wire::provenance::{NodeEnvironment, Provenance};

use crate::figures::amount;
use crate::frame::{Made, Page};
use crate::parts::Part;

/// The newest snapshots and environments on a page. A report has all.
const SHOWN_MAX: usize = 8;
/// Packages of one environment on a page.
const PACKAGES_SHOWN_MAX: usize = 24;

/// Adds the section to the page of a run.
#[must_use]
pub fn below(
    page: Page,
    Provenance { run_id, code, environments, spec: _ }: &Provenance,
    made: Made,
) -> Page {
    let most = if made.is_report { usize::MAX } else { SHOWN_MAX };
    let of_nodes = |environment: &NodeEnvironment| {
        let mut facts = vec![("nodes", environment.nodes_in_words())];
        if code.len() > 1
            && let Some(snapshot) = environment.snapshot
        {
            facts.push(("snapshot", snapshot.to_string()));
        }
        facts.extend(environment.facts());
        facts.extend(packages(environment, environments, made).map(|list| ("packages", list)));
        facts
    };
    let blocks = code
        .iter()
        .rev()
        .take(most)
        .map(|version| version.facts())
        .chain(environments.iter().rev().take(most).map(of_nodes));
    let mut parts = Vec::from_iter(blocks.map(|facts| {
        Part::Code(
            Vec::from_iter(facts.iter().map(|(title, value)| format!("{title:<10} {value}")))
                .join("\n"),
        )
    }));
    if parts.is_empty() {
        return page;
    }
    parts.insert(0, Part::heading("Provenance", amount(environments.len() as u64, "environment")));
    parts.extend((!made.is_report).then(|| {
        Part::Note(format!(
            "The report has the whole record, and so has `ringrift get {run_id} --provenance`."
        ))
    }));
    page.with(parts)
}

/// Those in which the environments differ come first.
fn packages(own: &NodeEnvironment, all: &[NodeEnvironment], made: Made) -> Option<String> {
    let is_common = |(name, version)| {
        let mut known = all.iter().filter(|it| it.environment.python.is_some());
        known.all(|it| it.environment.packages.get::<String>(name) == Some(version))
    };
    let sorted =
        BTreeSet::from_iter(own.environment.packages.iter().map(is_common).zip(own.requirements()));
    let most = if made.is_report { usize::MAX } else { PACKAGES_SHOWN_MAX };
    let rest = (sorted.len() > most).then(|| format!("and {} more", sorted.len() - most));
    sorted
        .into_iter()
        .take(most)
        .map(|(_, it)| it)
        .chain(rest)
        .reduce(|list, next| list + " " + &next)
}
