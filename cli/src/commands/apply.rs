//! `kubectl ringrift apply`, `resolve` and `submit --image`: objects with uploaded directories.
//!
//! kubectl creates the objects, so the user's own rights and the namespace's policies hold.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_wire::data::{BlobName, BlobStatus};
use ringrift_wire::rows::{Row, RowWriter};
use ringrift_wire::run::Play;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::wait;
use crate::input::openings::Openings;
use crate::input::{file, program, scalars};
use crate::kubernetes::Kubectl;
use crate::output::{self, Failure};
use crate::{large, project};

/// The places of `upload` in all kinds.
const UPLOADS: [&str; 4] =
    ["/spec/upload", "/spec/template/upload", "/spec/play/upload", "/spec/gate/play/upload"];
/// Together a minute, in which a standby controller can take over and submit the run.
const LOOKS_MAX: u32 = 120;
const LOOK_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, clap::Args)]
pub(crate) struct Apply {
    /// YAML or JSON file, as for `kubectl apply`. Each `upload` and `book` may be a path relative to the file.
    /// `-` reads standard input.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    #[arg(skip)]
    pub(crate) kubectl: Option<Kubectl>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Resolve {
    #[command(flatten)]
    pub(crate) input: Apply,
    /// Keep the uploads under this name until `data rm`, as a manifest in Git needs.
    #[arg(long, value_name = "NAME")]
    keep: Option<String>,
}

/// Outside the plugin, the upload and the object could go to different clusters.
pub(super) fn plugin<'a>(
    kubectl: Option<&'a Kubectl>,
    feature: &str,
) -> Result<&'a Kubectl, Failure> {
    kubectl.ok_or_else(|| {
        Failure::usage(format!("{feature} needs Kubernetes; run it with `kubectl ringrift`"))
    })
}

pub(crate) async fn run(client: &Client, args: &Apply, json: bool) -> Result<ExitCode, Failure> {
    let kubectl = plugin(args.kubectl.as_ref(), "apply")?;
    let mut documents = String::new();
    for (text, object) in resolve(client, &args.file).await? {
        append(&mut documents, &object.map_or(text, |object| object.to_string()));
    }
    output::data(send(kubectl, "apply", &documents, json)?.as_bytes());
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn print_resolved(
    client: &Client,
    args: &Resolve,
    json: bool,
) -> Result<ExitCode, Failure> {
    plugin(args.input.kubectl.as_ref(), "resolve")?;
    let mut documents = String::new();
    let mut items = Vec::new();
    let mut blobs = BTreeSet::new();
    for (text, object) in resolve(client, &args.input.file).await? {
        let given: Value = scalars::from_yaml(&text).map_err(Failure::usage)?;
        let object = object.unwrap_or_else(|| given.clone());
        let before = BTreeSet::from_iter(BlobId::all_in(&text));
        blobs.extend(BlobId::all_in(&object.to_string()).filter(|blob| !before.contains(blob)));
        // An unchanged document keeps its comments.
        append(&mut documents, &if object == given { text } else { output::yaml(&object)? });
        items.push(object);
    }
    if let Some(name) = &args.keep {
        for blob in blobs {
            let name = BlobName { name: Some(name.clone()) };
            client.put::<_, BlobStatus>(&format!("/data/{blob}/name"), &name).await?;
        }
    } else if !blobs.is_empty() {
        output::note(
            "the uploads last ten minutes unless an object names them; for a commit, add --keep NAME",
        );
    }
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    output::print(json, &list, |_| output::data(documents.as_bytes()))
}

fn append(documents: &mut String, text: &str) {
    documents.extend(["---\n", text, if text.ends_with('\n') { "" } else { "\n" }]);
}

/// The text of each document of a file. Those of RingRift also have their value, with digests in place of paths.
async fn resolve(client: &Client, file: &Path) -> Result<Vec<(String, Option<Value>)>, Failure> {
    let mut documents = file::objects(file)?;
    for object in documents.iter_mut().filter_map(|(_, object)| object.as_mut()) {
        for pointer in UPLOADS {
            if object.pointer(pointer).is_none() {
                continue;
            }
            let setup = object.pointer(&pointer.replace("upload", "setup")).and_then(Value::as_str);
            let purpose = project::Purpose::of_object(object, setup);
            if let Some(Value::String(upload)) = object.pointer_mut(pointer) {
                let directory = program::beside(file, upload);
                *upload = project::upload(client, &directory, &purpose).await?.to_string();
            }
        }
        store_book(client, object, file).await?;
        move_table(client, object).await?;
    }
    Ok(documents)
}

/// Replaces the path of a book with its address.
async fn store_book(client: &Client, object: &mut Value, file: &Path) -> Result<(), Failure> {
    for pointer in ["/spec/play", "/spec/gate/play"] {
        let Some(given) = object.pointer_mut(pointer) else { continue };
        let Some(book) = given["book"].as_str() else { continue };
        // The API server and the agents check the other fields.
        let mut play =
            Play { book: Some(book.to_owned()), plies_max: Some(u16::MAX), ..Play::default() };
        play.rules.variant =
            given["variant"].as_str().and_then(|it| it.parse().ok()).unwrap_or_default();
        Openings::default().apply(client, &mut play, Some(file)).await?;
        given["book"] = play.book.into();
    }
    Ok(())
}

/// Moves a table that is too large for an object into blobs.
async fn move_table(client: &Client, object: &mut Value) -> Result<(), Failure> {
    let Some(Value::Object(template)) = object.pointer_mut("/spec/template") else { return Ok(()) };
    // The API server explains a malformed table.
    let each = template.get("each").and_then(|each| Vec::<Row>::deserialize(each).ok());
    let table = RowWriter::of(&each.unwrap_or_default()).map_err(Failure::usage)?;
    if table.bytes() > large::IN_OBJECT_BYTES_MAX && !template.contains_key("eachBlobs") {
        let snapshot = template.get("upload").and_then(|digest| digest.as_str()?.parse().ok());
        let blobs = large::upload(client, table, snapshot).await?;
        template.insert("eachBlobs".to_owned(), blobs.iter().map(ToString::to_string).collect());
        template.remove("each");
    }
    Ok(())
}

/// Creates a Job object, and waits for the end of its run if asked to.
pub(super) async fn create_job(
    client: &Client,
    kubectl: &Kubectl,
    object: &Value,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    // `apply` would repeat a large table in an annotation, which holds only 256 KiB.
    let created = send(kubectl, "create", &object.to_string(), json && !wait)?;
    if !wait {
        output::data(created.as_bytes());
        return Ok(ExitCode::SUCCESS);
    }
    output::note(created.trim_end());
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    for _ in 0..LOOKS_MAX {
        // An object that the agents refuse has only the second time.
        let times = "--output=jsonpath={.status.startTime}{.status.completionTime}";
        if !kubectl.ask(&["get", "rrj", name, times])?.is_empty() {
            break;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
    wait::run(client, &kubectl.run_of("rrj", name)?, json).await
}

fn send(kubectl: &Kubectl, verb: &str, documents: &str, json: bool) -> Result<String, Failure> {
    let mut arguments = vec![verb, "--filename=-"];
    arguments.extend(json.then_some("--output=json"));
    kubectl.feed(&arguments, documents)
}
