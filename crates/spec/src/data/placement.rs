//! Finds the references to data in a text, such as the one in `--model=ringrift-data:blake3:3f9c.../net.pt`.

use std::ops::Range;

use crate::data::{ALGORITHM, DataWord, OUTPUT};

/// All references begin with this.
const SCHEME: &str = "ringrift-";

/// Where in a text a reference is recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// It must be the whole text. This holds for payloads, and for work that was submitted before format 10.
    Whole,
    /// It may be a part of the text.
    Anywhere,
}

impl Placement {
    /// Whether a text has the beginning of a reference in such a place.
    #[must_use]
    pub fn is_in(self, text: &str) -> bool {
        match self {
            Self::Whole => DataWord::is_meant(text),
            Self::Anywhere => starts(text).next().is_some(),
        }
    }

    /// The same for the reference to an output.
    #[must_use]
    pub fn has_output(self, text: &str) -> bool {
        match self {
            Self::Whole => text.starts_with(OUTPUT),
            Self::Anywhere => text.contains(OUTPUT),
        }
    }

    /// The references of a text, in order, each with its bytes.
    ///
    /// # Errors
    /// A malformed one at the beginning of the text or of a flag's value. Elsewhere, such as in a script, it is ordinary text.
    pub fn find(self, text: &str) -> Result<Vec<(Range<usize>, DataWord)>, String> {
        if self == Self::Whole {
            return DataWord::read(text)
                .into_iter()
                .map(|word| Ok((0..text.len(), word?)))
                .collect();
        }
        let mut found = Vec::new();
        let mut end = 0;
        for start in starts(text) {
            if start < end {
                continue;
            }
            let (before, rest) = text.split_at(start);
            let is_value = || {
                before.starts_with('-')
                    && before.ends_with('=')
                    && !before.contains(char::is_whitespace)
            };
            let length = length(rest);
            match DataWord::read(&rest[..length]) {
                Some(Ok(word)) => {
                    end = start + length;
                    found.push((start..end, word));
                }
                Some(Err(problem)) if start == 0 || is_value() => return Err(problem),
                Some(Err(_)) | None => {}
            }
        }
        Ok(found)
    }

    /// Short parts of a text that have all of its references, so that a long script need not be filled in for each task.
    pub(crate) fn excerpts(self, text: &str) -> Vec<&str> {
        if !self.is_in(text) {
            return Vec::new();
        }
        let mut excerpts = Vec::new();
        let mut start = 0;
        if self == Self::Anywhere {
            let mut is_in_braces = false;
            for (at, letter) in text.char_indices() {
                is_in_braces = letter == '{' || (is_in_braces && letter != '}');
                // An excerpt keeps the space before it, since the beginning of a text is read more strictly.
                if letter.is_whitespace() && !is_in_braces {
                    excerpts.push(&text[start..at]);
                    start = at;
                }
            }
        }
        excerpts.push(&text[start..]);
        excerpts.retain(|excerpt| self.is_in(excerpt));
        excerpts
    }
}

fn starts(text: &str) -> impl Iterator<Item = usize> {
    text.match_indices(SCHEME).map(|(at, _)| at).filter(|at| DataWord::is_meant(&text[*at..]))
}

/// The length of the reference that begins a text.
fn length(text: &str) -> usize {
    let rest = match text.strip_prefix(OUTPUT) {
        // The dot makes `net.pt` an invalid name, rather than a file beside the output `net`.
        Some(name) => {
            name.trim_start_matches(|it: char| it.is_alphanumeric() || "_-.".contains(it))
        }
        None => {
            let digest = text.split_once(':').map_or("", |(_, digest)| digest);
            digest
                .strip_prefix(ALGORITHM)
                .unwrap_or(digest)
                .trim_start_matches(char::is_alphanumeric)
        }
    };
    text.len() - rest.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::BlobId;

    #[test]
    fn a_reference_ends_with_its_digest_or_name() {
        let input = DataWord::Input(BlobId([1; 32]));
        let text = format!("cp {input}/é 'ringrift-output:a-b'; grep ringrift-data: x");
        let output = DataWord::Output("a-b".into());
        assert_eq!(Placement::Anywhere.find(&text), Ok(vec![(3..88, input), (93..112, output)]));
        assert_eq!(Placement::Whole.find(&text), Ok(vec![]));
        assert_eq!(
            Placement::Anywhere.excerpts(&text)[1..],
            [" 'ringrift-output:a-b';", " ringrift-data:"]
        );
    }

    #[test]
    fn a_malformed_argument_is_refused() {
        for text in [
            "ringrift-data:abc",
            "--model=ringrift-data:blake3:1f",
            "--to=ringrift-output:net.pt",
            "ringrift-output:../x",
        ] {
            assert!(Placement::Anywhere.find(text).is_err(), "{text}");
        }
    }
}
