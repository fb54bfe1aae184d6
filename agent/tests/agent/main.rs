//! The integration tests of the agent, as one program. Select a part by its name: `cargo test -p ringrift-agent http::`.

mod consensus;
mod environment;
mod gossip;
mod gpus;
mod http;
mod launcher;
mod process;
mod token;
mod worker;
