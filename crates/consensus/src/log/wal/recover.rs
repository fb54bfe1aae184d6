//! Reading a log back, and telling a flush that a crash cut off from damage.
//!
//! A flush is written only after the previous one is on the disk. So a crash leaves the last flush
//! incomplete and no data after it. It was never confirmed to anybody, so it may be dropped. If a valid
//! flush follows a damaged one, the disk has lost data that it had confirmed. Dropping that would take back
//! entries that a majority relies on.

use std::io;

use bytes::Bytes;

use crate::format::of_another_version;
use crate::log::index::{Index, PayloadPlace, Record};
use crate::log::wal::flush::Tail;
use crate::log::wal::record::{self, FRAME_ALIGN, FRAME_HEAD_BYTES, MAGIC};
use crate::log::wal::record::{Seal, SegmentHead};
use crate::log::wal::segments::Segments;

/// All data that is read here was flushed before the first flush of this run.
const EARLIER: u64 = 0;

/// A log as the disk has it.
#[derive(Debug)]
pub(super) struct Recovered {
    pub(super) salt: u64,
    pub(super) index: Index,
    pub(super) tail: Tail,
}

/// Reads the whole log without changing it; `None` if there is no log yet.
///
/// # Errors
/// When it is damaged, or cannot be read.
pub(super) fn recover(segments: &Segments) -> io::Result<Option<Recovered>> {
    let numbers = segments.numbers();
    let mut recovered: Option<Recovered> = None;
    for (at, number) in numbers.iter().enumerate() {
        let is_last = at + 1 == numbers.len();
        if recovered.as_ref().is_some_and(|log| log.tail.segment.checked_add(1) != Some(*number)) {
            return Err(damaged(segments, *number, 0, "the segment before it is missing"));
        }
        let bytes = Bytes::from(segments.read(*number)?);
        let head = SegmentHead::decode(&bytes).filter(|head| {
            head.segment == *number && recovered.as_ref().is_none_or(|it| it.salt == head.salt)
        });
        let Some(head) = head else {
            if bytes.starts_with(b"RRWAL") && !bytes.starts_with(&MAGIC) {
                return Err(of_another_version("raft log", &segments.path(*number)));
            }
            if is_last && never_began(&bytes, *number, recovered.as_ref()) {
                break;
            }
            return Err(damaged(segments, *number, 0, "its head is not sound"));
        };
        let mut log = match recovered.take() {
            Some(log) => {
                follows(segments, &log, &head)?;
                log
            }
            None => Recovered {
                salt: head.salt,
                index: Index::from(head.summary),
                tail: Tail { segment: head.segment, offset: 0 },
            },
        };
        log.tail = Tail { segment: head.segment, offset: SegmentHead::BYTES as u64 };
        replay(&mut log, &bytes)?;
        if is_last && let Some(sound) = next_sound(&log, &bytes) {
            let problem = format!("sound again at byte {sound}, so no crash cut it off");
            return Err(damaged(segments, *number, log.tail.offset, &problem));
        }
        recovered = Some(log);
    }
    if let Some(log) = &recovered
        && !log.index.is_whole()
    {
        return Err(damaged(segments, log.tail.segment, 0, "entries before it are missing"));
    }
    Ok(recovered)
}

/// Whether a segment may be one that a crash left with its name and without its head, which is written
/// together with the first frame. A second frame shows that both had been durable.
fn never_began(bytes: &Bytes, number: u64, before: Option<&Recovered>) -> bool {
    match before {
        Some(log) => {
            let seal = Seal { salt: log.salt, segment: number };
            let first = Tail { segment: number, offset: SegmentHead::BYTES as u64 };
            sound_after(seal, first, bytes).is_none()
        }
        // A new log's head is durable before its first frame is written.
        None => bytes.len() <= SegmentHead::BYTES,
    }
}

/// Whether a segment continues the log before it.
fn follows(segments: &Segments, log: &Recovered, head: &SegmentHead) -> io::Result<()> {
    let Tail { segment, offset } = log.tail;
    if offset != head.previous_end {
        let problem = format!("its flushes ended at byte {}", head.previous_end);
        return Err(damaged(segments, segment, offset, &problem));
    }
    if log.index.summary() != head.summary {
        return Err(damaged(
            segments,
            head.segment,
            0,
            "it does not continue where the previous one ended",
        ));
    }
    Ok(())
}

/// Replays the flushes of one segment, up to the first that is not sound.
fn replay(log: &mut Recovered, bytes: &Bytes) -> io::Result<()> {
    let segment = log.tail.segment;
    let seal = Seal { salt: log.salt, segment };
    while let Ok(at) = usize::try_from(log.tail.offset)
        && let Some(records) = seal.open(bytes, at)
    {
        let begin = log.tail.offset.saturating_add(FRAME_HEAD_BYTES as u64);
        for record in record::records(&records) {
            let (record, payload_at) = record?;
            if let Record::Entry(log_id, payload) = &record {
                let offset = begin.saturating_add(payload_at as u64);
                let place = PayloadPlace { segment, offset, flush: EARLIER };
                log.index.check_follows(&[(*log_id, Bytes::new())])?;
                // A copy: a slice would keep the whole segment in memory.
                log.index.append(*log_id, Bytes::copy_from_slice(payload), place);
                log.index.shrink(EARLIER);
            }
            log.index.note(&record);
        }
        let end = begin.saturating_add(records.len() as u64);
        log.tail.offset = end.next_multiple_of(FRAME_ALIGN);
    }
    Ok(())
}

fn next_sound(log: &Recovered, bytes: &Bytes) -> Option<u64> {
    sound_after(Seal { salt: log.salt, segment: log.tail.segment }, log.tail, bytes)
}

/// Returns the offset of the first valid frame after `tail`.
fn sound_after(seal: Seal, tail: Tail, bytes: &Bytes) -> Option<u64> {
    let mut at = tail.offset.saturating_add(FRAME_ALIGN);
    while at < bytes.len() as u64 {
        if seal.open(bytes, usize::try_from(at).ok()?).is_some() {
            return Some(at);
        }
        at = at.saturating_add(FRAME_ALIGN);
    }
    None
}

fn damaged(segments: &Segments, segment: u64, offset: u64, problem: &str) -> io::Error {
    let text = format!(
        "the raft log {} is damaged at byte {offset}: {problem}; nothing was changed. Remove this voter \
         from its cluster and let it join again with an empty data directory",
        segments.path(segment).display()
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}
