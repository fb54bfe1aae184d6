//! Makes the links of pages relative, so that they work below whatever path a reverse proxy gives the agent.

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_net::peers::REPLY_BYTES_MAX;

/// The way from the page at `path` to the agent's root, such as `../../`.
pub(super) fn way_to_root(path: &str) -> String {
    match path.matches('/').count() {
        0 | 1 => "./".to_owned(),
        slashes => "../".repeat(slashes - 1),
    }
}

/// Rewrites the links of a page, and the target of a redirect.
pub(crate) async fn links(request: Request, next: Next) -> Response {
    let root = way_to_root(request.uri().path());
    let (mut parts, body) = next.run(request).await.into_parts();
    let target = parts.headers.get(header::LOCATION).and_then(|value| value.to_str().ok());
    if let Some(target) = target.and_then(|target| target.strip_prefix('/'))
        && let Ok(relative) = HeaderValue::try_from(format!("{root}{target}"))
    {
        parts.headers.insert(header::LOCATION, relative);
    }
    let kind = parts.headers.get(header::CONTENT_TYPE);
    if !kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html")) {
        return Response::from_parts(parts, body);
    }
    let Ok(html) = to_bytes(body, REPLY_BYTES_MAX).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    let html = ringrift_web::with_root(&String::from_utf8_lossy(&html), &root);
    Response::from_parts(parts, Body::from(html))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_directory_of_a_path_is_one_step_up() {
        let paths = ["/", "/dashboard", "/ui/runs", "/ui/work/sweep/13", "/ui/work/sweep%2F13"];
        assert_eq!(paths.map(way_to_root), ["./", "./", "../", "../../../", "../../"]);
    }
}
