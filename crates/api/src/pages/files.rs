//! Downloads of the outputs of tasks.

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use ringrift_node::requests::failure::Failure;

use crate::AppState;
use crate::v1::data::digest;

/// Characters of the name under which a browser saves a file.
const NAME_CHARS_MAX: usize = 200;

/// A task chooses the bytes, so the browser must save them and never show them. A directory comes as a tar file.
pub(crate) async fn download(
    State(app): State<AppState>,
    Path((text, name)): Path<(String, String)>,
) -> Result<Response, Failure> {
    let (content, is_tar) = app.port.data.as_file(digest(&text)?).await?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let plain = name.chars().map(|letter| if is_plain(letter) { letter } else { '_' });
    let name = String::from_iter(plain.take(NAME_CHARS_MAX));
    let ending = if is_tar { ".tar" } else { "" };
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}{ending}\"")),
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'".to_owned()),
    ];
    Ok((headers, Body::from_stream(content)).into_response())
}
