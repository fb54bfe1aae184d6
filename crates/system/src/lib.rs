//! An agent's own machine.
//!
//! [`clock`] is the only reader of clocks. [`data_dir`] is the folder that one agent owns, by a [`lock`].
//! [`own_process`] is what the agent changes about its own process, and [`exhaustion`] tells errors that
//! say that the machine has run out of something, such as open files.

pub mod backoff;
pub mod clock;
pub mod data_dir;
pub mod disk;
pub mod exhaustion;
pub mod lock;
pub mod own_process;
