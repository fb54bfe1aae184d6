//! `ringrift data`.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::path::PathBuf;
use std::process::ExitCode;

use futures::{StreamExt as _, TryStreamExt as _};
use indicatif::HumanBytes;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::id::{NodeId, QueueName};
use ringrift_match::book::BookSettings;
use ringrift_wire::data::{
    BlobName, BlobPage, BlobStatus, Digests, QueueUploads, Synced, UploadQuota,
};
use ringrift_wire::rules::Variant;

use crate::input::{file, openings};
use crate::output::{self, Failure};
use crate::project::{self, Project, Purpose};
use crate::transfer;

/// Requests for one copy. Each waits for ten seconds, so this is a day.
const SYNC_ROUNDS_MAX: u32 = 8_640;
/// Copies that are on their way at once, so that one node receives while another one waits for its disk.
const SYNCS_AT_ONCE_MAX: usize = 4;

/// Store files and directories in the cluster, by their digests.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Data {
    /// Store a file or a directory on two nodes, and print its digest.
    ///
    /// In a task's arguments and environment variables, `ringrift-data:DIGEST` becomes its path.
    Put {
        /// The file or directory.
        file: PathBuf,
        /// Its name in lists [default: that of the file].
        #[arg(long)]
        name: Option<String>,
        /// Refuse the file unless it has this digest, such as `sha256:9f86...`.
        #[arg(long, value_name = "DIGEST")]
        expect: Option<String>,
        /// Store a directory as `--upload` does: without ignored files, and only while a run needs it, or for ten minutes.
        #[arg(long, conflicts_with_all = ["name", "expect"])]
        snapshot: bool,
        /// List the files that would go, and why the others would not. No agent is needed.
        #[arg(long, requires = "snapshot")]
        dry_run: bool,
        /// For the Python client: the run has its own setup.
        #[arg(long, hide = true, env = "RINGRIFT_HAS_SETUP")]
        has_setup: bool,
        /// For the Python client: the setup, the command and the variables of the run.
        #[arg(long, hide = true, env = "RINGRIFT_UPLOAD_PURPOSE")]
        purpose: Option<Purpose>,
    },
    /// Store an opening book, and print its address for `--openings` and `play.book`.
    Book {
        /// EPD or PGN file, also as gzip or zip. `-` reads standard input.
        file: PathBuf,
        /// Number of plies to take from each game of a PGN file.
        #[arg(long)]
        plies: Option<usize>,
        /// Kind of chess: standard or chess960.
        #[arg(long, default_value = "standard")]
        variant: Variant,
    },
    /// Write a blob into a file or a directory.
    Get {
        /// The blob.
        digest: BlobId,
        /// The file or directory; it must not exist yet.
        file: PathBuf,
    },
    /// List the blobs that have a name.
    Ls {
        /// List those of runs and Trainings too.
        #[arg(short, long)]
        all: bool,
    },
    /// Name a blob, so that it is kept when its run or Training is deleted.
    Keep {
        /// The blob.
        digest: BlobId,
        /// Its name.
        name: String,
    },
    /// Remove a blob's name. The blob is deleted when no run or Training needs it.
    #[command(visible_alias = "remove")]
    Rm {
        /// The blob.
        digest: BlobId,
    },
    /// Copy a blob to nodes before their tasks need it.
    Sync {
        /// The blob.
        digest: BlobId,
        /// The nodes.
        #[arg(required = true)]
        nodes: Vec<NodeId>,
    },
    /// Show or set how much the tokens of one queue may upload.
    Quota {
        /// The queue.
        queue: QueueName,
        /// Set the quota, in MiB.
        #[arg(long)]
        mib: Option<u32>,
    },
}

pub(crate) async fn run(client: &Client, command: Data, json: bool) -> Result<ExitCode, Failure> {
    let rename = async |digest: BlobId, name| {
        client.put::<_, BlobStatus>(&format!("/data/{digest}/name"), &BlobName { name }).await
    };
    let (blob, sentence) = match command {
        Data::Ls { all } => return list(client, all, json).await,
        Data::Quota { queue, mib } => return quota(client, &queue, mib, json).await,
        Data::Put { file, dry_run: true, .. } => return dry_run(&file, json),
        Data::Put { file, snapshot: true, has_setup, purpose, .. } => {
            let purpose = purpose.or(has_setup.then(Purpose::with_own_setup)).unwrap_or_default();
            let digest = project::upload(client, &file, &purpose).await?;
            (client.get(&format!("/data/{digest}")).await?, digest.to_string())
        }
        Data::Put { file, name, expect, snapshot: false, .. } => {
            let blob = put(client, &file, name, expect).await?;
            if let [only] = &blob.holders[..] {
                output::note(&format!("only {only} has it so far"));
            }
            (blob.clone(), blob.digest)
        }
        Data::Book { file, plies, variant } => {
            return book(
                client,
                &file,
                BookSettings { variant, plies, text_bytes_max: None },
                json,
            )
            .await;
        }
        Data::Get { digest, file } => {
            transfer::get(client, digest, &file).await?;
            (client.get(&format!("/data/{digest}")).await?, format!("wrote {}", file.display()))
        }
        Data::Keep { digest, name } => {
            (rename(digest, Some(name)).await?, format!("{digest} stays until `ringrift data rm`"))
        }
        Data::Rm { digest } => (
            rename(digest, None).await?,
            format!("{digest} is deleted within 15 minutes, unless a run or a Training needs it"),
        ),
        Data::Sync { digest, nodes } => {
            let mut blobs = vec![digest];
            if client.get::<BlobStatus>(&format!("/data/{digest}")).await?.parts.is_some() {
                blobs.extend(client.get::<Digests>(&format!("/data/{digest}/parts")).await?.blobs);
            }
            let routes = blobs.iter().flat_map(|blob| {
                nodes.iter().map(move |node| format!("/data/{blob}/sync?node_id={node}"))
            });
            futures::stream::iter(routes)
                .map(Ok)
                .try_for_each_concurrent(SYNCS_AT_ONCE_MAX, |route| sync(client, route))
                .await?;
            (
                client.get(&format!("/data/{digest}")).await?,
                format!("copied to {}", output::amount(nodes.len() as u64, "node")),
            )
        }
    };
    if json {
        output::json(&blob)?;
    } else {
        output::line(&sentence);
    }
    Ok(ExitCode::SUCCESS)
}

/// Other letters would have a meaning in a query.
fn plain(text: &str) -> String {
    text.replace(|it: char| !it.is_ascii_alphanumeric() && !"-_.:".contains(it), "_")
}

/// The book gets the name of its file, so it stays until `ringrift data rm`.
async fn book(
    client: &Client,
    file: &Path,
    settings: BookSettings,
    json: bool,
) -> Result<ExitCode, Failure> {
    let stored = openings::store(client, openings::read(file, settings)?).await?;
    let name = file.file_name().map(|it| plain(&it.to_string_lossy()));
    let _named: BlobStatus =
        client.put(&format!("/data/{}/name", stored.blob), &BlobName { name }).await?;
    let reply = serde_json::json!({ "address": stored.to_string(), "digest": stored.blob, "openings": stored.count });
    output::print(json, &reply, |_| output::line(&stored.to_string()))
}

fn dry_run(directory: &Path, json: bool) -> Result<ExitCode, Failure> {
    let project = Project::open(directory)?;
    let files = project.listing.taken.iter().filter_map(|path| {
        let file = project.root.join(path).symlink_metadata().ok().filter(|it| !it.is_dir())?;
        Some((path.to_string_lossy(), file.len()))
    });
    let files = BTreeMap::from_iter(files);
    let excluded = BTreeMap::from_iter(
        project
            .listing
            .excluded
            .iter()
            .map(|(path, why)| (path.to_string_lossy(), why.to_string())),
    );
    if json {
        output::json(&serde_json::json!({ "files": files, "excluded": excluded }))?;
    } else {
        files
            .iter()
            .for_each(|(path, bytes)| output::line(&format!("+ {path}  {}", HumanBytes(*bytes))));
        excluded.iter().for_each(|(path, why)| output::line(&format!("- {path}  {why}")));
        output::line(&format!(
            "{} would go, with {}",
            output::amount(files.len() as u64, "file"),
            HumanBytes(files.values().sum())
        ));
    }
    project.warn(&Purpose::default());
    project.snapshot().map(|_fits| ExitCode::SUCCESS)
}

async fn put(
    client: &Client,
    path: &Path,
    name: Option<String>,
    expect: Option<String>,
) -> Result<BlobStatus, Failure> {
    let unreadable = |error: std::io::Error| file::unreadable(path, &error.to_string());
    let metadata = path.metadata().map_err(unreadable)?;
    if !metadata.is_file() && !metadata.is_dir() {
        return Err(file::unreadable(path, "it is not a regular file or a directory"));
    }
    File::open(path).map_err(unreadable)?;
    let canonical = path.canonicalize().unwrap_or_default();
    let own_name = path.file_name().or(canonical.file_name()).unwrap_or_default();
    let name = plain(&name.unwrap_or_else(|| own_name.to_string_lossy().into_owned()));
    if metadata.is_file() {
        let expect = expect.map(|digest| format!("&expect={}", plain(&digest))).unwrap_or_default();
        return transfer::put_file(client, path, metadata.len(), &format!("name={name}{expect}"))
            .await;
    }
    let digest = crate::project::put_directory(client, path).await?;
    if let Some(expect) =
        expect.filter(|expected| !expected.eq_ignore_ascii_case(&digest.to_string()))
    {
        return Err(Failure::failed(format!(
            "the directory has the digest {digest}, not {expect}; it is not kept"
        )));
    }
    Ok(client.put(&format!("/data/{digest}/name"), &BlobName { name: Some(name) }).await?)
}

async fn quota(
    client: &Client,
    queue: &QueueName,
    mib: Option<u32>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let route = format!("/uploads/{queue}");
    let uploads: QueueUploads = match mib {
        Some(mib) => client.put(&route, &UploadQuota { bytes_max: u64::from(mib) << 20 }).await?,
        None => client.get(&route).await?,
    };
    if json {
        return output::json(&uploads).map(|()| ExitCode::SUCCESS);
    }
    let QueueUploads { blobs, blobs_max, bytes, bytes_max } = uploads;
    output::line(&format!(
        "the uploads of {queue} use {} of {}, and {blobs} of {blobs_max} blobs",
        HumanBytes(bytes),
        HumanBytes(bytes_max)
    ));
    Ok(ExitCode::SUCCESS)
}

async fn sync(client: &Client, route: String) -> Result<(), Failure> {
    for _ in 0..SYNC_ROUNDS_MAX {
        if client.post::<_, Synced>(&route, &()).await?.done {
            return Ok(());
        }
    }
    Err(Failure::failed("the copy is still in progress after a day".to_owned()))
}

async fn list(client: &Client, all: bool, json: bool) -> Result<ExitCode, Failure> {
    let mut page: BlobPage = client.get(&format!("/data?all={all}")).await?;
    // Each page begins behind the one before.
    while let Some(after) = page.next.take() {
        let BlobPage { blobs, next, .. } =
            client.get(&format!("/data?all={all}&after={after}")).await?;
        page.blobs.extend(blobs);
        page.next = next;
    }
    if json {
        return output::json(&page).map(|()| ExitCode::SUCCESS);
    }
    let mut table = output::table(&["digest", "name", "size", "holders"]);
    for blob @ BlobStatus {
        digest,
        bytes: _,
        holders,
        stored,
        name,
        named_by_object: _,
        parts,
        copies: _,
        safe: _,
    } in &page.blobs
    {
        let holders =
            [holders.clone(), Vec::from_iter(stored.then(|| "(store)".to_owned()))].concat();
        let is_lost = holders.is_empty() || parts.is_some_and(|parts| parts.lost > 0);
        let holders = if is_lost { "LOST".to_owned() } else { holders.join(", ") };
        table.add_row([
            digest,
            name.as_deref().unwrap_or("-"),
            &HumanBytes(blob.total_bytes()).to_string(),
            &holders,
        ]);
    }
    if !page.blobs.is_empty() {
        output::print_table(&table);
    }
    output::line(&format!(
        "the cluster has {} with {}; {} lost",
        output::amount(page.count as u64, "blob"),
        HumanBytes(page.bytes),
        page.lost
    ));
    Ok(ExitCode::SUCCESS)
}
