//! `ringrift-agent runner`: a worker in a pod of its user's image, without gossip, log or secret.
//!
//! An init container copies the programs into a volume of the pod. The runner then claims the items of its pool from the voters.
//! It shows the token that Kubernetes has given to the pod, and it opens no port: the voters read the output of its tasks over
//! streams that it keeps open to them.

mod account;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use futures::future::BoxFuture;
use ringrift_api::serve::serve_runner;
use ringrift_blobs::data::RemoteData;
use ringrift_client::Client;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::queue::pool;
use ringrift_hardware::gpus::GpuProbe;
use ringrift_net::relay::{REOPEN_PAUSE, UPGRADE};
use ringrift_node::local::capacity::Offer;
use ringrift_node::local::gpus;
use ringrift_node::settings::config::Given;
use ringrift_system::clock::Clock;
use ringrift_system::own_process;
use ringrift_telemetry::logging::{self, Format};
use ringrift_trust::Trust;
use ringrift_trust::pin::Pin;
use ringrift_wire::tenancy::Nodes;
use ringrift_worker::usage::Metering;
use ringrift_worker::{AgentEnd, PodConfig, WorkerConfig};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::startup::work::{GPU_TASKS_MAX, WORKER_TIMEOUT};
use crate::startup::{RunError, system, until_signal};

/// The programs that a runner needs in its pod.
const PROGRAMS: [&str; 2] = ["ringrift-agent", "ringrift-match"];
/// Time between two readings of the token. The kubelet renews it hours before its end.
const TOKEN_INTERVAL: Duration = Duration::from_secs(60);
/// A runner that no voter has let in after this time ends, so that Kubernetes shows the cause.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(15);

/// A worker in a pod. The controller writes these commands into the pods of a pool.
#[derive(Debug, Parser)]
#[command(name = "ringrift-agent runner", version = ringrift_wire::version::text())]
enum RunnerCommand {
    /// Copy the programs of a runner into a directory
    Install { folder: PathBuf },
    /// Run the items of a pool until SIGTERM
    Serve(Box<RunnerArgs>),
}

/// The settings of a runner. None comes from the environment, which belongs to the image.
#[derive(Debug, Parser)]
pub struct RunnerArgs {
    /// Namespace and name of the pool, such as lab:gpu
    #[arg(long)]
    pool: String,
    /// Name of this pod
    #[arg(long)]
    pod: String,
    /// HTTP addresses of all voters
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', required = true)]
    agents: Vec<String>,
    /// Public key of the cluster's certificate authority; two while the secret is changed, none without a secret
    #[arg(long = "authority", value_name = "KEY", value_parser = |text: &str| Pin::parse(text).ok_or("must be 80 hexadecimal digits"))]
    authorities: Vec<Pin>,
    /// File with the projected service-account token
    #[arg(long, value_name = "PATH")]
    token_file: PathBuf,
    /// Directory for the output and the directories of tasks
    #[arg(long, value_name = "PATH")]
    data_dir: PathBuf,
    /// Tasks that run at the same time
    #[arg(long, default_value_t = 1)]
    slots: u32,
    /// CPU of the pod in millicores [default: measured]
    #[arg(long)]
    cpu_milli: Option<u32>,
    /// Mebibytes of memory that the pod has [default: measured]
    #[arg(long)]
    memory_mib: Option<u32>,
    /// Mebibytes of memory at which the kernel kills the container [default: --memory-mib]
    #[arg(long)]
    memory_limit_mib: Option<u32>,
    /// Directory in memory to empty whenever no program runs
    #[arg(long, value_name = "PATH")]
    shared_memory: Option<PathBuf>,
    /// GPUs that the pod has; finding fewer is a fault [default: those that the drivers show]
    #[arg(long)]
    gpus: Option<u16>,
    /// Offer --gpus even if no driver of NVIDIA or AMD shows them
    #[arg(long, requires = "gpus")]
    assume_gpus: bool,
    /// The price of the pod for an hour
    #[arg(long, value_name = "AMOUNT", value_parser = ringrift_wire::usage::price)]
    price: Option<f64>,
    /// Format of the log on standard error: text or json
    #[arg(long, value_name = "FORMAT", default_value_t)]
    log_format: Format,
}

/// Carries out `ringrift-agent runner`. `words` begin with `runner`.
///
/// # Errors
/// [`RunError`] when the programs cannot be copied, or the runner cannot start.
pub fn main(words: impl Iterator<Item = OsString>) -> Result<(), RunError> {
    match RunnerCommand::parse_from(words) {
        RunnerCommand::Install { folder } => {
            install(&folder).map_err(|error| system("copy the programs of a runner", &error))
        }
        RunnerCommand::Serve(args) => {
            logging::start(args.log_format, "info")?;
            own_process::adapt();
            until_signal(async |stop, _for_good| {
                serve(*args, Some("/proc/self/exe".into()), stop).await
            })
        }
    }
}

fn install(folder: &Path) -> std::io::Result<()> {
    let own = std::env::current_exe()?;
    PROGRAMS
        .iter()
        .try_for_each(|name| std::fs::copy(own.with_file_name(name), folder.join(name)).map(drop))
}

/// Runs the items of a pool until `stop` is cancelled, and gives back those that have not ended by then. `gpu_probe` is the
/// program that finds GPUs.
///
/// # Errors
/// [`RunError`] when the settings cannot be used, or no voter lets this runner in.
pub fn serve(
    args: RunnerArgs,
    gpu_probe: Option<PathBuf>,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(run_items(args, gpu_probe, stop))
}

async fn run_items(
    args: RunnerArgs,
    gpu_probe: Option<PathBuf>,
    stop: CancellationToken,
) -> Result<(), RunError> {
    let node_id = pool::runner(&args.pool, &args.pod).ok_or_else(|| {
        system("name this runner", &"--pool must be a namespace and a name, such as lab:gpu")
    })?;
    let trust = (!args.authorities.is_empty()).then(|| Trust::of_authorities(&args.authorities));
    let trust = trust.transpose().map_err(|error| system("use --authority", &error))?;
    let token = read_token(&args.token_file).await?;
    let client =
        Client::of_pod(&args.agents, trust.as_ref(), token, WORKER_TIMEOUT)?.without_sessions();
    match stop.run_until_cancelled(await_admission(&client, &node_id)).await {
        Some(admitted) => admitted?,
        None => return Ok(()),
    }
    let clock = Clock::start();
    let (gpu_tasks, ended) = mpsc::channel(GPU_TASKS_MAX);
    let (access, gpu_access) = watch::channel(None);
    let expected = if args.assume_gpus { 0 } else { args.gpus.unwrap_or(0) };
    let gpu_probe = gpu_probe.map(|program| GpuProbe { program, devices: Vec::new(), expected });
    let data = RemoteData::new(client.clone(), node_id.clone(), args.data_dir.join("data"));
    let worker = WorkerConfig {
        idle_since: tokio::sync::watch::Sender::default(),
        stand_in: None,
        node_id: node_id.clone(),
        slots: args.slots,
        capabilities: [pool::capability(&args.pool)].into(),
        labels: BTreeMap::new(),
        match_program: PathBuf::from(PROGRAMS[1]),
        spool_dir: args.data_dir.join("spool"),
        // The kubelet watches the disk.
        disk_limit: 100,
        has_slot_per_gpu: false,
        secrets_dir: args.data_dir.join("secrets"),
        restarts_within: Duration::ZERO,
        end: AgentEnd::default(),
        lease: limits::LEASE_DEFAULT,
        task_user: None,
        gpu_tasks,
        gpu_access,
        metering: Metering {
            price: args.price,
            load_command: gpu_probe.as_ref().map(GpuProbe::load_command),
        },
        pod: Some(of_image(&args)?),
        data: Some(data.clone()),
    };
    let offer = Offer {
        node_id: node_id.clone(),
        works: true,
        given: Given {
            cpu_milli: args.cpu_milli,
            memory_mib: args.memory_mib,
            gpu_devices: args.gpus,
            until: None,
        },
        disk_limit: worker.disk_limit,
        gpus: gpus::keep_looking(gpu_probe, ended, access, client.clone(), clock, None),
        restarts_within: Duration::ZERO,
        data_dir: args.data_dir.clone(),
        clock,
        client: client.clone(),
    };
    let spool = worker.spool_dir.clone();
    let streams = futures::future::join_all(
        (0..args.agents.len()).map(|at| keep_stream(&client, at, &node_id, &spool)),
    );
    tracing::info!(%node_id, slots = args.slots, "runner is ready");
    let has_stopped = CancellationToken::new();
    let working = async {
        let _guard = has_stopped.clone().drop_guard();
        ringrift_worker::run(worker, client.clone(), clock, stop).await
    };
    tokio::select! {
        (worked, ()) = async { tokio::join!(working, offer.run(has_stopped.clone())) } => Ok(worked?),
        _ = async { tokio::join!(streams, renew_token(&client, &args.token_file), data.clean_up(clock)) } => Ok(()),
    }
}

/// The environment and the working directory that the image and the pod have set.
fn of_image(args: &RunnerArgs) -> Result<PodConfig, RunError> {
    let text = |(name, value): (OsString, OsString)| {
        Some((name.into_string().ok()?, value.into_string().ok()?))
    };
    let variables =
        std::env::vars_os().filter_map(text).filter(|(name, _)| !name.starts_with("RINGRIFT_"));
    let folder =
        std::env::current_dir().ok().and_then(|folder| folder.into_os_string().into_string().ok());
    let mut environment = variables.collect();
    account::complete(&mut environment, &args.data_dir)
        .map_err(|error| system("create the home directory of tasks", &error))?;
    let memory_limit_mib = args.memory_limit_mib.or(args.memory_mib).filter(|mib| *mib > 0);
    Ok(PodConfig {
        environment,
        folder: folder.filter(|folder| folder != "/"),
        memory_limit_mib,
        shared_memory: args.shared_memory.clone(),
        logs_json: args.log_format == Format::Json,
    })
}

async fn read_token(path: &Path) -> Result<String, RunError> {
    let text = tokio::fs::read_to_string(path).await;
    Ok(text.map_err(|error| system("read --token-file", &error))?.trim().to_owned())
}

async fn renew_token(client: &Client, path: &Path) {
    loop {
        tokio::time::sleep(TOKEN_INTERVAL).await;
        match read_token(path).await {
            Ok(token) => client.replace_token(token),
            Err(error) => tracing::warn!(%error, "continuing with the old token"),
        }
    }
}

async fn await_admission(client: &Client, node_id: &NodeId) -> Result<(), RunError> {
    let mut cause = "none of them replies; a network policy may be in the way".to_owned();
    let admitted = tokio::time::timeout(ADMISSION_TIMEOUT, async {
        while let Err(error) = client.get::<Nodes>(&format!("/nodes?node_id={node_id}")).await {
            cause = error.to_string();
            tokio::time::sleep(REOPEN_PAUSE).await;
        }
    });
    admitted.await.map_err(|_late| system("work for the voters", &cause))
}

/// Serves the files of attempts to the voter with the index `at`, for ever.
async fn keep_stream(client: &Client, at: usize, node_id: &NodeId, spool: &Path) {
    loop {
        let served = async {
            let stream = client.upgrade(at, &format!("/relay/stream/{node_id}"), UPGRADE).await?;
            anyhow::Ok(serve_runner(stream, spool.to_owned()).await?)
        };
        if let Err(error) = served.await {
            tracing::debug!(at, %error, "a stream to a voter ended");
        }
        tokio::time::sleep(REOPEN_PAUSE).await;
    }
}
