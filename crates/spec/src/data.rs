//! Digests of blobs, and the words by which a spec names them.

pub mod placement;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::check::{is_plain_file_name, quoted};
use crate::fnv::Fnv;
use crate::id::NodeId;
use crate::limits;

const ALGORITHM: &str = "blake3:";
const DIGITS: &[u8; 16] = b"0123456789abcdef";
const INPUT: &str = "ringrift-data:";
const LIST: &str = "ringrift-list:";
const OUTPUT: &str = "ringrift-output:";

/// The BLAKE3 digest of a blob, as `b3sum` prints it. Written `blake3:3f9c...`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct BlobId(pub [u8; 32]);

impl BlobId {
    /// Its 64 digits.
    #[must_use]
    pub fn digits(&self) -> String {
        let mut digits = String::with_capacity(2 * self.0.len());
        for byte in self.0 {
            digits.push(DIGITS[usize::from(byte >> 4)].into());
            digits.push(DIGITS[usize::from(byte & 15)].into());
        }
        digits
    }

    /// Reads 64 digits in lower case.
    #[must_use]
    pub fn of_digits(digits: &str) -> Option<Self> {
        let value = |digit: u8| match digit {
            b'0'..=b'9' => Some(digit - b'0'),
            b'a'..=b'f' => Some(digit - b'a' + 10),
            _ => None,
        };
        let digits: &[u8; 64] = digits.as_bytes().try_into().ok()?;
        let mut bytes = [0; 32];
        for (byte, [high, low]) in bytes.iter_mut().zip(digits.as_chunks().0) {
            *byte = value(*high)? << 4 | value(*low)?;
        }
        Some(Self(bytes))
    }

    /// The digests that stand anywhere in a text.
    pub fn all_in(text: &str) -> impl Iterator<Item = Self> {
        text.split(ALGORITHM).skip(1).filter_map(|rest| Self::of_digits(rest.get(..64)?))
    }

    /// Sorts nodes in the order in which they get a copy. All agents find the same order, and blobs spread evenly.
    pub fn rank(&self, nodes: &mut [NodeId]) {
        let digits = self.digits();
        nodes.sort_by_cached_key(|node| {
            let mut fnv = Fnv::new();
            fnv.text(node.as_str());
            fnv.text(&digits);
            fnv.end()
        });
    }
}

impl fmt::Display for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{ALGORITHM}{}", self.digits())
    }
}

impl FromStr for BlobId {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let id = text.strip_prefix(ALGORITHM).and_then(Self::of_digits);
        id.ok_or_else(|| format!("{} must be {ALGORITHM} and 64 hexadecimal digits", quoted(text)))
    }
}

impl TryFrom<String> for BlobId {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<BlobId> for String {
    fn from(id: BlobId) -> Self {
        [ALGORITHM, &id.digits()].concat()
    }
}

/// Consecutive digests. The default has all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DigestRange {
    /// The last digest before it.
    pub after: Option<BlobId>,
    /// Its own last digest.
    pub through: Option<BlobId>,
}

impl DigestRange {
    /// It has no digest.
    pub const EMPTY: Self = Self { after: Some(BlobId([0; 32])), through: Some(BlobId([0; 32])) };

    /// Splits sorted digests into requests of at most so many. Their ranges together have all digests.
    #[must_use]
    pub fn split(sorted: &[BlobId], most: usize) -> Vec<(Self, &[BlobId])> {
        let mut requests = Vec::new();
        let mut after = None;
        let mut rest = sorted;
        while rest.len() > most {
            let (first, later) = rest.split_at(most);
            let through = first.last().copied();
            requests.push((Self { after, through }, first));
            after = through;
            rest = later;
        }
        requests.push((Self { after, through: None }, rest));
        requests
    }

    /// Whether it has a digest.
    #[must_use]
    pub fn contains(&self, id: &BlobId) -> bool {
        self.after.is_none_or(|after| after < *id) && self.through.is_none_or(|last| *id <= last)
    }
}

/// An argument, a variable or an option that the node of a task replaces with a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum DataWord {
    /// The file of a blob.
    Input(BlobId),
    /// A file with one path a line. The blob has a digest at the beginning of each of its lines.
    List(BlobId),
    /// A file that the task must write. Its digest becomes the field of this name in the task's result.
    Output(String),
}

impl DataWord {
    /// Whether a text begins like such a word.
    #[must_use]
    pub fn is_meant(text: &str) -> bool {
        [INPUT, LIST, OUTPUT].iter().any(|prefix| text.starts_with(prefix))
    }

    /// Reads a word; `None` if the text is an ordinary one.
    #[must_use]
    pub fn read(text: &str) -> Option<Result<Self, String>> {
        let output = |name: &str| {
            if is_plain_file_name(name) && name.len() <= limits::NAME_BYTES_MAX {
                Ok(Self::Output(name.to_string()))
            } else {
                Err(format!(
                    "the output {} must have a name of letters, digits, '_' and '-'",
                    quoted(name)
                ))
            }
        };
        let input = text.strip_prefix(INPUT).map(|id| id.parse().map(Self::Input));
        let list = || text.strip_prefix(LIST).map(|id| id.parse().map(Self::List));
        input.or_else(list).or_else(|| text.strip_prefix(OUTPUT).map(output))
    }

    /// The blob that it reads; `None` for an output.
    #[must_use]
    pub const fn blob(&self) -> Option<BlobId> {
        match self {
            Self::Input(id) | Self::List(id) => Some(*id),
            Self::Output(_) => None,
        }
    }
}

impl fmt::Display for DataWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Input(id) => write!(f, "{INPUT}{id}"),
            Self::List(id) => write!(f, "{LIST}{id}"),
            Self::Output(name) => write!(f, "{OUTPUT}{name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: BlobId = BlobId([0x1f; 32]);
    const B: BlobId = BlobId([2; 32]);

    #[test]
    fn words_are_read_as_they_are_written() {
        assert_eq!(A.to_string(), format!("blake3:{}", "1f".repeat(32)));
        for word in [DataWord::Input(A), DataWord::List(B), DataWord::Output("net".into())] {
            assert_eq!(DataWord::read(&word.to_string()), Some(Ok(word)));
        }
        assert_eq!(DataWord::read(&A.to_string()), None);
        for bad in [
            "ringrift-data:1f",
            "ringrift-output:../x",
            "ringrift-output:",
            &format!("{INPUT}{A}00"),
        ] {
            assert!(DataWord::read(bad).unwrap().is_err(), "{bad}");
        }
        assert_eq!(
            Vec::from_iter(BlobId::all_in(&format!("[\"{A}\", \"blake3:é\", \"{B}\"]"))),
            [A, B]
        );
    }

    #[test]
    fn each_digest_is_in_the_range_of_one_request_and_a_short_list_needs_no_range() {
        let digest = |byte| BlobId([byte; 32]);
        for count in 0..8 {
            let here = Vec::from_iter((1..=count).map(|number| digest(number * 10)));
            let requests = DigestRange::split(&here, 3);
            assert_eq!(requests[0].0 == DigestRange::default(), count <= 3);
            for id in (0..=255).map(digest) {
                let covering =
                    Vec::from_iter(requests.iter().filter(|(range, _)| range.contains(&id)));
                assert_eq!(covering.len(), 1);
                assert_eq!(covering[0].1.contains(&id), here.contains(&id));
            }
        }
    }
}
