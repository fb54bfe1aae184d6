//! The parts of a program that all kinds of work share.

pub mod failure;
pub mod http;
pub mod manifest;
pub mod placeholder;
pub mod process;
pub mod work_type;
pub mod workspace;
