//! The accepted pairs of one match-up, with running totals.
//!
//! Pairs without a gap before them are sealed into blocks, each with the totals up to its end. So the figures of any prefix
//! take one block at most, however long the test is. A snapshot holds only the pairs; the totals are rebuilt from them.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::ser::SerializeMap as _;
use serde::{Deserialize, Serialize, Serializer};

use super::pair::Pair;
use super::tally::Tally;
use crate::cow_map::CowMap;
use crate::id::NodeId;

/// Counting so many pairs takes microseconds, and a million make 4,000 blocks.
const BLOCK_PAIRS: u32 = 256;

#[derive(Debug, PartialEq, Eq)]
struct Block {
    pairs: Vec<Pair>,
    /// From pair 0 to the end of this block.
    total: Tally,
}

/// The pairs of a match-up by index. Copies share them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "CowMap<u32, Pair>")]
pub struct Pairs {
    blocks: Arc<Vec<Arc<Block>>>,
    /// The pairs after the last block.
    open: CowMap<u32, Pair>,
    /// From pair 0 to the first gap.
    prefix: Tally,
    nodes: Arc<BTreeMap<NodeId, Tally>>,
}

impl Pairs {
    fn sealed(&self) -> u32 {
        self.blocks.last().map_or(0, |block| block.total.count())
    }

    /// The number of pairs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sealed() as usize + self.open.len()
    }

    /// Whether there is no pair.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The pair with this index.
    #[must_use]
    pub fn get(&self, index: &u32) -> Option<&Pair> {
        match self.blocks.get((index / BLOCK_PAIRS) as usize) {
            Some(block) => block.pairs.get((index % BLOCK_PAIRS) as usize),
            None => self.open.get(index),
        }
    }

    /// Whether the pair with this index was accepted.
    #[must_use]
    pub fn contains_key(&self, index: &u32) -> bool {
        self.get(index).is_some()
    }

    /// The largest index.
    #[must_use]
    pub fn last_key(&self) -> Option<u32> {
        self.open.last_key().or(self.sealed().checked_sub(1))
    }

    /// All pairs in index order.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &Pair)> {
        self.starting_at(0)
    }

    /// The pairs from this index on.
    pub fn starting_at(&self, first: u32) -> impl Iterator<Item = (u32, &Pair)> {
        let end = self.last_key().map_or(0, |last| last.saturating_add(1));
        (first..end).filter_map(move |index| Some((index, self.get(&index)?)))
    }

    /// All pairs but the first `count`.
    pub fn skipping(&self, count: usize) -> impl Iterator<Item = (u32, &Pair)> {
        let first = u32::try_from(count).unwrap_or(u32::MAX).min(self.prefix.count());
        self.starting_at(first).skip(count - first as usize)
    }

    /// The totals from pair 0 to the first gap, but of `most` pairs at most.
    #[must_use]
    pub fn tally(&self, most: u32) -> Tally {
        if most >= self.prefix.count() {
            return self.prefix;
        }
        let before = ((most / BLOCK_PAIRS) as usize).checked_sub(1);
        let mut tally =
            before.and_then(|at| self.blocks.get(at)).map(|it| it.total).unwrap_or_default();
        for pair in (tally.count()..most).filter_map(|index| self.get(&index)) {
            tally.add(pair);
        }
        tally
    }

    /// The totals of all pairs by the node that played them.
    #[must_use]
    pub fn by_node(&self) -> &BTreeMap<NodeId, Tally> {
        &self.nodes
    }

    /// Adds a pair and returns true, unless its index has one.
    pub fn insert(&mut self, index: u32, mut pair: Pair) -> bool {
        if self.contains_key(&index) {
            return false;
        }
        let of_node = Arc::make_mut(&mut self.nodes).entry(pair.node.clone());
        // All pairs of a node share the text of its name.
        pair.node = of_node.key().clone();
        of_node.or_default().add(&pair);
        self.open.insert(index, pair);
        while let Some(next) = self.open.get(&self.prefix.count()) {
            self.prefix.add(next);
            if self.prefix.count().is_multiple_of(BLOCK_PAIRS) {
                let indexes = self.sealed()..self.prefix.count();
                let pairs = indexes.filter_map(|index| self.open.remove(&index)).collect();
                Arc::make_mut(&mut self.blocks).push(Arc::new(Block { pairs, total: self.prefix }));
            }
        }
        true
    }
}

impl Extend<(u32, Pair)> for Pairs {
    fn extend<I: IntoIterator<Item = (u32, Pair)>>(&mut self, pairs: I) {
        for (index, pair) in pairs {
            self.insert(index, pair);
        }
    }
}

impl From<CowMap<u32, Pair>> for Pairs {
    fn from(mut written: CowMap<u32, Pair>) -> Self {
        let mut pairs = Self::default();
        pairs.extend(core::iter::from_fn(|| written.pop_first()));
        pairs
    }
}

impl Serialize for Pairs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for (index, pair) in self.iter() {
            map.serialize_entry(&index, pair)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use ringrift_stats::Score;
    use ringrift_stats::chance::Chance;

    use super::*;
    use crate::plan::tests::world::pair;

    #[test]
    fn pairs_in_any_order_give_the_totals_and_the_snapshot_of_a_plain_map() {
        let mut pairs = Pairs::default();
        let mut plain = CowMap::<u32, Pair>::default();
        let mut chance = Chance::new(1);
        let mut indexes = Vec::from_iter((0..1_000).filter(|index| *index != 800));
        while !indexes.is_empty() {
            let index = indexes.remove(chance.below(indexes.len().min(40)));
            let new =
                pair([(); 2].map(|()| [Score::Loss, Score::Draw, Score::Win][chance.below(3)]));
            assert!(pairs.insert(index, new.clone()) && !pairs.insert(index, new.clone()));
            plain.insert(index, new);
        }
        let mut expected = Tally::default();
        for count in 0..1_001 {
            assert_eq!(pairs.tally(count), expected, "{count}");
            assert_eq!(pairs.skipping(count as usize).next(), plain.iter().nth(count as usize));
            if count < 800 {
                expected.add(plain.get(&count).unwrap());
            }
        }
        assert_eq!(pairs.by_node().values().map(Tally::count).sum::<u32>(), 999);
        let written = serde_json::to_string(&plain).unwrap();
        assert_eq!(serde_json::to_string(&pairs).unwrap(), written);
        assert_eq!(serde_json::from_str::<Pairs>(&written).unwrap(), pairs);
    }
}
