//! Decides whether a node that is short of room may drop its copy of a blob.
//!
//! The catalog only names the places to ask. A copy is released once the store has confirmed the blob, or two other nodes of
//! which one is lasting. A node confirms only a whole copy, and only if it is neither leaving nor asking to drop that copy
//! itself. So two nodes that ask together never count on each other.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::data::{self, BlobId, Catalog};
use ringrift_core::id::NodeId;
use ringrift_core::limits::COPIES_MIN;

use super::handover::CONFIRMATION_TTL;

/// A node keeps a copy that it was asked to keep for at least this time, since a leaving node may count on it.
pub const PROMISE_TTL: Duration = CONFIRMATION_TTL.saturating_mul(2);

/// A place that is asked whether it has a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Witness {
    /// The object store.
    Store,
    /// Another node.
    Node(NodeId),
}

/// The places to ask, in order, before `asker` drops its copy. There are none if all of them together would not be enough.
#[must_use]
pub fn witnesses(
    catalog: &Catalog,
    id: BlobId,
    asker: &NodeId,
    alive: &BTreeSet<NodeId>,
    lasting: &BTreeSet<NodeId>,
) -> Vec<Witness> {
    let Some(blob) = catalog.blobs().get(&id) else { return Vec::new() };
    let mut witnesses = Vec::new();
    if catalog.store().blobs.contains(&id) {
        witnesses.push(Witness::Store);
    }
    let mut others = Vec::from_iter(blob.holders.among(alive).cloned());
    others.retain(|node| node != asker);
    others.sort_by_key(|node| !lasting.contains(node));
    witnesses.extend(others.into_iter().map(Witness::Node));
    if may_release(asker, &witnesses, lasting) { witnesses } else { Vec::new() }
}

/// Whether `asker` may drop its copy, after these places have confirmed theirs.
#[must_use]
pub fn may_release(asker: &NodeId, confirmed: &[Witness], lasting: &BTreeSet<NodeId>) -> bool {
    let is_stored = confirmed.contains(&Witness::Store);
    let mut others = BTreeSet::new();
    for witness in confirmed {
        if let Witness::Node(node) = witness
            && node != asker
        {
            others.insert(node.clone());
        }
    }
    data::is_safe(is_stored, &others, lasting) && (is_stored || others.len() >= COPIES_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(letter: char) -> NodeId {
        letter.to_string().parse().unwrap()
    }

    /// Each letter is a node, and capitals are lasting ones. `$` is the store.
    #[test]
    fn a_copy_goes_only_for_the_store_or_two_other_nodes_of_which_one_lasts() {
        let lasting = BTreeSet::from(['A', 'B'].map(node));
        let witness =
            |letter: char| if letter == '$' { Witness::Store } else { Witness::Node(node(letter)) };
        for (asker, letters, expected) in [
            ('x', "$", true),
            ('x', "Ay", true),
            ('x', "AB", true),
            ('A', "By", true),
            ('x', "", false),
            ('x', "A", false),
            ('x', "AA", false),
            ('x', "Ax", false),
            ('x', "yz", false),
            ('A', "Ayz", false),
        ] {
            let confirmed = Vec::from_iter(letters.chars().map(witness));
            let is_released = may_release(&node(asker), &confirmed, &lasting);
            assert_eq!(is_released, expected, "{asker} with {letters:?}");
        }
    }
}
