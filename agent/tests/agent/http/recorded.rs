//! The replies of an agent keep their fields, codes and numbers, whatever changes inside.
//!
//! Each file in `recorded/` is a script for one agent, with the replies that it got:
//!
//! ```text
//! > POST /work/start
//! > {"work_id": "w1", "token": "<token 1>"}
//! 200 content-type x-node-id x-ringrift-age-ms x-ringrift-position
//! {"status":"started","work_id":"w1"}
//! ```
//!
//! The lines with `>` are the request: method and path, then headers, then the body. A line such as
//! `> until "phase":"succeeded"` repeats the request until the reply has this text, and `> without waiting`
//! goes on before there is one. The lines below are the reply: status, names of the headers, body. An empty
//! line ends it.
//!
//! Words stand for values that differ from run to run: `<time>` for a number, `<token 1>` for a text. The
//! same text has the same word in the whole file, and a request may use the word. Sentences for people may
//! change, so each is `<sentence>`.
//!
//! To add a request, write its lines. `RINGRIFT_RECORD=1` then writes all replies anew, and `git diff`
//! shows what is different.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use reqwest::Method;
use serde_json::Value;

use super::harness::{Reply, Running, send, start, until};

/// Longer JSON is broken into lines.
const COLUMNS_MAX: usize = 100;
/// Headers that no program reads, and that depend on the connection.
const HEADERS_OF_HTTP: [&str; 4] = ["connection", "content-length", "date", "transfer-encoding"];

#[tokio::test]
async fn replies_are_as_recorded() {
    let record = std::env::var_os("RINGRIFT_RECORD").is_some();
    for file in files() {
        let script = std::fs::read_to_string(&file).unwrap();
        let agent = start("--slots 0 --node-id n1 --token s3cret --match-program /bin/true").await;
        until("the agent has joined its own cluster", || async {
            agent.get("/status").await.ok()["joining"].is_null().then_some(())
        })
        .await;
        agent.get("/events?kinds=agent_online&wait_seconds=30").await.ok();
        let mut words = Words(Vec::new());
        let mut replayed = Vec::new();
        for part in script.trim_end().split("\n\n") {
            let (request, recorded): (Vec<_>, Vec<_>) =
                part.lines().partition(|line| line.starts_with(['>', '#']));
            let reply = replay(&agent, &request, &mut words).await;
            let reply = reply.lines().collect::<Vec<_>>();
            let request = request.join("\n");
            assert!(
                record || reply == recorded,
                "{}: another reply to\n{request}\n{}\nRINGRIFT_RECORD=1 records it.",
                file.display(),
                difference(&recorded, &reply),
            );
            replayed.push([&[request.as_str()], reply.as_slice()].concat().join("\n"));
        }
        if record {
            std::fs::write(&file, replayed.join("\n\n") + "\n").unwrap();
        }
        agent.stop().await;
    }
}

#[tokio::test]
async fn every_route_is_in_the_record() {
    let agent = start("--slots 0").await;
    let mut routes = agent.routes().await;
    let paths: BTreeSet<_> = routes.iter().map(|(_, path)| path.clone()).collect();
    let scripts = files().into_iter().map(|file| std::fs::read_to_string(file).unwrap());
    for line in scripts.collect::<String>().lines() {
        let mut words = line.split([' ', '?']);
        let (Some(">"), Some(method), Some(path)) = (words.next(), words.next(), words.next())
        else {
            continue;
        };
        let fitting = paths.iter().filter(|it| fits(it, path));
        // `/work/status` fits `/work/{work_id}` too.
        if let Some(route) = fitting.min_by_key(|route| route.matches('{').count()) {
            routes.remove(&(method.to_owned(), route.clone()));
        }
    }
    assert!(routes.is_empty(), "no file in recorded/ asks for {routes:?}");
    agent.stop().await;
}

#[tokio::test]
async fn fuzzed_bodies_cause_no_internal_error() {
    let agent = start("--slots 0 --match-program /bin/true").await;
    let scripts: String =
        files().into_iter().map(|file| std::fs::read_to_string(file).unwrap() + "\n").collect();
    let mut samples = BTreeMap::<_, Vec<String>>::new();
    for part in scripts.split("\n\n") {
        let mut lines = part.lines().filter_map(|line| line.strip_prefix("> "));
        let Some((method, path)) = lines.next().and_then(|line| line.split_once(' ')) else {
            continue;
        };
        let body: String = lines.skip_while(|line| !line.starts_with('{')).collect();
        // These would call other machines.
        if !body.is_empty() && !path.starts_with("/cluster/join") && path != "/cluster/reach" {
            samples.entry((method, path)).or_default().push(body);
        }
    }
    assert!(samples.len() > 30, "{samples:?}");
    for ((method, path), samples) in samples {
        for body in ringrift_support::fuzz::inputs(&samples, 60) {
            let request = agent
                .request(method.parse().unwrap(), path)
                .header("content-type", "application/json");
            // A request may ask to wait.
            let sent = request
                .body(body.clone())
                .timeout(std::time::Duration::from_millis(100))
                .send()
                .await;
            let status = sent.map(|reply| reply.status().as_u16()).ok();
            assert_ne!(status, Some(500), "{method} {path} {}", body.escape_ascii());
        }
    }
    agent.until_healthy().await;
    agent.stop().await;
}

fn fits(route: &str, path: &str) -> bool {
    let route: Vec<_> = route.split('/').collect();
    let path: Vec<_> = path.split('/').collect();
    route.len() == path.len()
        && route.iter().zip(path).all(|(name, part)| name.starts_with('{') || *name == part)
}

fn files() -> Vec<PathBuf> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/agent/http/recorded");
    let mut files: Vec<_> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

/// The reply as the record has it; nothing for a part that is a comment.
async fn replay(agent: &Running, request: &[&str], words: &mut Words) -> String {
    let mut lines = request.iter().filter_map(|line| line.strip_prefix("> "));
    let Some(first) = lines.next() else { return String::new() };
    let first = words.meant(first);
    let (method, path) = first.split_once(' ').unwrap();
    let method: Method = method.parse().unwrap();
    let mut headers = Vec::new();
    let mut body = String::new();
    let mut wanted = Some("");
    for line in lines {
        if let Some(text) = line.strip_prefix("until ") {
            wanted = Some(text);
        } else if line == "without waiting" {
            wanted = None;
        } else if let Some((name, value)) = line
            .split_once(": ")
            .filter(|(name, _)| name.bytes().all(|it| it != b'"' && it != b' '))
        {
            headers.push((name, words.meant(value)));
        } else {
            body.push_str(&words.meant(line));
        }
    }
    let request = || {
        let mut request = if headers.iter().any(|(name, _)| *name == "authorization") {
            agent.bare_request(method.clone(), path)
        } else {
            agent.request(method.clone(), path)
        };
        if !body.is_empty() && headers.iter().all(|(name, _)| *name != "content-type") {
            request = request.header("content-type", "application/json");
        }
        for (name, value) in &headers {
            request = request.header(*name, value);
        }
        send(request.body(body.clone()))
    };
    let Some(wanted) = wanted else {
        tokio::spawn(request());
        return String::new();
    };
    let condition = format!("the reply to {first} has {wanted}");
    let reply = until(&condition, || async {
        let reply = request().await;
        reply.text.contains(wanted).then_some(reply)
    })
    .await;
    reply.written(path, words)
}

impl Reply {
    fn written(&self, path: &str, words: &mut Words) -> String {
        let names: BTreeSet<_> = self.headers.keys().map(|name| name.as_str()).collect();
        let names = names.into_iter().filter(|name| !HEADERS_OF_HTTP.contains(name));
        let head = format!("{} {}", self.status, names.collect::<Vec<_>>().join(" "));
        let body = match serde_json::from_str(&self.text) {
            Ok(body) => layout(&words.put(path, "", body), 0),
            // Of the metrics their names and kinds.
            Err(_) if path == "/metrics" => {
                let kinds = self.text.lines().filter(|line| line.starts_with("# TYPE"));
                kinds.map(|line| line.trim_start_matches("# ")).collect::<Vec<_>>().join("\n")
            }
            Err(_) => "<text>".to_owned(),
        };
        format!("{head}\n{body}")
    }
}

/// Each word that stands for a text, with the text.
struct Words(Vec<(String, String)>);

impl Words {
    /// A line of a request with the texts that its words stand for.
    fn meant(&self, line: &str) -> String {
        self.0.iter().fold(line.to_owned(), |line, (word, text)| line.replace(word, text))
    }

    /// The same JSON with words for what differs from run to run, and without descriptions.
    fn put(&mut self, path: &str, field: &str, value: Value) -> Value {
        let kind = kind(path, field);
        match (value, kind) {
            (Value::Object(mut fields), _) => {
                let is_description =
                    |name: &str| ["description", "summary", "title"].contains(&name);
                if path == "/openapi.json" {
                    fields.retain(|name, value| !is_description(name) || !value.is_string());
                }
                let fields = fields.into_iter().map(|(name, value)| {
                    let value = self.put(path, &name, value);
                    (name, value)
                });
                Value::Object(fields.collect())
            }
            (Value::Array(values), _) => {
                values.into_iter().map(|value| self.put(path, field, value)).collect()
            }
            // The error of a rating is no sentence.
            (Value::Number(error), Some("sentence")) => error.into(),
            (Value::Number(_), Some(kind)) => format!("<{kind}>").into(),
            (Value::String(_), Some("sentence")) => "<sentence>".into(),
            (Value::String(text), Some(kind)) => self.word(kind, text).into(),
            (value, _) => value,
        }
    }

    fn word(&mut self, kind: &str, text: String) -> String {
        if let Some((word, _)) = self.0.iter().find(|(_, known)| *known == text) {
            return word.clone();
        }
        let start = format!("<{kind} ");
        let before = self.0.iter().filter(|(word, _)| word.starts_with(&start)).count();
        let word = format!("{start}{}>", before + 1);
        self.0.push((word.clone(), text));
        word
    }
}

/// The kind of a field whose value differs between runs.
fn kind(path: &str, field: &str) -> Option<&'static str> {
    let kind = match field {
        "acquired_at" | "created_at" | "deadline" | "deleted_at" | "ended_at" | "expires_at"
        | "retry_at" | "lease_expires" | "now" | "now_ms" | "measured_at" | "since"
        | "started_at" | "submitted_at" | "time" | "until" | "updated_at" => "time",
        "age_seconds"
        | "contact_age_seconds"
        | "last_change_seconds"
        | "last_contact_seconds"
        | "last_replacement_seconds"
        | "lease_ttl_seconds"
        | "longest_seconds"
        | "p50_seconds"
        | "p99_seconds"
        | "total_seconds"
        | "uptime_seconds" => "seconds",
        "applied_index" | "last_log_index" | "log_index" | "term" => "position",
        "index" if path == "/cluster/snapshot" => "position",
        "address" | "http_address" | "leader_address" | "raft_address" | "swim_address"
        | "swim_seeds" => "address",
        "last_heartbeat" | "last_seen" => "time",
        "at" if path.ends_with("/metrics") || path.contains("/curves") => "time",
        "round" if path.starts_with("/work") => "time",
        "bind_port" | "port" => "port",
        "certificates" => "certificate",
        "lease_id" => "lease",
        "catalog_version" => "version",
        "cluster_id" => "cluster",
        "cpu_count" | "disk_percent" | "load" | "memory_percent" => "number",
        "error" | "joining" | "message" | "notice" | "problem" | "voters_outlook" => "sentence",
        "id" if path.starts_with("/events") => "event",
        "raft_id" => "raft",
        "token" => "token",
        "version" if ["/health", "/openapi.json", "/status"].contains(&path) => "version",
        "version" if path.starts_with("/gossip") || path.starts_with("/relay") => "version",
        _ => return None,
    };
    Some(kind)
}

/// JSON in lines that are not too long.
fn layout(value: &Value, indent: usize) -> String {
    let line = value.to_string();
    let [open, close] = if value.is_array() { ["[", "]"] } else { ["{", "}"] };
    let parts: Vec<_> = match value {
        _ if indent + line.len() <= COLUMNS_MAX => return line,
        Value::Object(fields) => {
            let parts = fields.iter();
            parts.map(|(name, it)| format!("\"{name}\": {}", layout(it, indent + 2))).collect()
        }
        Value::Array(values) => values.iter().map(|it| layout(it, indent + 2)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => return line,
    };
    let start = format!("\n{:indent$}", "");
    format!("{open}{start}  {}{start}{close}", parts.join(&format!(",{start}  ")))
}

/// The lines from the first to the last that is not the same.
fn difference(recorded: &[&str], replied: &[&str]) -> String {
    let same = recorded.iter().zip(replied).take_while(|(one, other)| one == other).count();
    let recorded = &recorded[same..];
    let replied = &replied[same..];
    let ends = recorded.iter().rev().zip(replied.iter().rev());
    let same = ends.take_while(|(one, other)| one == other).count();
    let lines = |sign: char, lines: &[&str]| {
        lines[..lines.len() - same]
            .iter()
            .map(|line| format!("{sign} {line}\n"))
            .collect::<String>()
    };
    lines('-', recorded) + &lines('+', replied)
}
