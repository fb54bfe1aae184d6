//! Places the copies of a blob: one where it is safe, and two on nodes.
//!
//! Example: a rented machine stores a checkpoint, and the only lasting node is full. So it copies the checkpoint to another
//! rented machine, and then has it uploaded to the object store.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cell::LazyCell;

use ringrift_core::data::BlobId;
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
    pub fn new(Shortfall { id, holders, must_last }: &Shortfall, sites: &Sites) -> Self {
        let is_safe = !must_last || !holders.is_disjoint(&sites.lasting);
        let mut nodes =
            Vec::from_iter(sites.nodes.iter().filter(|it| !holders.contains(it)).cloned());
        let mut lasting =
            Vec::from_iter(sites.lasting.iter().filter(|it| nodes.contains(it)).cloned());
        // The holder decides rather than the digest, so that all parts of a directory meet on one lasting node.
        let turn: usize =
            holders.first().map_or(0, |it| it.as_str().bytes().map(usize::from).sum());
        let turn = turn % lasting.len().max(1);
        lasting.rotate_left(turn);
        id.rank(&mut nodes);
        // By then the lasting ones have refused, or the store has spared them the copy.
        nodes.sort_by_key(|it| !is_safe && lasting.contains(it));
        nodes.truncate(CANDIDATES_MAX);
        let store = |when| (sites.store == when).then_some(Target::Store);
        let mut targets = VecDeque::from_iter(store(StoreUse::First));
        targets.extend(lasting.into_iter().map(Target::Lasting));
        targets.extend(nodes.into_iter().map(Target::Node));
        targets.extend(store(StoreUse::Last));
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
        self.holders += usize::from(*target != Target::Store);
        self.is_safe |= !matches!(target, Target::Node(_));
    }

    /// Whether two nodes have the blob.
    #[must_use]
    pub const fn has_second_copy(&self) -> bool {
        self.holders >= COPIES_MIN
    }
}

/// The blobs that the leader must have copied. Replaced checkpoints need no lasting node.
#[must_use]
pub fn shortfalls(
    facts: &Frozen,
    alive: &BTreeSet<NodeId>,
    lasting: &BTreeSet<NodeId>,
) -> Vec<Shortfall> {
    let catalog = facts.catalog();
    let lasting = lasting & alive;
    let live = LazyCell::new(|| facts.live_blobs());
    let short = catalog.blobs().iter().filter_map(|(id, blob)| {
        let count = Some(blob.holders.intersection(alive).count()).filter(|count| *count > 0)?;
        let must_last = !lasting.is_empty() && !catalog.is_safe(id, &lasting) && live.contains(id);
        (must_last || count < COPIES_MIN.min(alive.len())).then(|| Shortfall {
            id: *id,
            holders: &blob.holders & alive,
            must_last,
        })
    });
    short.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a node, and capitals are lasting ones. `$` is the store.
    fn tries(byte: u8, [holder, nodes, failing]: [&str; 3], store: StoreUse) -> String {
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
            assert_eq!(tries(1, world, store), expected, "{world:?}");
        }
    }

    #[test]
    fn the_blobs_of_a_node_meet_on_one_lasting_node() {
        let chosen = |holder| {
            BTreeSet::from_iter(
                (0..99).map(|it| tries(it, [holder, "ABCxyz", ""], StoreUse::Never)),
            )
        };
        assert_eq!(["x", "y", "z"].map(|it| String::from_iter(chosen(it))), ["A", "B", "C"]);
    }
}
