//! The scores of the champions against each other. Ratings hide a cycle; here it shows as losses to older champions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ringrift_wire::training::{GenerationStatus, TrainingStatus};

use crate::parts::table::{Cell, Table};
use crate::parts::{Mark, Part};

/// So many columns fit the page, and the first few of them a phone.
const CHAMPIONS_MAX: usize = 12;
const CHAMPIONS_ON_PHONES: usize = 4;

fn name(generation: u32) -> String {
    format!("g{generation}")
}

/// The columns, newest first. The easiest opponents are left out.
fn opponents(champions: &[&GenerationStatus]) -> Vec<u32> {
    let mut lowest = BTreeMap::<u32, f64>::new();
    for (name, score) in champions.iter().flat_map(|it| &it.meetings) {
        if let Ok(generation) = name.trim_start_matches('g').parse() {
            lowest.entry(generation).and_modify(|it| *it = it.min(*score)).or_insert(*score);
        }
    }
    let mut opponents = Vec::from_iter(lowest.keys().rev().copied());
    opponents.sort_by(|one, other| lowest[one].total_cmp(&lowest[other]));
    opponents.truncate(CHAMPIONS_MAX);
    opponents.sort_by_key(|it| Reverse(*it));
    opponents
}

pub(super) fn parts(status: &TrainingStatus) -> Vec<Part> {
    let rated =
        status.generations.iter().rev().filter(|it| !it.meetings.is_empty() && it.rating.is_some());
    let champions = Vec::from_iter(rated.take(CHAMPIONS_MAX));
    let cell = |one: &GenerationStatus, other: u32| match one.meetings.get(&name(other)) {
        Some(score) if *score < 0.5 => {
            Cell::default().marked(Some(Mark::warn(&format!("{:.0}", 100.0 * score))))
        }
        Some(score) => Cell::of(format!("{:.0}", 100.0 * score)),
        None => Cell::default(),
    };
    let older = opponents(&champions);
    let rows = champions.iter().map(|one| {
        [Cell::of(name(one.generation))]
            .into_iter()
            .chain(older.iter().map(|other| cell(one, *other)))
            .collect()
    });
    let mut table = Table::new([("Champion", "t")], []).slim();
    table.columns.extend(
        older
            .iter()
            .enumerate()
            .map(|(at, it)| (name(*it), if at < CHAMPIONS_ON_PHONES { "n" } else { "n m" })),
    );
    table.rows.extend(rows);
    table.under(
        "Champions against earlier ones",
        "percent of the points; marked losses may be a cycle",
    )
}
