//! The time of the backup that a cluster was restored from. It lies in the data directory, from where the first backup in the
//! store takes it.

use std::path::Path;
use std::{fs, io};

use ringrift_core::time::Moment;
use ringrift_system::data_dir::write_durably;

const FILE: &str = "origin";

pub fn write(data_dir: &Path, cluster_id: &str, forked: Moment) -> io::Result<()> {
    write_durably(data_dir, FILE, format!("{cluster_id} {}\n", forked.0).as_bytes())
}

/// Removes the record of a restore that has failed.
pub fn remove(data_dir: &Path) -> io::Result<()> {
    fs::remove_file(data_dir.join(FILE))
}

/// The restored cluster's id and the time; `None` if no backup was restored into this directory.
pub(crate) fn read(data_dir: &Path) -> Option<(String, Moment)> {
    let text = fs::read_to_string(data_dir.join(FILE)).ok()?;
    let (cluster_id, millis) = text.trim().split_once(' ')?;
    Some((cluster_id.to_owned(), Moment(millis.parse().ok()?)))
}
