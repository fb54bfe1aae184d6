//! A map and a set of digests that can be copied and compared almost for free.
//!
//! The leader's duties work on copies of the catalog while the log goes on. A copy shares its pages with the original, so the
//! next change copies one page instead of a million records. Shared pages are equal without a look at their entries.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;
use core::ops::Bound;

use serde::de::{MapAccess, Visitor};
use serde::ser::{SerializeMap as _, SerializeSeq as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{BlobId, DigestRange};

/// The first bits of a digest, which name its page. A million digests have about 250 on each.
const PAGE_BITS: u32 = 12;

type BlobPage<V> = Arc<BTreeMap<BlobId, V>>;

const fn page_of(id: &BlobId) -> u16 {
    u16::from_be_bytes([id.0[0], id.0[1]]) >> (u16::BITS - PAGE_BITS)
}

/// Values in the order of their digests. It is written like a [`BTreeMap`].
#[derive(Clone, PartialEq, Eq)]
pub struct BlobMap<V> {
    /// None is empty.
    pages: Arc<BTreeMap<u16, BlobPage<V>>>,
    len: usize,
}

impl<V> Default for BlobMap<V> {
    fn default() -> Self {
        Self { pages: Arc::default(), len: 0 }
    }
}

impl<V> BlobMap<V> {
    /// The number of values.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no value.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a digest.
    #[must_use]
    pub fn get(&self, id: &BlobId) -> Option<&V> {
        self.pages.get(&page_of(id))?.get(id)
    }

    /// Whether the digest has a value.
    #[must_use]
    pub fn contains_key(&self, id: &BlobId) -> bool {
        self.get(id).is_some()
    }

    /// All entries.
    pub fn iter(&self) -> impl Iterator<Item = (&BlobId, &V)> {
        self.pages.values().flat_map(|page| page.iter())
    }

    /// The entries in a range.
    pub fn range(&self, range: DigestRange) -> impl Iterator<Item = (&BlobId, &V)> {
        let first_page = range.after.as_ref().map_or(0, page_of);
        let rest = (range.after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let entries = self.pages.range(first_page..).flat_map(move |(_, page)| page.range(rest));
        entries.take_while(move |(id, _)| range.contains(id))
    }

    /// All digests.
    pub fn keys(&self) -> impl Iterator<Item = &BlobId> {
        self.iter().map(|(id, _)| id)
    }

    /// All values.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// The entries that `subset` lacks, all of whose digests must be in this map. It skips the pages that have none.
    pub(super) fn outside<'a>(
        &'a self,
        subset: &'a BlobSet,
    ) -> impl Iterator<Item = (&'a BlobId, &'a V)> {
        let pairs = self.pages.iter().map(|(number, page)| (page, subset.0.pages.get(number)));
        let unequal = pairs.filter(|(page, of_subset)| {
            of_subset.is_none_or(|of_subset| of_subset.len() != page.len())
        });
        unequal.flat_map(|(page, of_subset)| {
            page.iter().filter(move |(id, _)| of_subset.is_none_or(|other| !other.contains_key(id)))
        })
    }
}

impl<V: Clone> BlobMap<V> {
    fn page_mut(&mut self, id: &BlobId) -> &mut BTreeMap<BlobId, V> {
        Arc::make_mut(Arc::make_mut(&mut self.pages).entry(page_of(id)).or_default())
    }

    pub(super) fn get_mut(&mut self, id: &BlobId) -> Option<&mut V> {
        // A miss must neither copy nor add a page.
        self.get(id)?;
        self.page_mut(id).get_mut(id)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&BlobId, &mut V)> {
        let pages = Arc::make_mut(&mut self.pages).values_mut();
        pages.flat_map(|page| Arc::make_mut(page).iter_mut())
    }

    pub(super) fn insert(&mut self, id: BlobId, value: V) {
        if self.page_mut(&id).insert(id, value).is_none() {
            self.len += 1;
        }
    }

    pub(super) fn remove(&mut self, id: &BlobId) -> Option<V> {
        self.get(id)?;
        self.len -= 1;
        let page = self.page_mut(id);
        let value = page.remove(id);
        if page.is_empty() {
            Arc::make_mut(&mut self.pages).remove(&page_of(id));
        }
        value
    }
}

impl<V: fmt::Debug> fmt::Debug for BlobMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<V: Serialize> Serialize for BlobMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (id, value) in self.iter() {
            map.serialize_entry(id, value)?;
        }
        map.end()
    }
}

impl<'de, V: Clone + Deserialize<'de>> Deserialize<'de> for BlobMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(EntriesVisitor(PhantomData))
    }
}

struct EntriesVisitor<V>(PhantomData<V>);

impl<'de, V: Clone + Deserialize<'de>> Visitor<'de> for EntriesVisitor<V> {
    type Value = BlobMap<V>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map from digests to values")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<BlobMap<V>, A::Error> {
        let mut map = BlobMap::default();
        while let Some((id, value)) = entries.next_entry()? {
            map.insert(id, value);
        }
        Ok(map)
    }
}

/// Digests in their order. It is written like a [`BTreeSet`](alloc::collections::BTreeSet).
#[derive(Clone, Default, PartialEq, Eq)]
pub struct BlobSet(BlobMap<()>);

impl BlobSet {
    /// The number of digests.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is no digest.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it has a digest.
    #[must_use]
    pub fn contains(&self, id: &BlobId) -> bool {
        self.0.contains_key(id)
    }

    /// All digests.
    pub fn iter(&self) -> impl Iterator<Item = &BlobId> {
        self.0.keys()
    }

    pub(super) fn insert(&mut self, id: BlobId) {
        if !self.contains(&id) {
            self.0.insert(id, ());
        }
    }

    /// Returns whether it had the digest.
    pub(super) fn remove(&mut self, id: &BlobId) -> bool {
        self.0.remove(id).is_some()
    }
}

impl FromIterator<BlobId> for BlobSet {
    fn from_iter<I: IntoIterator<Item = BlobId>>(ids: I) -> Self {
        let mut set = Self::default();
        for id in ids {
            set.insert(id);
        }
        set
    }
}

impl fmt::Debug for BlobSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

impl Serialize for BlobSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut sequence = serializer.serialize_seq(Some(self.len()))?;
        for id in self.iter() {
            sequence.serialize_element(id)?;
        }
        sequence.end()
    }
}

impl<'de> Deserialize<'de> for BlobSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::from_iter(Vec::<BlobId>::deserialize(deserializer)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Several share each page.
    fn digest(number: u32) -> BlobId {
        let mut bytes = [0; 32];
        bytes[0] = (number * 37 % 5 * 60).try_into().unwrap();
        bytes[1] = (number * 53 % 40).try_into().unwrap();
        BlobId(bytes)
    }

    #[test]
    fn it_behaves_and_is_written_like_a_plain_map_and_its_copies_stay_as_they_are() {
        let mut map = BlobMap::default();
        let mut plain = BTreeMap::new();
        let mut copies = Vec::new();
        for step in 0..500 {
            let id = digest(step * step % 83);
            match step % 5 {
                0 | 1 => assert_eq!(map.remove(&id), plain.remove(&id)),
                2 => assert_eq!(
                    map.get_mut(&id).map(|value| *value += 1),
                    plain.get_mut(&id).map(|value| *value += 1)
                ),
                _ => {
                    map.insert(id, step);
                    plain.insert(id, step);
                }
            }
            let range = DigestRange { after: Some(id), through: Some(digest(step)) };
            assert!(map.range(range).eq(plain.iter().filter(|(id, _)| range.contains(id))));
            copies.push((map.clone(), plain.clone()));
        }
        for (map, plain) in copies {
            assert_eq!(map.len(), plain.len());
            let text = serde_json::to_string(&map).unwrap();
            assert_eq!(text, serde_json::to_string(&plain).unwrap());
            assert_eq!(serde_json::from_str::<BlobMap<u32>>(&text).unwrap(), map);

            let is_in_subset = |id: &BlobId| id.0[0] == 0 || id.0[1] < 20;
            let subset = BlobSet::from_iter(map.keys().copied().filter(is_in_subset));
            assert!(map.outside(&subset).eq(plain.iter().filter(|(id, _)| !is_in_subset(id))));
        }
    }

    #[test]
    fn a_change_copies_one_page() {
        let mut set = BlobSet::from_iter((0..83).map(digest));
        let copy = set.clone();
        set.insert(digest(0));
        set.remove(&BlobId([255; 32]));
        assert!(Arc::ptr_eq(&set.0.pages, &copy.0.pages));
        set.remove(&digest(0));
        let pages = set.0.pages.values().zip(copy.0.pages.values());
        assert_eq!(pages.filter(|(new, old)| !Arc::ptr_eq(new, old)).count(), 1);
    }
}
