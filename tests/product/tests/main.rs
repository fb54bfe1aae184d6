//! The tests of the built programs, as one program. Build these first, then select a part by its name:
//! `make debug && cargo nextest run -p ringrift-product cli::`.

mod api;
mod chaos;
mod chart;
mod cli;
mod disk;
mod documents;
mod e2e;
mod failover;
mod golden;
mod moves;
mod ssh;
mod upgrade;
