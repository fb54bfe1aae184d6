//! Keeps the runners of one namespace from taking the places and the memory that all requests need.
//!
//! A body takes its bytes while it arrives, and far more once it is decoded: each `{"":0},` of 7 bytes becomes a map of 650.

use axum::body::{Body, HttpBody as _};
use axum::http::Method;
use axum::http::request::Parts;
use ringrift_core::access::{Principal, Role};
use ringrift_node::requests::Requests;
use ringrift_node::requests::admission::{NAMESPACE_BODIES_KIB_MAX, Share};
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::Code;

use super::body;

/// Less memory needs no share, so that uploads do not keep small requests out. The share of requests bounds these.
const SMALL_BYTES_MAX: usize = 32 * 1024;

/// The memory of one block of a blob.
const BLOCK_KIB: u32 = 4 * 1024;

/// Reads the body of a runner. The shares must live until the request has its reply.
pub(crate) async fn take(
    requests: &Requests,
    caller: &Principal,
    parts: &Parts,
    body: Body,
) -> Result<(Body, [Share; 3]), Failure> {
    let place = requests.request_shares.take(Some(caller), 1)?;
    // A blob passes through block by block.
    let path = parts.uri.path();
    if path.starts_with("/nodes/") && path.ends_with("/outputs") {
        return Ok((body, [place, requests.body_shares.take(Some(caller), BLOCK_KIB)?, None]));
    }
    if caller.role != Role::Runner || matches!(parts.method, Method::GET | Method::HEAD) {
        return Ok((body, [place, None, None]));
    }
    let memory = |bytes: usize| match u32::try_from(bytes.div_ceil(1024)) {
        _ if bytes <= SMALL_BYTES_MAX => Ok(None),
        kib => requests.body_shares.take(Some(caller), kib.unwrap_or(u32::MAX)),
    };
    let bytes_max = body::bytes_max(parts.uri.path());
    let announced = body.size_hint().upper().and_then(|bytes| usize::try_from(bytes).ok());
    let announced = announced.unwrap_or(bytes_max).min(bytes_max);
    let arriving = memory(announced)?;
    let json = body::collect(&parts.headers, body, bytes_max).await?;
    let decoded = decoded_bytes(&json);
    if announced.div_ceil(1024) + decoded.div_ceil(1024) > NAMESPACE_BODIES_KIB_MAX {
        let text = "the body has too many objects and lists; send smaller batches";
        return Err(Failure::problem(Code::BodyTooLarge, text).at("body"));
    }
    Ok((Body::from(json), [place, arriving, memory(decoded)?]))
}

/// About the most memory that this JSON takes as a `serde_json::Value`.
fn decoded_bytes(json: &[u8]) -> usize {
    let cost = |byte: &u8| match byte {
        b'{' => 700,
        b'[' | b',' => 160,
        _ => 1,
    };
    json.iter().map(cost).sum()
}
