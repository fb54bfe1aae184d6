//! The script by which a machine with only a shell and curl joins, and the programs that it fetches.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse as _, Response};
use ringrift_node::requests::failure::Failure;
use ringrift_node::settings::config::is_host_and_port;
use ringrift_wire::problem::{Code, Problem};

use crate::AppState;

const SCRIPT: &str = include_str!("join.sh");
const AGENT: &str = "ringrift-agent";
const GAME_RUNNER: &str = "ringrift-match";
/// curl leaves this port out of the header `Host`.
const HTTPS_PORT: u16 = 443;

/// A shell script that fetches the programs from this agent, and joins its cluster with the token in `RINGRIFT_JOIN_TOKEN`.
#[utoipa::path(
    get, path = "/join", operation_id = "join_script", tag = "access",
    responses((status = 200, body = String, content_type = "text/plain"), (status = "default", body = Problem))
)]
pub(crate) async fn script(
    State(app): State<AppState>,
    headers: HeaderMap,
) -> Result<String, Failure> {
    let key = app.port.authenticator.trust().key_for_curl();
    let key = key.ok_or_else(|| Failure::conflict("this agent admits no others; ask a voter"))?;
    let host = headers.get(header::HOST).and_then(|value| value.to_str().ok());
    let head = host.and_then(called_address);
    let head = head.ok_or_else(|| Failure::invalid("Host", "must be HOST or HOST:PORT"))?;
    Ok(SCRIPT.replace("@HEAD@", &head).replace("@KEY@", &key))
}

/// The address that works from the caller's machine. It has no character that means something to a shell.
fn called_address(host: &str) -> Option<String> {
    [host.to_owned(), format!("{host}:{HTTPS_PORT}")]
        .into_iter()
        .find(|address| is_host_and_port(address))
}

/// A program for a machine that joins: the agent's own, or for another architecture the file in `programs/ARCHITECTURE`
/// of its data directory.
#[utoipa::path(
    get, path = "/join/{architecture}/{program}", operation_id = "join_program", tag = "access",
    params(
        ("architecture" = String, Path, description = "As `uname -m` prints it."),
        ("program" = String, Path, description = "`ringrift-agent` or `ringrift-match`."),
    ),
    responses((status = 200, body = String, content_type = "application/octet-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn program(
    State(app): State<AppState>,
    Path((architecture, program)): Path<(String, String)>,
) -> Result<Response, Failure> {
    let path = locate(&app, &architecture, &program)?;
    let opened = tokio::task::spawn_blocking(move || {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        io::Result::Ok((file, length))
    });
    let opened = opened.await.map_err(io::Error::other).flatten();
    let (file, length) =
        opened.map_err(|error| Failure::internal(format!("cannot read {program}: {error}")))?;
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_LENGTH, length.to_string()),
    ];
    Ok((headers, Body::from_stream(ringrift_client::chunks(file))).into_response())
}

fn locate(app: &AppState, architecture: &str, program: &str) -> Result<PathBuf, Failure> {
    let missing = |text: String| Failure::problem(Code::NotFound, text);
    if ![AGENT, GAME_RUNNER].contains(&program) {
        return Err(missing(format!("the programs are {AGENT} and {GAME_RUNNER}")));
    }
    if !architecture.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return Err(Failure::invalid("architecture", "must be a word such as aarch64"));
    }
    let node = &app.requests.node_id;
    let system = rustix::system::uname();
    let own = system.machine().to_string_lossy();
    if architecture != own {
        let directory = app.port.foreign_programs.join(architecture);
        let path = directory.join(program);
        if path.is_file() {
            return Ok(path);
        }
        return Err(missing(format!(
            "{node} runs on {own}, and has no {program} for {architecture}. Run `make static` on such a machine, and copy \
             {AGENT} and {GAME_RUNNER} into {} on {node}",
            directory.display()
        )));
    }
    if program == AGENT {
        // Also after another version was installed, this is the one that runs.
        return Ok("/proc/self/exe".into());
    }
    let found = app.port.match_program.clone();
    found.ok_or_else(|| missing(format!("{node} has no {GAME_RUNNER} beside its agent")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_enters_the_script() {
        for (host, expected) in [
            ("203.0.113.1:8770", Some("203.0.113.1:8770")),
            ("head.example.org", Some("head.example.org:443")),
            ("[2001:db8::1]", Some("[2001:db8::1]:443")),
            ("a';reboot;':1", None),
            ("", None),
        ] {
            assert_eq!(called_address(host).as_deref(), expected, "{host}");
        }
    }
}
