//! Preferences: needs that end with time.
//!
//! Example: a training would rather run on gpu-1, which has its games. gpu-1 may claim it at once, and gpu-2 after two seconds. So
//! the training never waits long for a node that is busy or dead.
//!
//! A preference is a word among the capabilities that an item needs. It begins with `!`, and no node has the rest of it, so all
//! code that does not know preferences finds it met.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use core::ops::Bound;

use ringrift_spec::fnv::Fnv;

use crate::data::{BlobId, Catalog};
use crate::id::NodeId;
use crate::limits;
use crate::time::{Moment, Span};

const PREFIX: &str = "!rather ";
/// The delay of each rank.
const STEP: Span = Span::seconds(2);
/// The last rank.
const RANK_MAX: u64 = 5;
/// The delay of an avoided node. The other nodes may be busy with long tasks, or gone.
const AVOIDED: Span = Span::seconds(600);
/// A node fetches less than this in about a second, so it makes no difference which node has it.
pub const BYTES_THAT_MATTER: u64 = 64 << 20;
/// Stands for all nodes that no word names.
const OTHERS: &str = "*";

/// The name of a node may be as long as a whole word.
fn short(node: &NodeId) -> String {
    let mut digest = Fnv::new();
    digest.text(node.as_str());
    format!("{:032x}", digest.end())
}

/// Gives a node a rank, from 0. Nodes without a rank come after all that have one.
#[must_use]
pub fn on(node: &NodeId, rank: u8) -> String {
    format!("{PREFIX}on {} {rank}", short(node))
}

/// The delay of a node with this rank.
pub(crate) const fn delay_of_rank(rank: u8) -> Span {
    Span(STEP.0 * rank as u64)
}

/// Gives a node a delay of its own in whole seconds; `None` stands for all nodes without one.
pub(crate) fn after(node: Option<&NodeId>, delay: Span) -> String {
    let name = node.map_or_else(|| OTHERS.into(), short);
    format!("{PREFIX}after {name} {}", delay.min(AVOIDED).0 / 1_000)
}

/// Lets a node wait longest.
#[must_use]
pub fn not_on(node: &NodeId) -> String {
    format!("{PREFIX}not {}", short(node))
}

/// Lets the holders of a blob go first, if it is large.
#[must_use]
pub fn near(blob: BlobId) -> String {
    format!("{PREFIX}near {}", blob.digits())
}

/// Lets the holders of a directory go first. Its own blob is small, and only lists its parts.
pub(crate) fn near_directory(manifest: BlobId) -> String {
    format!("{PREFIX}with {}", manifest.digits())
}

/// The names and delays in the words of [`after`].
fn own_delays(needs: &BTreeSet<String>) -> impl Iterator<Item = (&str, Span)> {
    among(needs).filter_map(|word| {
        let (name, seconds) = word.strip_prefix("after ")?.split_once(' ')?;
        Some((name, Span::seconds(seconds.parse::<u16>().ok()?.into())))
    })
}

fn among(needs: &BTreeSet<String>) -> impl Iterator<Item = &str> {
    let from_first = needs.range::<str, _>((Bound::Included(PREFIX), Bound::Unbounded));
    from_first.map_while(|word| word.strip_prefix(PREFIX))
}

/// Removes all preferences from some needs.
pub(crate) fn remove(needs: &mut BTreeSet<String>) {
    needs.retain(|word| !word.starts_with(PREFIX));
}

/// Adds preferences to some needs, as far as those have room.
pub fn add(needs: &mut BTreeSet<String>, words: impl IntoIterator<Item = String>) {
    // The need for a folder and that for a pool may come later.
    let room = limits::NEEDS_MAX.saturating_sub(needs.len() + 2);
    needs.extend(words.into_iter().take(room));
}

/// The time for which an item must have waited before this node gets it.
pub(crate) fn delay(needs: &BTreeSet<String>, node: &NodeId, catalog: &Catalog) -> Span {
    if among(needs).next().is_none() {
        return Span(0);
    }
    let own = short(node);
    let own_delay = |name: &str| own_delays(needs).find(|(named, _)| *named == name);
    if let Some((_, delay)) = own_delay(&own).or_else(|| own_delay(OTHERS)) {
        return delay;
    }
    let mut named = None;
    let mut unnamed = 0;
    let mut least = 0;
    for word in among(needs) {
        let mut parts = word.split(' ');
        match (parts.next(), parts.next(), parts.next().and_then(|it| it.parse::<u8>().ok())) {
            (Some("on"), Some(name), Some(rank)) if name == own => named = Some(rank.into()),
            (Some("on"), _, Some(rank)) => unnamed = unnamed.max(u64::from(rank) + 1),
            (Some("not"), Some(name), _) if name == own => return AVOIDED,
            (Some("near"), Some(digits), _) if lacks(catalog, digits, BYTES_THAT_MATTER, node) => {
                least = 1;
            }
            (Some("with"), Some(digits), _) if lacks(catalog, digits, 0, node) => least = 1,
            _ => {}
        }
    }
    Span(STEP.0 * named.unwrap_or(unnamed).clamp(least, RANK_MAX))
}

/// A blob with a full list of holders may be on any node.
fn lacks(catalog: &Catalog, digits: &str, bytes_min: u64, node: &NodeId) -> bool {
    BlobId::of_digits(digits).and_then(|id| catalog.blobs().get(&id)).is_some_and(|blob| {
        blob.bytes >= bytes_min
            && blob.holders.len() < limits::HOLDERS_MAX
            && !blob.holders.contains(node)
    })
}

/// The time for which an item that has waited so long still avoids a node.
pub(crate) fn avoids_for(needs: &BTreeSet<String>, waited: Span) -> Option<Span> {
    among(needs).find(|word| word.starts_with("not "))?;
    (waited < AVOIDED).then(|| Span(AVOIDED.0 - waited.0))
}

/// The time for which an item that has waited so long is still kept for the nodes that have its inputs.
pub(crate) fn prefers_for(needs: &BTreeSet<String>, waited: Span) -> Option<Span> {
    let longest = own_delays(needs).map(|(_, delay)| delay).max()?;
    (waited < longest).then(|| Span(longest.0 - waited.0))
}

/// The next time at which more nodes may get an item that waits `since` then.
pub(crate) fn next_rank(needs: &BTreeSet<String>, since: Moment, now: Moment) -> Option<Moment> {
    among(needs).next()?;
    let own_times = own_delays(needs).map(|(_, delay)| since.after(delay));
    if let Some(next) = own_times.filter(|next| *next > now).min() {
        return Some(next);
    }
    let rank = now.since(since).0 / STEP.0 + 1;
    let delay = if rank <= RANK_MAX { Span(STEP.0 * rank) } else { AVOIDED };
    Some(since.after(delay)).filter(|next| *next > now)
}
