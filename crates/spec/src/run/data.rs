//! The blobs that a run names.

use std::collections::BTreeSet;

use crate::data::DataWord;
use crate::data::placement::Placement;
use crate::job::stored::{JobSpec, Task};
use crate::limits;
use crate::program::placeholder::Piece;
use crate::run::stored::RunSpec;

/// Each replica fills these in when a Job is submitted. A word for each of 50,000 tasks takes a quarter of it.
const PATTERN_BYTES_MAX: u64 = 4 << 20;

impl RunSpec {
    /// Its words for data, each once. An uploaded snapshot and a book count as inputs. For a run from before format 10, some of
    /// them may be ordinary text.
    ///
    /// # Errors
    /// The problem of the first text that only begins like such a word.
    pub fn data_words(&self) -> Result<BTreeSet<DataWord>, String> {
        self.data_words_by(Placement::Anywhere).or_else(|_| self.data_words_by(Placement::Whole))
    }

    /// The words that a node replaces under this rule.
    pub fn data_words_by(&self, placement: Placement) -> Result<BTreeSet<DataWord>, String> {
        let mut words = self.words_in_texts(placement)?;
        words.extend(self.program().workspace.upload.map(DataWord::Input));
        let book = self.play().and_then(|play| play.openings.stored());
        words.extend(book.map(|it| DataWord::Input(it.blob)));
        words.extend(words_in(&self.program().workspace.setup, placement)?);
        Ok(words)
    }

    fn words_in_texts(&self, placement: Placement) -> Result<BTreeSet<DataWord>, String> {
        let mut texts: Vec<&String> = self
            .players()
            .flat_map(|player| player.argv.iter().chain(player.options.values()))
            .collect();
        texts.extend(
            self.play().iter().flat_map(|play| play.runner.iter().chain(play.env.values())),
        );
        let Self::Job(JobSpec { task, completions, .. }) = self else {
            return words_in(texts, placement);
        };
        let own =
            task.argv.iter().chain(task.env.values()).flat_map(|text| placement.excerpts(text));
        let (patterns, plain): (Vec<_>, Vec<_>) =
            own.partition(|text| text.contains('{') && !task.each.is_empty());
        let outputs =
            patterns.iter().chain(&plain).filter(|text| placement.has_output(text)).count() as u64
                * u64::from(*completions);
        let outputs =
            outputs + u64::from(!task.workspace.output.is_empty()) * u64::from(*completions);
        let bytes =
            patterns.iter().map(|text| text.len() as u64).sum::<u64>() * u64::from(*completions);
        if bytes > PATTERN_BYTES_MAX && task.each.stored.is_none() {
            return Err(format!(
                "the words with parameters have {bytes} of at most {PATTERN_BYTES_MAX} bytes in all tasks together"
            ));
        }
        if outputs > limits::OUTPUTS_MAX.into() {
            return Err(format!(
                "the tasks have {outputs} outputs of at most {}",
                limits::OUTPUTS_MAX
            ));
        }
        if let Some(stored) = &task.each.stored {
            return Ok(words_in(plain, placement)?.into_iter().chain(stored.words()).collect());
        }
        let filled = patterns
            .into_iter()
            .flat_map(|text| (0..*completions).map(move |index| task.each.fill(index, text)));
        let of_rows = if task.persistent { Placement::Whole } else { placement };
        let mut words = words_in(plain, placement)?;
        words.extend(words_in(task.each.rows.iter().flatten(), of_rows)?);
        words.extend(words_in(filled, placement)?);
        Ok(words)
    }
}

impl Task {
    /// Whether a parameter may complete a reference, as in `ringrift-data:{model}`.
    #[must_use]
    pub fn has_reference_pattern(&self) -> bool {
        let texts = self.argv.iter().chain(self.env.values());
        texts.flat_map(|text| Placement::Anywhere.excerpts(text)).any(|text| text.contains('{'))
    }

    /// Checks the command that a stored row makes, and returns its references. `value` gets the position of a name.
    ///
    /// # Errors
    /// If the command is too long, or a reference is malformed.
    pub fn check_row<'a>(
        &'a self,
        value: impl Fn(usize) -> &'a str,
    ) -> Result<BTreeSet<DataWord>, String> {
        let names = &self.each.names;
        let braces = self.each.braces;
        let texts = || self.argv.iter().chain(self.env.values());
        let length = |piece: Piece<'_>| match piece {
            Piece::Text(text) | Piece::Unknown(text) => text.len(),
            Piece::Parameter(at) => value(at).len(),
        };
        let bytes: usize = texts().flat_map(|text| braces.pieces(text, names)).map(length).sum();
        let most = limits::PAYLOAD_BYTES_MAX;
        if bytes > most {
            return Err(format!("its command has {bytes} of at most {most} bytes"));
        }
        let mut words =
            words_in(texts().map(|text| braces.fill(text, names, &value)), Placement::Anywhere)?;
        if self.persistent {
            words.extend(words_in((0..names.len()).map(value), Placement::Whole)?);
        }
        Ok(words)
    }
}

fn words_in(
    texts: impl IntoIterator<Item = impl AsRef<str>>,
    placement: Placement,
) -> Result<BTreeSet<DataWord>, String> {
    let mut words = BTreeSet::new();
    for text in texts {
        words.extend(placement.find(text.as_ref())?.into_iter().map(|(_, word)| word));
    }
    Ok(words)
}
