//! Which place in the log a reply reflects.
//!
//! A request may look at the machine in the middle of its work. Its reply names that place, so that the
//! caller can ask another agent for a view that is at least as new.

use std::cell::Cell;

use ringrift_core::id::Position;

tokio::task_local! {
    /// The position of what the request was shown.
    static SEEN: Cell<Option<Position>>;
}

/// Notes the position of what the request in progress is shown.
pub fn note(position: Position) {
    // Outside of a request there is no one to tell.
    let _ = SEEN.try_with(|seen| seen.set(Some(position)));
}

/// Serves a request, and returns with its reply the last position that it was shown.
pub async fn during<R>(request: impl Future<Output = R>) -> (R, Option<Position>) {
    let served = async {
        let reply = request.await;
        (reply, SEEN.with(Cell::get))
    };
    SEEN.scope(Cell::default(), served).await
}
