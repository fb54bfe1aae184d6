//! Tells the failure of a rank from those that it causes in the others.

/// Parts of the errors by which gloo, PyTorch's store and NCCL report that another rank has gone.
const LOST_PEER: [&str; 5] = [
    "Connection closed by peer",
    "Connection reset by peer",
    "Connection was likely closed",
    "gloo/transport/tcp/pair.cc",
    "remote process exited",
];

/// Whether an error only follows from the end of another rank.
#[must_use]
pub fn has_lost_peer(error: &str) -> bool {
    LOST_PEER.iter().any(|words| error.contains(words))
}
