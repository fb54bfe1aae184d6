//! The pages that agents show to browsers: HTML and SVG, made from the types of the wire.
//!
//! These are pure functions. The time and the age of the data are arguments, and each page says them. Pages have no
//! script, no inline style and nothing from other sites, so that a browser can be told to refuse all of these.
//!
//! All names and errors come from strangers. The templates escape every value that they print; none is marked as safe.

mod commands;
mod figures;
mod frame;
mod games;
mod gauntlet;
mod job;
mod login;
mod needs;
mod overview;
mod results;
mod tournament;

pub use askama::Error as PageError;
pub use frame::Made;
pub use job::JobParts;
pub use login::Login;
pub use overview::{Insight, Overview};
use ringrift_wire::run::{RunKind, RunStatus};

/// The style sheet of all pages, at `/ui/app.css`.
pub const STYLE: &str = include_str!("../app.css");

/// The first page: what needs somebody, what runs, and how the cluster is.
///
/// # Errors
/// [`PageError`] when the page cannot be written.
pub fn overview(overview: &Overview<'_>, made: Made) -> Result<String, PageError> {
    overview::page(overview, made)
}

/// The page of a run. `parts` are of use for a Job only.
///
/// # Errors
/// [`PageError`] when the page cannot be written.
pub fn run(run: &RunStatus, parts: &JobParts, made: Made) -> Result<String, PageError> {
    match run.kind {
        RunKind::Gauntlet => gauntlet::page(run, made),
        RunKind::Tournament => tournament::page(run, made),
        RunKind::Job | RunKind::Training | RunKind::Optimization | RunKind::Unknown(_) => {
            job::page(run, parts, made)
        }
    }
}

/// The page with the form for the cluster's secret.
///
/// # Errors
/// [`PageError`] when the page cannot be written.
pub fn login(login: &Login<'_>, made: Made) -> Result<String, PageError> {
    login::page(login, made)
}

/// A page that says why there is no other: `answer` is the headline, `reason` a sentence.
///
/// # Errors
/// [`PageError`] when the page cannot be written.
pub fn refusal(answer: &str, reason: &str, made: Made) -> Result<String, PageError> {
    frame::refusal(answer, reason, made)
}

#[cfg(test)]
mod tests;
