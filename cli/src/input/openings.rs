//! `--openings` and `play.book`: a book on this machine becomes a blob of the cluster.

use std::io::Cursor;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::limits::PLIES_MAX;
use ringrift_core::run::book::StoredBook;
use ringrift_match::book::{self, BookSettings, PreparedBook};
use ringrift_wire::data::BlobStatus;
use ringrift_wire::run::Play;

use super::{file, text};
use crate::output::{self, Failure};

/// The book from which a run takes its openings. It overrides the run's file.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Openings {
    /// Opening book: an EPD or PGN file on this machine or the output of `genfens`, also as gzip or zip, or the address from `ringrift data book`. Each
    /// pair starts from another position of it.
    #[arg(long, value_name = "FILE")]
    openings: Option<PathBuf>,
    /// Number of plies to take from each game of a PGN book.
    #[arg(long, value_name = "PLIES", requires = "openings")]
    openings_plies: Option<usize>,
}

impl Openings {
    /// Whether a book was given.
    pub(crate) const fn are_given(&self) -> bool {
        self.openings.is_some()
    }

    /// Stores the book of the flag, or else the one that the spec names relative to its file.
    pub(crate) async fn apply(
        &self,
        client: &Client,
        play: &mut Play,
        spec_file: Option<&Path>,
    ) -> Result<(), Failure> {
        let path = match (&self.openings, &play.book) {
            (Some(path), _) => {
                play.openings.clear();
                path.clone()
            }
            (None, Some(name)) if !is_stored(name) => {
                spec_file.and_then(Path::parent).unwrap_or(Path::new("")).join(name)
            }
            (None, _) => return Ok(()),
        };
        if let Some(address) = path.to_str().filter(|it| is_stored(it)) {
            if self.openings_plies.is_some() {
                return Err(Failure::usage(
                    "--openings-plies needs a file, not a stored book".to_owned(),
                ));
            }
            play.book = Some(address.to_owned());
            return Ok(());
        }
        let book = read(
            &path,
            BookSettings {
                variant: play.rules.variant,
                plies: self.openings_plies,
                text_bytes_max: None,
            },
        )?;
        if book.plies_max >= usize::from(play.game_length()) {
            // The user must mean the plies after the opening.
            let opening = format!("{} has an opening of {} plies", path.display(), book.plies_max);
            let longest = u16::try_from(book.plies_max).ok().filter(|it| *it < PLIES_MAX);
            let longest = longest
                .ok_or_else(|| Failure::usage(format!("{opening}; use --openings-plies")))?;
            let length = longest.saturating_add(play.game_length()).min(PLIES_MAX);
            crate::output::note(&format!("{opening}, so games end after {length}"));
            play.plies_max = Some(length);
        }
        play.book = Some(store(client, book).await?.to_string());
        Ok(())
    }
}

fn is_stored(name: &str) -> bool {
    name.parse::<BlobId>().is_ok() || name.parse::<StoredBook>().is_ok()
}

/// The size of the stored book, if it has too few openings for so many pairs.
pub(crate) fn fewer_than(pairs: u32, play: &Play) -> Option<u32> {
    Some(play.book.as_ref()?.parse::<StoredBook>().ok()?.count).filter(|count| *count < pairs)
}

/// Reads and indexes a book.
pub(crate) fn read(path: &Path, settings: BookSettings) -> Result<PreparedBook, Failure> {
    let book = text::open(path)
        .and_then(|source| book::prepare(source, settings))
        .map_err(|cause| file::unreadable(path, &cause))?;
    for (count, noun) in
        [(book.duplicates, "repeated position"), (book.finished, "finished position")]
    {
        if count > 0 {
            output::note(&format!("skipped {} of {}", output::amount(count, noun), path.display()));
        }
    }
    Ok(book)
}

/// Uploads a book, unless the cluster has it.
pub(crate) async fn store(client: &Client, book: PreparedBook) -> Result<StoredBook, Failure> {
    let blob = BlobId(blake3::hash(&book.bytes).into());
    if !client.missing_blobs(&[blob]).await?.is_empty() {
        let content: Arc<[u8]> = book.bytes.into();
        let _stored: BlobStatus =
            client.upload_from("/data", || Ok(Cursor::new(Arc::clone(&content)))).await?;
    }
    Ok(StoredBook { blob, count: book.count })
}
