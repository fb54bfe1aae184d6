//! Stores results that are bytes. Those that end in quick succession share a blob.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_spec::job::blobs::StoredResult;
use tokio::sync::{Semaphore, oneshot};

use crate::process::bytes;
use crate::task::TaskContext;

/// An agent fetches a whole blob for a reader of one result. A larger result has a blob of its own.
const PACK_BYTES_MAX: u64 = 16 << 20;
/// With two, one huge result does not hold up the others.
const UPLOADS_AT_ONCE_MAX: usize = 2;
/// A result that follows another of its run within `SUCCESSION_MAX` waits this long for more. Its slot is free meanwhile.
const GATHER_TIME: Duration = Duration::from_millis(30);
const SUCCESSION_MAX: Duration = Duration::from_millis(100);
const READ_BYTES: usize = 256 * 1024;

/// A reply, in memory or else in the file of its supervisor.
#[derive(Debug)]
pub(super) struct ByteReply {
    line: Option<Vec<u8>>,
    path: PathBuf,
    length: u64,
}

impl ByteReply {
    /// `None` for a line of JSON. This blocks.
    pub(super) fn find(line: &mut Option<Vec<u8>>, path: &Path) -> Option<Self> {
        let (is_reply, length) = if let Some(line) = line {
            (bytes::is_reply(line), line.len() as u64)
        } else {
            let file = File::open(path).ok()?;
            let mut header = Vec::new();
            (&file).take(bytes::HEADER_BYTES_MAX).read_to_end(&mut header).ok()?;
            (bytes::is_reply(&header), file.metadata().ok()?.len())
        };
        is_reply.then(|| Self { line: line.take(), path: path.to_owned(), length })
    }

    /// Returns its offset and its length in the pack.
    fn append_to(self, pack: &mut File) -> io::Result<(u64, u64)> {
        let at = pack.stream_position()?;
        let file = super::take_spilled(&self.path);
        let written = match self.line {
            Some(line) => bytes::decode(line.as_slice(), pack),
            None => bytes::decode(BufReader::with_capacity(READ_BYTES, file?), pack),
        };
        Ok((at, written?))
    }
}

#[derive(Debug)]
struct Unpacked {
    run: String,
    reply: ByteReply,
    address: oneshot::Sender<io::Result<StoredResult>>,
}

#[derive(Debug)]
pub(crate) struct ResultPacks {
    waiting: Mutex<Vec<Unpacked>>,
    /// The run and the time of the latest result.
    latest: Mutex<(String, Duration)>,
    uploads: Semaphore,
}

impl ResultPacks {
    pub(crate) fn new() -> Self {
        Self {
            waiting: Mutex::default(),
            latest: Mutex::default(),
            uploads: Semaphore::new(UPLOADS_AT_ONCE_MAX),
        }
    }

    /// Only results of one run share a blob, since their readers and their lifetime are the same.
    pub(super) async fn store(
        &self,
        run: &str,
        reply: ByteReply,
        context: TaskContext<'_>,
    ) -> io::Result<StoredResult> {
        let (address, mut stored) = oneshot::channel();
        let path = reply.path.clone();
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).push(Unpacked {
            run: run.to_owned(),
            reply,
            address,
        });
        let turn = async {
            if self.follows_another(run, context.reporter.now()) {
                tokio::time::sleep(GATHER_TIME).await;
            }
            self.uploads.acquire().await
        };
        tokio::select! {
            biased;
            by_another = &mut stored => return by_another.map_err(io::Error::other)?,
            _turn = turn => upload(self.take_with(&path), &path, context).await,
        }
        stored.await.map_err(io::Error::other)?
    }

    fn follows_another(&self, run: &str, now: Duration) -> bool {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let (other, at) = std::mem::replace(&mut *latest, (run.to_owned(), now));
        other == run && now.saturating_sub(at) < SUCCESSION_MAX
    }

    /// The reply with this path if it still waits, and others that fit beside it.
    fn take_with(&self, path: &Path) -> Vec<Unpacked> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(own) = waiting.extract_if(.., |it| it.reply.path == path).next() else {
            return Vec::new();
        };
        let run = own.run.clone();
        let mut length = own.reply.length;
        let fits = |it: &mut Unpacked| {
            it.run == run && {
                length += it.reply.length;
                length <= PACK_BYTES_MAX
            }
        };
        std::iter::once(own).chain(waiting.extract_if(.., fits)).collect()
    }
}

async fn upload(members: Vec<Unpacked>, beside: &Path, context: TaskContext<'_>) {
    if members.is_empty() {
        return;
    }
    let (replies, addresses): (Vec<_>, Vec<_>) =
        members.into_iter().map(|it| (it.reply, it.address)).unzip();
    let path = beside.with_extension("pack");
    let writing = tokio::task::spawn_blocking(move || {
        let mut pack = super::unnamed_file(&path)?;
        let places = Vec::from_iter(replies.into_iter().map(|it| it.append_to(&mut pack)));
        pack.rewind().map(|()| (pack, places))
    });
    let stored = async {
        let (pack, places) = writing.await??;
        io::Result::Ok((super::store_file(pack, context).await?, places))
    };
    let outcomes = match stored.await {
        Ok((blob, places)) => Vec::from_iter(
            places.into_iter().map(|it| it.map(|(at, bytes)| StoredResult { blob, at, bytes })),
        ),
        Err(error) => addresses.iter().map(|_| Err(io::Error::other(error.to_string()))).collect(),
    };
    for (address, outcome) in addresses.into_iter().zip(outcomes) {
        let _given_up = address.send(outcome);
    }
}
