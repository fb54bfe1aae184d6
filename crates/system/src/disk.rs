//! How full a disk is.

use std::path::Path;

use rustix::fs::statvfs;

/// The limit of the legacy orchestrator in percent, and the default for small disks.
pub const LEGACY_LIMIT: u8 = 70;
/// With this much free, a Python environment with CUDA and a few checkpoints still fit.
const AMPLE_BYTES: u64 = 20 << 30;

/// The percentage of a disk that may be in use, unless the operator names one. The directory need not exist yet.
#[must_use]
pub fn default_limit(directory: &Path) -> u8 {
    let disk = Path::new(".").join(directory).ancestors().find_map(|it| statvfs(it).ok());
    disk.map_or(LEGACY_LIMIT, |disk| {
        let blocks = disk.f_blocks.saturating_sub(disk.f_bfree).saturating_add(disk.f_bavail);
        limit_for(blocks.saturating_mul(disk.f_frsize))
    })
}

/// The limit for optional data: five points less at 70 %, and one on the largest disks.
#[must_use]
pub const fn limit_with_headroom(limit: u8) -> u8 {
    limit.saturating_sub(100_u8.saturating_sub(limit).div_ceil(6))
}

/// Below 100, which means no limit.
fn limit_for(bytes: u64) -> u8 {
    percent(bytes, AMPLE_BYTES, AMPLE_BYTES).clamp(LEGACY_LIMIT, 99)
}

/// The used part of the disk under a directory in percent, of its space or its files, whatever is more. Zero if it cannot
/// be measured.
#[must_use]
pub fn used(directory: &Path) -> u8 {
    used_with(directory, 0)
}

/// The same after so many more bytes are written.
#[must_use]
pub fn used_with(directory: &Path, bytes: u64) -> u8 {
    let Ok(disk) = statvfs(directory) else { return 0 };
    let blocks = (bytes / disk.f_frsize.max(1)).min(disk.f_bavail);
    let space = percent(disk.f_blocks, disk.f_bfree.saturating_sub(blocks), disk.f_bavail - blocks);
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
    fn a_larger_disk_may_be_fuller() {
        let limits = [0, 8, 64, 100, 500, 100_000].map(|gib: u64| limit_for(gib << 30));
        assert_eq!(limits, [70, 70, 70, 80, 96, 99]);
        assert_eq!(default_limit(Path::new("not/yet")), default_limit(Path::new(".")));
    }

    #[test]
    fn the_part_for_the_administrator_does_not_count_as_free() {
        assert!((1..=100).contains(&used(Path::new("/"))));
        assert_eq!(used_with(Path::new("/"), u64::MAX), 100);
        assert_eq!(percent(100, 40, 30), 67);
        assert_eq!([percent(0, 0, 0), percent(5, 0, 0), percent(5, 5, 5)], [0, 100, 0]);
    }
}
