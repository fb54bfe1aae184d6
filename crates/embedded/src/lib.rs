//! The small programs that the agent carries inside itself, so that one file installs a node.
//!
//! They are started from files in memory, since no folder is certain to allow programs.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};
use rustix::io::Errno;

/// A program as a file in memory.
#[derive(Debug)]
pub struct Embedded(File);

impl Embedded {
    /// The parent of each task: `crates/supervisor`.
    ///
    /// # Errors
    /// When the system has no memory for the file, or allows no programs in memory.
    pub fn supervisor() -> io::Result<Self> {
        Self::new(
            "ringrift-leash",
            include_bytes!(concat!(env!("OUT_DIR"), "/ringrift-supervisor")),
        )
    }

    /// The program that asks the driver of NVIDIA: `crates/gpu-probe`.
    ///
    /// # Errors
    /// As for [`Self::supervisor`].
    pub fn nvml() -> io::Result<Self> {
        #[cfg(feature = "without-gpu-probe")]
        return Err(io::Error::other("this build has no GPU probe"));
        #[cfg(not(feature = "without-gpu-probe"))]
        Self::new("ringrift-nvml", include_bytes!(concat!(env!("OUT_DIR"), "/ringrift-gpu-probe")))
    }

    /// The program by which `ringrift doctor` computes on a GPU: `gpu_test.c`.
    ///
    /// # Errors
    /// As for [`Self::supervisor`].
    pub fn gpu_test() -> io::Result<Self> {
        let program = include_bytes!(concat!(env!("OUT_DIR"), "/ringrift-gpu-test"));
        Self::new("ringrift-gpu-test", program)
    }

    /// Explains why a dynamic program did not start. The kernel reports a missing loader as a missing program.
    #[must_use]
    pub fn explain_start(error: io::Error) -> io::Error {
        if error.kind() != io::ErrorKind::NotFound {
            return error;
        }
        io::Error::other("this machine or image has no glibc, which the driver needs")
    }

    /// The path by which this process starts the program, as long as this value lives.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }

    fn new(name: &str, program: &[u8]) -> io::Result<Self> {
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let file = match memfd_create(name, flags | MemfdFlags::EXEC) {
            // Before Linux 6.3, every such file could be executed.
            Err(Errno::INVAL) => memfd_create(name, flags)?,
            file => file?,
        };
        let mut file = File::from(file);
        file.write_all(program)?;
        // A task could find the file by its supervisor, and change it for the next ones.
        let all = SealFlags::WRITE | SealFlags::SHRINK | SealFlags::GROW | SealFlags::SEAL;
        fcntl_add_seals(&file, all)?;
        Ok(Self(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A dynamic program names its loader, such as `/lib64/ld-linux-x86-64.so.2`, in its first page.
    fn needs_a_loader(program: &Embedded) -> bool {
        let bytes = std::fs::read(program.path()).unwrap();
        bytes[..4_096].windows(9).any(|word| word == b"/ld-linux")
    }

    #[test]
    fn the_supervisor_is_static_and_the_program_for_drivers_is_not() {
        assert!(!needs_a_loader(&Embedded::supervisor().unwrap()));
        assert!(needs_a_loader(&Embedded::nvml().unwrap()));
    }
}
