//! Places the copies of a blob: one where it is safe, and two on nodes.
//!
//! Example: a rented machine stores a checkpoint, and the only lasting node is full. So it copies the checkpoint to another
//! rented machine, and then has it uploaded to the object store.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cell::LazyCell;

use ringrift_core::data::{self, BlobId};
use ringrift_core::id::NodeId;
use ringrift_core::limits::COPIES_MIN;
use ringrift_core::machine::Frozen;

/// Nodes that are asked for a second copy, one after the other.
const CANDIDATES_MAX: usize = 4;

/// A place for a copy.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A lasting node, if it has room to spare. All blobs come to the few of them, which must still take uploads.
    Lasting(NodeId),
    /// Any node, for the second copy.
    Node(NodeId),
    /// The object store.
    Store,
}

/// When the caller waits for an upload to the object store. The leader uploads all live blobs later in any case.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoreUse {
    /// It does not.
    #[default]
    Never,
    /// If no lasting node takes a copy.
    Last,
    /// Before it asks them: a rented machine is usually closer to the store than to a laptop.
    First,
}

/// The places that can take a copy now.
#[derive(Debug, Clone, Default)]
pub struct Sites {
    /// The nodes.
    pub nodes: Vec<NodeId>,
    /// The nodes on which a copy is safe, among these or not.
    pub lasting: BTreeSet<NodeId>,
    /// The store.
    pub store: StoreUse,
}

/// A blob that may lack copies.
#[derive(Debug, Clone)]
pub struct Shortfall {
    /// Its digest.
    pub id: BlobId,
    /// Its living holders.
    pub holders: BTreeSet<NodeId>,
    /// False if it is in the store, or if nothing needs it.
    pub must_last: bool,
}

/// Yields the targets to try, until the blob has its copies or none is left.
#[derive(Debug)]
pub struct Placer {
    targets: VecDeque<Target>,
    holders: usize,
    is_safe: bool,
}

impl Placer {
    /// Plans the copies of one blob.
    #[must_use]
    pub fn new(blob: &Shortfall, sites: &Sites) -> Self {
        let Shortfall { id, holders, must_last } = blob;
        let is_safe = !must_last || !holders.is_disjoint(&sites.lasting);
        let mut nodes = sites.nodes.clone();
        nodes.retain(|node| !holders.contains(node));

        let mut lasting = Vec::from_iter(sites.lasting.iter().cloned());
        lasting.retain(|node| nodes.contains(node));
        // The holder decides rather than the digest, so that all parts of a directory meet on one lasting node.
        if let Some(holder) = holders.first()
            && !lasting.is_empty()
        {
            let name_sum: usize = holder.as_str().bytes().map(usize::from).sum();
            let first = name_sum % lasting.len();
            lasting.rotate_left(first);
        }

        id.rank(&mut nodes);
        if !is_safe {
            // Lasting nodes come last: by then they have refused, or the store has spared them the copy.
            nodes.sort_by_key(|node| lasting.contains(node));
        }
        nodes.truncate(CANDIDATES_MAX);

        let mut targets = VecDeque::new();
        targets.extend(lasting.into_iter().map(Target::Lasting));
        targets.extend(nodes.into_iter().map(Target::Node));
        match sites.store {
            StoreUse::Never => {}
            StoreUse::First => targets.push_front(Target::Store),
            StoreUse::Last => targets.push_back(Target::Store),
        }
        Self { targets, holders: holders.len(), is_safe }
    }

    /// The next target to try.
    pub fn next_target(&mut self) -> Option<Target> {
        loop {
            let target = self.targets.pop_front()?;
            let is_wanted = match target {
                Target::Lasting(_) | Target::Store => !self.is_safe,
                Target::Node(_) => !self.has_second_copy(),
            };
            if is_wanted {
                return Some(target);
            }
        }
    }

    /// A target has taken its copy.
    pub fn succeed(&mut self, target: &Target) {
        match target {
            Target::Lasting(_) => {
                self.holders += 1;
                self.is_safe = true;
            }
            Target::Node(_) => self.holders += 1,
            Target::Store => self.is_safe = true,
        }
    }

    /// Whether two nodes have the blob.
    #[must_use]
    pub const fn has_second_copy(&self) -> bool {
        self.holders >= COPIES_MIN
    }
}

/// The blobs that the leader must have copied. Replaced checkpoints need no lasting node. A stored blob needs no further copy,
/// or a [released](super::release) one would come back.
#[must_use]
pub fn shortfalls(
    facts: &Frozen,
    alive: &BTreeSet<NodeId>,
    lasting: &BTreeSet<NodeId>,
) -> Vec<Shortfall> {
    let catalog = facts.catalog();
    let lasting = lasting & alive;
    let live = LazyCell::new(|| facts.live_blobs());
    let copies_wanted = COPIES_MIN.min(alive.len());
    let mut shortfalls = Vec::new();
    for (id, blob) in catalog.outside_store() {
        let copies = blob.holders.among(alive).count();
        if copies == 0 {
            continue;
        }
        let must_last = !lasting.is_empty()
            && !data::is_safe(false, blob.holders.iter(), &lasting)
            && live.contains(id);
        if must_last || copies < copies_wanted {
            let holders = blob.holders.among(alive).cloned().collect();
            shortfalls.push(Shortfall { id: *id, holders, must_last });
        }
    }
    shortfalls
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a node, and capitals are lasting ones. `$` is the store.
    fn tries(byte: u8, holder: &str, nodes: &str, failing: &str, store: StoreUse) -> String {
        let named = |letters: &str| {
            Vec::from_iter(letters.chars().map(|it| it.to_string().parse().unwrap()))
        };
        let sites =
            Sites { nodes: named(nodes), lasting: BTreeSet::from_iter(named("ABC")), store };
        let holders = BTreeSet::from_iter(named(holder));
        let mut placer =
            Placer::new(&Shortfall { id: BlobId([byte; 32]), holders, must_last: true }, &sites);
        let mut tried = String::new();
        while let Some(target) = placer.next_target() {
            let name = if let Target::Node(node) | Target::Lasting(node) = &target {
                node.as_str()
            } else {
                "$"
            };
            tried += name;
            if !failing.contains(name) {
                placer.succeed(&target);
            }
        }
        tried
    }

    #[test]
    fn a_blob_gets_a_safe_copy_and_a_second_node() {
        for (world, store, expected) in [
            (["x", "Axy", ""], StoreUse::Last, "A"),
            (["x", "Axy", "A"], StoreUse::Last, "Ay$"),
            (["x", "xy", ""], StoreUse::First, "$y"),
            (["x", "Axy", "$"], StoreUse::First, "$A"),
            (["A", "Ax", ""], StoreUse::First, "x"),
        ] {
            let [holder, nodes, failing] = world;
            assert_eq!(tries(1, holder, nodes, failing, store), expected, "{world:?}");
        }
    }

    #[test]
    fn the_blobs_of_a_node_meet_on_one_lasting_node() {
        let chosen = |holder| {
            BTreeSet::from_iter(
                (0..99).map(|byte| tries(byte, holder, "ABCxyz", "", StoreUse::Never)),
            )
        };
        assert_eq!(["x", "y", "z"].map(|it| String::from_iter(chosen(it))), ["A", "B", "C"]);
    }
}
