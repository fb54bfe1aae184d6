//! How full a disk is.

use std::path::Path;

use rustix::fs::statvfs;

/// The used part of the disk under a directory in percent, of its space or its files, whatever is more. Zero if it cannot
/// be measured.
#[must_use]
pub fn used(directory: &Path) -> u8 {
    let Ok(disk) = statvfs(directory) else { return 0 };
    let space = percent(disk.f_blocks, disk.f_bfree, disk.f_bavail);
    space.max(percent(disk.f_files, disk.f_ffree, disk.f_favail))
}

/// The used part of what this process could use. A part of what is free is kept for the administrator.
fn percent(all: u64, free: u64, available: u64) -> u8 {
    let used = u128::from(all.saturating_sub(free));
    let usable = used + u128::from(available);
    u8::try_from((used * 100).div_ceil(usable.max(1))).unwrap_or(100)
}

/// Bytes that are free for this process.
#[must_use]
pub fn free(directory: &Path) -> u64 {
    statvfs(directory).map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_part_for_the_administrator_does_not_count_as_free() {
        assert!((1..=100).contains(&used(Path::new("/"))));
        assert_eq!(percent(100, 40, 30), 67);
        assert_eq!([percent(0, 0, 0), percent(5, 0, 0), percent(5, 5, 5)], [0, 100, 0]);
    }
}
