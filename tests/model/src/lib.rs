//! The rules of the machine a second time, as simply as they can be said, and random histories that
//! hold one implementation against the other after every log entry.
//!
//! All of it is tests: `cargo test -p ringrift-model`. A failure prints the smallest
//! history that shows it, and the seeds are fixed, so the next run finds it again.

#[cfg(test)]
mod model;
#[cfg(test)]
mod property;
