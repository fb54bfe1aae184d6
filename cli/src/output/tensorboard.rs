//! Event files of TensorBoard: `Event` messages of protobuf in TFRecord frames.
//!
//! Scalars need six fields, so they are encoded here without a protobuf library.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

/// The reflected polynomial of CRC-32C, and the offset by which TFRecord masks a checksum.
const CASTAGNOLI: u32 = 0x82f6_3b78;
const MASK_OFFSET: u32 = 0xa282_ead8;

// The key of a field is its number times eight, plus its wire type.
const EVENT_WALL_TIME: u8 = 0x09;
const EVENT_STEP: u8 = 0x10;
const EVENT_FILE_VERSION: u8 = 0x1a;
const EVENT_SUMMARY: u8 = 0x2a;
const SUMMARY_VALUE: u8 = 0x0a;
const VALUE_TAG: u8 = 0x0a;
const VALUE_SIMPLE: u8 = 0x15;

/// An event file that is being written.
pub(crate) struct EventFile(File);

impl EventFile {
    /// Replaces the file of an earlier export of the same run, so that no step appears twice.
    pub(crate) fn create(directory: &Path, started_at: f64) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let name = format!("events.out.tfevents.{started_at:.0}.ringrift");
        let mut file = File::create(directory.join(name))?;
        file.write_all(&record(started_at, &nested(EVENT_FILE_VERSION, b"brain.Event:2")))?;
        Ok(Self(file))
    }

    /// Appends the scalars of one step. `at` is in Unix seconds.
    pub(crate) fn append<'a>(
        &mut self,
        step: u64,
        at: f64,
        scalars: impl Iterator<Item = (&'a str, f64)>,
    ) -> io::Result<()> {
        let summary = Vec::from_iter(scalars.flat_map(|(tag, value)| scalar(tag, value)));
        let fields = [vec![EVENT_STEP], varint(step), nested(EVENT_SUMMARY, &summary)];
        self.0.write_all(&record(at, &fields.concat()))
    }
}

#[expect(clippy::cast_possible_truncation, reason = "TensorBoard's scalars have 32 bits")]
fn scalar(tag: &str, value: f64) -> Vec<u8> {
    let mut fields = nested(VALUE_TAG, tag.as_bytes());
    fields.push(VALUE_SIMPLE);
    fields.extend((value as f32).to_le_bytes());
    nested(SUMMARY_VALUE, &fields)
}

fn nested(key: u8, bytes: &[u8]) -> Vec<u8> {
    [&[key][..], &varint(bytes.len() as u64), bytes].concat()
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
    bytes
}

/// An event with these fields, in its frame.
fn record(at: f64, fields: &[u8]) -> Vec<u8> {
    let event = [&[EVENT_WALL_TIME][..], &at.to_le_bytes(), fields].concat();
    let length = (event.len() as u64).to_le_bytes();
    [&length[..], &checksum(&length), &event, &checksum(&event)].concat()
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    let shift = |crc: u32, _| (crc >> 1) ^ (CASTAGNOLI * (crc & 1));
    let crc = !bytes.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift));
    crc.rotate_right(15).wrapping_add(MASK_OFFSET).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The same two events from the `RecordWriter` of the Python package tensorboard.
    const EXPECTED: &str = "\
        1800000000000000a37f4b22090000000000408f401a0d627261696e2e4576656e743a3273ae6b56\
        2600000000000000734fe3000900000000004c8f4010ac022a180a0b0a046c6f737315000080be0a\
        090a02c3bc150000807f5702ce24";

    #[test]
    fn a_file_has_the_bytes_that_tensorboard_writes() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = EventFile::create(directory.path(), 1_000.0).unwrap();
        file.append(300, 1_001.5, [("loss", -0.25), ("ü", f64::INFINITY)].into_iter()).unwrap();
        let bytes = fs::read(directory.path().join("events.out.tfevents.1000.ringrift")).unwrap();
        assert_eq!(Vec::from_iter(bytes.iter().map(|it| format!("{it:02x}"))).concat(), EXPECTED);
    }
}
