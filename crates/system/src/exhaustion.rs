//! Errors that say that a machine has used something up, such as its open files.

use std::io;

use rustix::io::Errno;

/// Whether an error means that this machine has run out of something: open files, processes, memory or disk
/// space. It may soon have some again, and another machine may have some now.
pub fn shows(error: &io::Error) -> bool {
    let used_up =
        [Errno::MFILE, Errno::NFILE, Errno::AGAIN, Errno::NOMEM, Errno::NOSPC, Errno::DQUOT];
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        || Errno::from_io_error(error).is_some_and(|errno| used_up.contains(&errno))
}
