//! Checks each block of a blob against the digest of the whole.
//!
//! BLAKE3 is a tree. A blob of 9 MiB has the blocks 4 + 4 + 1, and the hashes of these three give its digest. So a list of hashes
//! from any node can be checked first, and then each block from any other node.

use blake3::Hasher;
use blake3::hazmat::{
    ChainingValue, HasherExt as _, Mode, merge_subtrees_non_root, merge_subtrees_root,
};
use ringrift_core::data::BlobId;

/// A power of two, as the tree needs. One block is one request.
pub(super) const BLOCK_LENGTH: usize = 4 << 20;
pub(super) const BLOCK_BYTES: u64 = BLOCK_LENGTH as u64;
/// A tebibyte. Its list of hashes has 8 MiB.
pub(super) const BLOB_BYTES_MAX: u64 = 1 << 40;

/// The length of a blob, and the hashes of its blocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Blocks {
    id: BlobId,
    bytes: u64,
    /// Empty for a blob of one block, whose hash is the digest.
    hashes: Vec<ChainingValue>,
}

impl Blocks {
    /// Of a blob of at most one block.
    pub(super) const fn single(id: BlobId, bytes: u64) -> Self {
        Self { id, bytes, hashes: Vec::new() }
    }

    /// Reads what [`Self::to_bytes`] wrote; `None` if it does not belong to this digest.
    pub(super) fn read(id: BlobId, written: &[u8]) -> Option<Self> {
        let (bytes, hashes) = written.split_first_chunk()?;
        let bytes = u64::from_le_bytes(*bytes);
        let (hashes, []) = hashes.as_chunks() else {
            return None;
        };
        let is_right = match hashes.len() as u64 {
            0 => bytes <= BLOCK_BYTES,
            count => {
                bytes <= BLOB_BYTES_MAX
                    && count == bytes.div_ceil(BLOCK_BYTES)
                    && root(hashes) == Some(id)
            }
        };
        is_right.then(|| Self { id, bytes, hashes: hashes.to_vec() })
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        [&self.bytes.to_le_bytes(), self.hashes.as_flattened()].concat()
    }

    pub(super) const fn id(&self) -> BlobId {
        self.id
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// An empty blob has one empty block.
    pub(super) fn count(&self) -> u64 {
        self.hashes.len().max(1) as u64
    }

    /// The bytes of a block.
    pub(super) fn length(&self, number: u64) -> u64 {
        self.bytes.saturating_sub(number.saturating_mul(BLOCK_BYTES)).min(BLOCK_BYTES)
    }

    /// Whether these bytes are the block of this number.
    pub(super) fn has(&self, number: u64, block: &[u8]) -> bool {
        self.fits(number, block.len() as u64)
            && self.has_hashed(number, hasher(number).update(block))
    }

    /// The same for the bytes that went into a [`hasher`].
    pub(super) fn has_hashed(&self, number: u64, hasher: &Hasher) -> bool {
        self.fits(number, hasher.count())
            && match usize::try_from(number).ok().and_then(|at| self.hashes.get(at)) {
                Some(wanted) => *wanted == hasher.finalize_non_root(),
                None => hasher.finalize() == self.id.0,
            }
    }

    fn fits(&self, number: u64, bytes: u64) -> bool {
        number < self.count() && bytes == self.length(number)
    }
}

/// Hashes the blocks of a new blob as they come.
#[derive(Debug, Default)]
pub(super) struct NewBlocks {
    bytes: u64,
    hashes: Vec<ChainingValue>,
    /// The digest, if the first block is the only one.
    of_first: Option<BlobId>,
}

impl NewBlocks {
    /// All blocks but the last must be whole.
    pub(super) fn add(&mut self, block: &[u8]) {
        self.of_first.get_or_insert_with(|| BlobId(blake3::hash(block).into()));
        if !block.is_empty() {
            self.hashes.push(hasher(self.bytes / BLOCK_BYTES).update(block).finalize_non_root());
        }
        self.bytes += block.len() as u64;
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn finish(self) -> Blocks {
        let Self { bytes, hashes, of_first } = self;
        match root(&hashes) {
            Some(id) => Blocks { id, bytes, hashes },
            None => {
                Blocks::single(of_first.unwrap_or_else(|| BlobId(blake3::hash(&[]).into())), bytes)
            }
        }
    }
}

/// Hashes one block. It must get no more than [`BLOCK_BYTES`].
pub(super) fn hasher(number: u64) -> Hasher {
    let mut hasher = Hasher::new();
    hasher.set_input_offset(number * BLOCK_BYTES);
    hasher
}

/// `None` for fewer than two blocks.
fn root(hashes: &[ChainingValue]) -> Option<BlobId> {
    let [left, right] = halves(hashes)?;
    Some(BlobId(merge_subtrees_root(&left, &right, Mode::Hash).into()))
}

/// The left half of a tree has the largest power of two of blocks that leaves some for the right one.
fn halves(hashes: &[ChainingValue]) -> Option<[ChainingValue; 2]> {
    let (left, right) = hashes.split_at(1 << hashes.len().checked_sub(1)?.checked_ilog2()?);
    let of = |part: &[ChainingValue]| match halves(part) {
        Some([left, right]) => Some(merge_subtrees_non_root(&left, &right, Mode::Hash)),
        None => part.first().copied(),
    };
    Some([of(left)?, of(right)?])
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: usize = 4 << 20;

    fn of(blob: &[u8]) -> Blocks {
        let mut blocks = NewBlocks::default();
        blob.chunks(BLOCK).chain([&[][..]]).for_each(|block| blocks.add(block));
        blocks.finish()
    }

    #[test]
    fn the_digest_is_that_of_plain_blake3_and_each_block_is_checked_alone() {
        let all: Vec<u8> = (0..=250).cycle().take(5 * BLOCK + 1).collect();
        for length in [0, 1, BLOCK, BLOCK + 1, 2 * BLOCK, 3 * BLOCK, 5 * BLOCK + 1] {
            let blob = &all[..length];
            let blocks = of(&all[..length]);
            assert_eq!(blake3::hash(blob), blocks.id().0, "{length}");
            assert_eq!(Blocks::read(blocks.id(), &blocks.to_bytes()).as_ref(), Some(&blocks));
            for (number, block) in (0..).zip(blob.chunks(BLOCK)) {
                let mut damaged = block.to_vec();
                damaged[0] ^= 1;
                assert!(
                    blocks.has(number, block)
                        && !blocks.has(number, &damaged)
                        && !blocks.has(number + 1, block)
                );
            }
        }
    }

    #[test]
    fn a_list_of_another_blob_is_refused() {
        let blocks = of(&vec![1; BLOCK + 1]);
        let other = of(&vec![2; BLOCK + 1]);
        assert_eq!(Blocks::read(blocks.id(), &other.to_bytes()), None);
        ringrift_support::fuzz::check(&[blocks.to_bytes()], 20_000, |bytes| {
            Blocks::read(blocks.id(), bytes).inspect(|read| assert!(!read.has(1, &[]))).is_some()
        });
    }
}
