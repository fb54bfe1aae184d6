//! Moves files and directories between this machine and the cluster's blobs, with a progress bar on a terminal.

use std::fs::{self, File, Permissions};
use std::io::{self, Seek as _, Write as _};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use ringrift_client::{Client, ClientError};
use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_snapshot::{Access, Part, SendError, Snapshot, StoredSnapshot, tarball};
use ringrift_wire::data::BlobStatus;
use ringrift_wire::problem::Code;
use ringrift_wire::training::ArchiveObject;
use tempfile::NamedTempFile;

use crate::output::{self, Failure};

/// The bar of a smaller transfer would only flicker.
const BAR_BYTES_MIN: u64 = 1 << 20;

/// A bar that is hidden until [`announce`], and clears its line when it is dropped.
fn bar(verb: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template(
        "{msg} {wide_bar} {bytes}/{total_bytes}, {bytes_per_sec}, {eta} left",
    );
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::hidden().with_style(style).with_message(verb).with_finish(ProgressFinish::AndClear)
}

fn announce(bar: &ProgressBar, bytes: u64) {
    bar.set_length(bytes);
    if bytes >= BAR_BYTES_MIN {
        bar.set_draw_target(ProgressDrawTarget::stderr());
    }
}

/// Uploads a file of this length. `query` is that of `POST /data`.
pub(crate) async fn put_file(
    client: &Client,
    path: &Path,
    bytes: u64,
    query: &str,
) -> Result<BlobStatus, Failure> {
    let bar = bar("uploading");
    announce(&bar, bytes);
    let open = || {
        bar.reset();
        File::open(path).map(|file| bar.wrap_read(file))
    };
    Ok(client.upload_from(&format!("/data?{query}"), open).await?)
}

pub(crate) fn unreadable(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::usage(format!("cannot upload {}: {error}", path.display()))
}

/// Sends only the parts that the cluster lacks.
pub(crate) async fn put_snapshot(
    client: &Client,
    path: &Path,
    snapshot: &Snapshot,
) -> Result<BlobId, Failure> {
    let bar = &bar("uploading");
    let store = |part: Part| async move {
        let stored: BlobStatus =
            client.upload_from("/data", || Ok(bar.wrap_read(part.reader()))).await?;
        stored.digest.parse::<BlobId>().map_err(Failure::failed)
    };
    match snapshot.send(client, |bytes| announce(bar, bytes), store).await {
        Ok(()) => Ok(snapshot.id()),
        Err(SendError::Cluster(failure)) => Err(failure),
        Err(SendError::Changed(error)) => Err(Failure::failed(unreadable(path)(error).message)),
    }
}

/// Writes a blob to a new path, as a file or a directory. A directory may replace an empty one.
pub(crate) async fn get(client: &Client, id: BlobId, path: &Path) -> Result<(), Failure> {
    let failed =
        |error: io::Error| Failure::failed(format!("cannot write {}: {error}", path.display()));
    let exists =
        || Failure::usage(format!("{} exists already; name a path that does not", path.display()));
    // Replacing `.` would leave the shell in a deleted directory.
    let is_empty =
        path.file_name().is_some() && fs::read_dir(path).is_ok_and(|mut it| it.next().is_none());
    if path.symlink_metadata().is_ok() && !is_empty {
        return Err(exists());
    }
    let status: BlobStatus = client.get(&format!("/data/{id}")).await?;
    let bar = bar("downloading");
    let into = std::path::absolute(path).map_err(failed)?;
    announce(&bar, status.total_bytes());
    let parent = into.parent().unwrap_or(&into).to_owned();
    fs::create_dir_all(&parent).map_err(failed)?;
    let blob = download(client, id, &parent, &bar).await?;
    let Some(tree) = blob.reopen().and_then(StoredSnapshot::open).map_err(failed)? else {
        return if is_empty { Err(exists()) } else { keep(blob, &into, &parent).map_err(failed) };
    };
    let client = client.clone();
    let runtime = tokio::runtime::Handle::current();
    let open = move |part| {
        runtime
            .block_on(download(&client, part, &parent, &bar))
            .map_err(|it| io::Error::other(it.message))
    };
    let unpacked =
        tokio::task::spawn_blocking(move || tree.unpack(&into, Access::Writable(None), open)).await;
    unpacked.unwrap_or_else(|error| Err(error.into())).map_err(failed)
}

/// Writes an object of a Training's archive to a new path, as a file or a directory. Returns false if the archive lacks it,
/// or has other bytes.
pub(crate) async fn get_archived(
    client: &Client,
    training: &RunId,
    object: &ArchiveObject,
    path: &Path,
) -> Result<bool, Failure> {
    let failed =
        |error: io::Error| Failure::failed(format!("cannot write {}: {error}", path.display()));
    let into = std::path::absolute(path).map_err(failed)?;
    let parent = into.parent().unwrap_or(&into).to_owned();
    fs::create_dir_all(&parent).map_err(failed)?;
    let bar = bar("downloading");
    announce(&bar, object.bytes);
    let route = format!("/trainings/{training}/archive?path={}", object.path);
    let checksum = object.checksum.parse().map_err(Failure::failed)?;
    let file = match download_from(client, &route, checksum, &parent, &bar).await? {
        Download::Whole(file) => file,
        Download::Refused(error) if is_not_found(&error) => return Ok(false),
        Download::Refused(error) => return Err(error.into()),
        Download::OtherDigest(_) => {
            output::note(&format!("warning: {} in the archive is damaged", object.path));
            return Ok(false);
        }
    };
    let is_directory = Path::new(&object.path).extension().is_some_and(|it| it == "tar");
    let written = tokio::task::spawn_blocking(move || {
        if is_directory {
            tarball::unpack(file.reopen()?, &into)
        } else {
            keep(file, &into, &parent)
        }
    });
    written.await.unwrap_or_else(|error| Err(error.into())).map_err(failed)?;
    Ok(true)
}

fn is_not_found(error: &ClientError) -> bool {
    error.problem().is_some_and(|problem| problem.code == Code::NotFound)
}

/// Whether the cluster knows a blob.
pub(crate) async fn is_known(client: &Client, id: BlobId) -> Result<bool, Failure> {
    match client.get::<BlobStatus>(&format!("/data/{id}")).await {
        Err(error) if is_not_found(&error) => Ok(false),
        status => Ok(status.map(|_known| true)?),
    }
}

/// Downloads a blob into a temporary file, and checks its digest.
async fn download(
    client: &Client,
    id: BlobId,
    directory: &Path,
    bar: &ProgressBar,
) -> Result<NamedTempFile, Failure> {
    match download_from(client, &format!("/data/{id}/content"), id, directory, bar).await? {
        Download::Whole(file) => Ok(file),
        Download::Refused(error) => Err(error.into()),
        Download::OtherDigest(found) => Err(Failure::failed(format!(
            "the download has the digest {found}; no file was written. Try again"
        ))),
    }
}

enum Download {
    Whole(NamedTempFile),
    Refused(ClientError),
    OtherDigest(BlobId),
}

async fn download_from(
    client: &Client,
    route: &str,
    id: BlobId,
    directory: &Path,
    bar: &ProgressBar,
) -> Result<Download, Failure> {
    let failed = |error: io::Error| {
        Failure::failed(format!("cannot write in {}: {error}", directory.display()))
    };
    let mut file =
        NamedTempFile::with_prefix_in(".ringrift-partial-", directory).map_err(failed)?;
    let mut hasher = blake3::Hasher::new();
    let write = |piece: &[u8]| {
        hasher.update(piece);
        bar.inc(piece.len() as u64);
        file.write_all(piece)
    };
    if let Err(error) = client.download(route, write).await {
        return Ok(Download::Refused(error));
    }
    let found = BlobId(hasher.finalize().into());
    if found != id {
        return Ok(Download::OtherDigest(found));
    }
    file.rewind().map_err(failed)?;
    Ok(Download::Whole(file))
}

/// Gives a downloaded file its name. A plain blob has no mode, so programs are known by their first bytes.
fn keep(blob: NamedTempFile, path: &Path, parent: &Path) -> io::Result<()> {
    let mut head = [0; 4];
    if blob.as_file().read_exact_at(&mut head, 0).is_ok()
        && (head.starts_with(b"#!") || head == *b"\x7fELF")
    {
        blob.as_file().set_permissions(Permissions::from_mode(0o700))?;
    }
    blob.as_file().sync_all()?;
    blob.persist_noclobber(path)?;
    File::open(parent)?.sync_all()
}
