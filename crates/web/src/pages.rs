//! One module for each page.

pub mod action;
mod commands;
pub mod events;
mod failures;
pub mod games;
pub mod gauntlet;
pub mod item;
pub mod job;
pub mod load;
pub mod login;
pub mod needs;
pub mod node;
pub mod nodes;
pub mod optimization;
pub mod overview;
pub mod pair;
pub mod provenance;
pub mod queues;
pub mod ratings;
mod results;
mod run;
pub mod runs;
pub mod tournament;
pub mod training;
pub mod usage;

use crate::frame::Page;

/// A page that says why there is no other. If it `is_live`, the wanted page takes its place as soon as there is one.
#[must_use]
pub fn refusal(answer: &str, reason: &str, is_live: bool) -> Page {
    Page { answer: answer.to_owned(), lead: reason.to_owned(), is_live, ..Page::default() }
}
