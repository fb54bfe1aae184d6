//! Turns the results of handlers into HTTP responses.

use std::any::Any;

use axum::Json;
use axum::response::{IntoResponse, Response};
use ringrift_node::requests::failure::Failure;

/// The result of a handler.
pub(crate) type Answer<T> = Result<Json<T>, Failure>;

/// A panic of a handler, as the caller sees it.
#[expect(clippy::needless_pass_by_value, reason = "the shape that tower-http calls")]
pub(crate) fn of_panic(panic: Box<dyn Any + Send + 'static>) -> Response {
    let text = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    Failure::internal(format!("the handler panicked: {text}")).into_response()
}
