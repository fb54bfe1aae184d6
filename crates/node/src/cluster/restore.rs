//! `ringrift-agent restore`: a directory becomes the first voter of a new cluster.

mod search;
mod sources;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use ringrift_blobs::origin;
use ringrift_consensus::restore::{self, RestoreError, Restored};
use ringrift_core::id::NodeId;
use ringrift_core::time::Moment;
use ringrift_store::Bucket;
use ringrift_system::clock::Clock;
use ringrift_system::data_dir::{DataDir, DataDirError};
use ringrift_trust::secret;
use ringrift_wire::backup::{BackupError, Head, Reader};
use serde::Serialize;
use serde_json::json;
pub use sources::at_start;

use super::join::{JoinError, drawn_cluster_id};

/// The directory that every new file system has.
const NOT_OURS: &str = "lost+found";

/// Start a new cluster from a backup in an empty directory, or with --alone from the replica of the
/// only surviving agent. The new cluster has a different id, so agents of the old one can join only
/// with new data directories.
#[derive(Debug, Clone, Parser)]
#[command(name = "ringrift-agent restore")]
struct RestoreArgs {
    /// A backup, as `ringrift cluster backup FILE` wrote it
    #[arg(long, value_name = "FILE", required_unless_present_any = ["alone", "store"])]
    from: Option<PathBuf>,

    /// The old cluster's object store, unless --from or --alone is given. `ringrift-agent --store URL --restore`
    /// also starts the agent
    #[arg(long, env = "RINGRIFT_STORE", value_name = "URL")]
    store: Option<String>,

    /// A backup in the store, or the id of a cluster there [default: the newest]
    #[arg(long, value_name = "NAME", conflicts_with_all = ["from", "alone"])]
    backup: Option<String>,

    /// List the backups in the store, and restore none
    #[arg(long, conflicts_with_all = ["from", "alone", "backup"])]
    list: bool,

    /// Restore from the replica in --data-dir, when all other agents are permanently lost. Stop the
    /// agent first
    #[arg(long, conflicts_with = "from")]
    alone: bool,

    /// Directory of the agent; except with --alone it must be empty or missing [default: $XDG_STATE_HOME/ringrift, else
    /// ~/.local/state/ringrift]
    #[arg(long, env = "RINGRIFT_DATA_DIR", value_name = "PATH")]
    data_dir: Option<PathBuf>,

    /// Name of the agent that will run there [default: host name and four random digits]
    #[arg(long, env = "RINGRIFT_NODE_ID", value_name = "NAME")]
    node_id: Option<String>,

    /// Print JSON instead of text
    #[arg(long)]
    json: bool,

    #[arg(long, env = "XDG_STATE_HOME", hide = true)]
    xdg_state_home: Option<OsString>,

    #[arg(long, env = "HOME", hide = true)]
    home: Option<OsString>,
}

#[derive(Debug, thiserror::Error)]
enum Refused {
    #[error("cannot {what} {}: {source}", path.display())]
    Disk { what: &'static str, path: PathBuf, source: io::Error },
    #[error("{} is not empty (it contains {first}); give an empty directory", path.display())]
    NotEmpty { path: PathBuf, first: String },
    #[error("--node-id cannot be used: {0}")]
    Name(#[from] ringrift_core::id::IdError),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Format0(#[from] ringrift_consensus::Format0Directory),
    #[error(transparent)]
    ClusterName(#[from] JoinError),
    #[error(transparent)]
    Restore(RestoreError),
    #[error("cannot draw random numbers: {0}")]
    Chance(io::Error),
    #[error("--data-dir is missing, and neither XDG_STATE_HOME nor HOME is set")]
    NoDataDir,
    #[error("{} has no copy of a cluster; name the directory of a voter or learner with --data-dir", path.display())]
    NoCopy { path: PathBuf },
    #[error("{} belongs to the user {owner}; run this command as that user", path.display())]
    OtherUser { path: PathBuf, owner: u32 },
    #[error("--store cannot be used: {0}")]
    Location(Box<dyn std::error::Error + Send + Sync>),
    #[error("cannot restore from {location}: {source}")]
    Store { location: String, source: io::Error },
    #[error("cannot start the runtime: {0}")]
    Runtime(io::Error),
}

impl Refused {
    fn of_store(bucket: &Bucket, source: io::Error) -> Self {
        Self::Store { location: bucket.location().to_owned(), source }
    }
}

/// Where the blobs of a backup's catalog are.
#[derive(Default, PartialEq, Serialize)]
struct BlobCounts {
    restored: usize,
    in_store: usize,
    absent: usize,
}

/// The new cluster.
struct RestoredCluster {
    restored: Restored,
    node_id: NodeId,
    data_dir: PathBuf,
    /// The head of the backup; `None` for an agent that goes on alone.
    head: Option<Head>,
    blobs: BlobCounts,
}

/// Runs the subcommand with the words that follow it.
pub fn main(words: impl Iterator<Item = OsString>) -> ExitCode {
    let name = OsString::from("ringrift-agent restore");
    let command = crate::settings::environment::adapt(RestoreArgs::command());
    let given = command.get_matches_from(std::iter::once(name).chain(words));
    let args = RestoreArgs::from_arg_matches(&given).unwrap_or_else(|error| error.exit());
    let json = args.json;
    let outcome =
        if args.list { list(&args) } else { run(args).map(|cluster| report(&cluster, json)) };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(refused) => {
            #[expect(clippy::print_stderr, reason = "errors go to standard error")]
            {
                eprintln!("ringrift-agent restore: {refused}");
            }
            ExitCode::FAILURE
        }
    }
}

fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Refused> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    Ok(runtime.map_err(Refused::Runtime)?.block_on(work))
}

fn bucket(location: Option<&str>) -> Result<Bucket, Refused> {
    Bucket::open(location.unwrap_or_default()).map_err(Refused::Location)
}

#[expect(clippy::print_stdout, reason = "this is what the subcommand is for")]
fn list(args: &RestoreArgs) -> Result<(), Refused> {
    let bucket = bucket(args.store.as_deref())?;
    for name in block_on(bucket.all_backups())?.map_err(|it| Refused::of_store(&bucket, it))? {
        if args.json {
            println!("{}", json!({ "name": name.to_string(), "created_ms": name.created.0 }))
        } else {
            println!("{name}")
        }
    }
    Ok(())
}

fn run(args: RestoreArgs) -> Result<RestoredCluster, Refused> {
    let RestoreArgs {
        from,
        store,
        backup,
        list: _,
        alone,
        data_dir,
        node_id,
        json: _,
        xdg_state_home,
        home,
    } = args;
    let wanted_name = node_id.map(|text| text.parse()).transpose()?;
    let now = Clock::start().wall();
    let data_dir = data_dir.or_else(|| secret::default_directory(xdg_state_home, home));
    let data_dir = data_dir.ok_or(Refused::NoDataDir)?;
    ringrift_consensus::refuse_format_0(&data_dir)?;
    if alone {
        return from_own_replica(data_dir, wanted_name, now);
    }

    must_be_empty(&data_dir)?;
    let file = from.map(open_verified).transpose()?;
    // Opening the data directory creates these.
    let new_directories: Vec<&Path> =
        data_dir.ancestors().take_while(|path| !path.exists()).collect();
    let owned = DataDir::open(&data_dir)?;
    let outcome = own_name(&owned, wanted_name).and_then(|node_id| match file {
        Some(file) => sources::from_file(file, None, &owned, node_id, now),
        None => from_store_at(store.as_deref(), backup.as_deref(), &owned, node_id, now),
    });
    if outcome.is_err() && restore::copy_in(&data_dir).is_none() {
        remove_leftovers(owned, &new_directories);
    }
    outcome
}

/// Carries out `--alone`.
fn from_own_replica(
    data_dir: PathBuf,
    wanted_name: Option<NodeId>,
    now: Moment,
) -> Result<RestoredCluster, Refused> {
    must_be_own(&data_dir)?;
    let owned = DataDir::open(&data_dir)?;
    let node_id = own_name(&owned, wanted_name)?;
    let cluster_id = drawn_cluster_id()?;
    let restored = match restore::go_on_alone(owned.path(), &node_id, &cluster_id, now) {
        Ok(restored) => restored,
        Err(RestoreError::Empty) => return Err(Refused::NoCopy { path: data_dir }),
        Err(error) => return Err(Refused::Restore(error)),
    };
    Ok(RestoredCluster { restored, node_id, data_dir, head: None, blobs: BlobCounts::default() })
}

fn from_store_at(
    location: Option<&str>,
    backup: Option<&str>,
    owned: &DataDir,
    node_id: NodeId,
    now: Moment,
) -> Result<RestoredCluster, Refused> {
    let bucket = bucket(location)?;
    block_on(sources::from_store(&bucket, backup, owned, node_id, now))?
}

/// The next try needs an empty directory. It names any file that is left, so errors are ignored here.
fn remove_leftovers(owned: DataDir, new_directories: &[&Path]) {
    let _no_blobs = fs::remove_dir_all(owned.data());
    let _no_origin = origin::remove(owned.path());
    if owned.abandon().is_ok() {
        let _left = new_directories.iter().try_for_each(fs::remove_dir);
    }
}

/// All of a file is checked before anything is written.
fn open_verified(path: PathBuf) -> Result<File, Refused> {
    let file = File::open(&path).map_err(|source| Refused::Disk { what: "open", path, source })?;
    Reader::open(io::BufReader::new(&file))?.verify()?;
    Ok(file)
}

fn own_name(owned: &DataDir, wanted: Option<NodeId>) -> Result<NodeId, Refused> {
    let chance = getrandom::u32().map_err(|error| Refused::Chance(io::Error::from(error)))?;
    let host = rustix::system::uname();
    let four_digits = u16::try_from(chance & 0xffff).unwrap_or(0);
    Ok(owned.node_id(wanted, &host.nodename().to_string_lossy(), four_digits)?)
}

/// Refuses a directory without a copy, before anything is made there, and that of another user: the agent could not
/// read its new files.
fn must_be_own(path: &Path) -> Result<(), Refused> {
    let Some(copy) = restore::copy_in(path) else {
        return Err(Refused::NoCopy { path: path.to_owned() });
    };
    let refuse = |source| Refused::Disk { what: "inspect", path: copy.clone(), source };
    let owner = fs::metadata(&copy).map_err(refuse)?.uid();
    if owner != rustix::process::geteuid().as_raw() {
        return Err(Refused::OtherUser { path: path.to_owned(), owner });
    }
    Ok(())
}

fn must_be_empty(path: &Path) -> Result<(), Refused> {
    let refuse = |source| Refused::Disk { what: "inspect", path: path.to_owned(), source };
    let entries = match fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(refuse(error)),
    };
    for entry in entries {
        let name = entry.map_err(refuse)?.file_name();
        if name != NOT_OURS {
            let first = name.to_string_lossy().into_owned();
            return Err(Refused::NotEmpty { path: path.to_owned(), first });
        }
    }
    Ok(())
}

#[expect(clippy::print_stdout, reason = "this is what the subcommand is for")]
fn report(cluster: &RestoredCluster, json: bool) {
    let RestoredCluster { restored, node_id, data_dir, head, blobs } = cluster;
    let Restored { former_cluster_id, cluster_id, position, unfinished } = restored;
    if json {
        let blobs = if head.is_some() { Some(blobs) } else { None };
        let report = json!({
            "node_id": node_id.as_str(),
            "data_dir": data_dir,
            "cluster_id": cluster_id,
            "from_cluster_id": former_cluster_id,
            "from_node_id": head.as_ref().map_or(node_id.as_str(), |head| &head.node_id),
            "created_ms": head.as_ref().map(|head| head.created_ms),
            "term": position.term,
            "index": position.index,
            "unfinished": unfinished,
            "blobs": blobs,
        });
        println!("{report:#}");
        return;
    }
    cluster.print_summary();
    let directory = data_dir.display();
    if head.is_some() {
        println!(
            "copy the file `token` of the old cluster into {directory}\n\
             start its first agent, {node_id}, with its usual flags but no --join: ringrift-agent --data-dir {directory}"
        );
    } else {
        println!(
            "start {node_id} again, without --join. Agents of the old cluster can join it with --join and a new \
             --data-dir\n\
             first move `data` from each old directory into the new one: it may hold the only copies of checkpoints \
             and other blobs"
        );
    }
}

impl RestoredCluster {
    #[expect(clippy::print_stdout, reason = "the operator must see what was restored")]
    fn print_summary(&self) {
        let Restored { former_cluster_id, cluster_id, position, unfinished } = &self.restored;
        println!(
            "restored {former_cluster_id} at {}.{} as cluster {cluster_id}, with {unfinished} unfinished work items",
            position.term, position.index,
        );
        let created = self.head.as_ref().and_then(|head| i64::try_from(head.created_ms).ok());
        if let Some(time) = created.and_then(|it| jiff::Timestamp::from_millisecond(it).ok()) {
            println!(
                "the backup was taken at {time:.0}; work since then is repeated, and later submissions are lost"
            );
        }
        let BlobCounts { restored, in_store, absent } = self.blobs;
        if self.blobs != BlobCounts::default() {
            println!(
                "blobs: {restored} unpacked, {in_store} in the store, {absent} not in the backup"
            );
        }
        if absent > 0 {
            println!(
                "if an old disk is left, copy its data/blobs into {}/data",
                self.data_dir.display()
            );
        }
    }
}
