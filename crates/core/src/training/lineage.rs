//! The shards that each model has learnt from.
//!
//! A manifest lists a whole window, most of which the one before it lists too. So only the changes are kept: `-g3 0` for a shard
//! that has left, and `+` before the line of a new one. A whole manifest stays each time that the window has turned over.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Training;
use crate::data::BlobId;

/// The lines of a manifest, by generation and index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WindowLines(BTreeMap<(u32, u32), String>);

/// The generation and the index in a text such as `g3 0 g1`.
fn place_in(text: &str) -> Option<(u32, u32)> {
    let mut words = text.split(' ');
    let generation = words.next()?.strip_prefix('g')?.parse().ok()?;
    Some((generation, words.next()?.parse().ok()?))
}

impl WindowLines {
    /// Reads a manifest; `None` if the text is none.
    #[must_use]
    pub fn of(manifest: &str) -> Option<Self> {
        let mut lines = Self::default();
        manifest.lines().try_for_each(|line| lines.add(line))?;
        Some(lines)
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (_digest, rest) = line.split_once(' ')?;
        self.0.insert(place_in(rest)?, line.into());
        Some(())
    }

    /// The text of the changes that lead from these lines to others.
    #[must_use]
    pub fn changes_to(&self, newer: &Self) -> String {
        let gone = self.0.keys().filter(|place| !newer.0.contains_key(place));
        let new = newer.0.iter().filter(|(place, line)| self.0.get(place) != Some(line));
        let gone = gone.map(|(generation, index)| format!("-g{generation} {index}\n"));
        gone.chain(new.map(|(_, line)| format!("+{line}\n"))).collect()
    }

    /// Makes such changes; `None` if the text is something else.
    pub fn apply(&mut self, changes: &str) -> Option<()> {
        for change in changes.lines() {
            if let Some(line) = change.strip_prefix('+') {
                self.add(line)?;
            } else {
                self.0.remove(&place_in(change.strip_prefix('-')?)?);
            }
        }
        Some(())
    }

    /// The manifest.
    #[must_use]
    pub fn text(&self) -> String {
        self.0.values().flat_map(|line| [line.as_str(), "\n"]).collect()
    }
}

impl Training {
    /// The blobs from which the newest manifest up to a generation follows, each with its generation: a whole one, and then all
    /// changes in order.
    #[must_use]
    pub fn lineage(&self, last: u32) -> Vec<(u32, BlobId)> {
        let mut blobs = Vec::new();
        for (number, generation) in self.numbered().rev().skip_while(|(number, _)| *number > last) {
            let Some(lesson) = generation.lesson else { continue };
            blobs.push((number, lesson.changes.unwrap_or(lesson.manifest)));
            if lesson.changes.is_none() {
                break;
            }
        }
        blobs.reverse();
        blobs
    }

    /// The manifests of all its trainings, each with its generation.
    pub fn manifests(&self) -> impl DoubleEndedIterator<Item = (u32, BlobId)> {
        self.numbered()
            .filter_map(|(number, generation)| Some((number, generation.lesson?.manifest)))
    }
}
