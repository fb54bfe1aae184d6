//! Flags and environment variables.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::builder::{StringValueParser, TypedValueParser as _};
use clap::{Args, Parser, Subcommand, ValueEnum};
use k8s_openapi::api::core::v1::Toleration;
use ringrift_telemetry::logging::Format;
use serde_json::{Map, Value, json};

/// RingRift's Kubernetes controller.
///
/// It finds the API server through KUBECONFIG, ~/.kube/config, or its pod's service account.
#[derive(Debug, Parser)]
#[command(name = "ringrift-controller", version = ringrift_wire::version::text(), args_conflicts_with_subcommands = true)]
pub struct Arguments {
    /// The command; if absent, the controller runs.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// Settings of `run`, if no command is given.
    #[command(flatten)]
    pub settings: Settings,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run until SIGTERM or SIGINT
    Run(Box<Settings>),
    /// Print the custom resource definitions as YAML
    Crd,
    /// Generate the cluster's secret unless it exists; the chart runs this as a hook
    EnsureSecret(SecretSettings),
}

/// Settings of `ensure-secret`.
#[derive(Debug, Args)]
pub struct SecretSettings {
    /// Name of the Secret
    #[arg(long, value_name = "NAME")]
    pub name: String,

    /// Namespace of the installation
    #[arg(long, value_name = "NAME")]
    pub namespace: String,

    /// Helm release that may adopt the Secret
    #[arg(long, value_name = "NAME")]
    pub release: String,

    /// Service of the installation. If it exists and does not name this Secret, none is generated
    #[arg(long, value_name = "NAME")]
    pub service: String,
}

/// The reaction to a run that the agents accepted but do not know any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LostRuns {
    /// Wait until the run reappears
    Hold,
    /// Mark the object as failed
    Fail,
    /// Start the run again from the beginning: tasks that had ended run twice
    Restart,
}

/// Settings of `run`.
#[derive(Debug, Clone, Args)]
pub struct Settings {
    /// HTTP addresses of all voters, separated by commas. Runners get them too, so they must work in all namespaces
    #[arg(
        long,
        env = "RINGRIFT_AGENTS",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = "http://ringrift:8770"
    )]
    pub agents: Vec<String>,

    /// File with the cluster's token; if absent, requests have no token
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE", value_name = "PATH")]
    pub token_file: Option<PathBuf>,

    /// Namespace of the Lease that decides which replica is active
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAME", default_value = "default")]
    pub namespace: String,

    /// Name of that Lease; each installation in a namespace needs its own
    #[arg(
        long,
        env = "RINGRIFT_LEASE",
        value_name = "NAME",
        default_value = "ringrift-controller"
    )]
    pub lease: String,

    /// Handle only the objects of this namespace [default: all namespaces]
    #[arg(long, env = "RINGRIFT_WATCH_NAMESPACE", value_name = "NAME")]
    pub watch_namespace: Option<String>,

    /// Handle only the objects whose spec.clusterName is this
    #[arg(long, env = "RINGRIFT_CLUSTER_NAME", value_name = "NAME", default_value = ringrift_spec::control::DEFAULT)]
    pub cluster_name: String,

    /// Let the people of each namespace use its runs with service-account tokens of this audience, and isolate its blobs
    #[arg(long, env = "RINGRIFT_SELF_SERVICE", value_name = "AUDIENCE")]
    pub self_service: Option<String>,

    /// Action for an object whose run the agents have lost
    #[arg(
        long,
        env = "RINGRIFT_LOST_RUNS",
        value_enum,
        value_name = "ACTION",
        default_value = "hold"
    )]
    pub lost_runs: LostRuns,

    /// Seconds between scans for orphaned runs, whose object is gone. A run is cancelled when a
    /// second scan finds it too
    #[arg(
        long,
        env = "RINGRIFT_ORPHANS_EVERY",
        value_name = "SECONDS",
        default_value_t = 300,
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    pub orphans_every: u32,

    /// Name of this replica; it must be unique [default: a random one]
    #[arg(long, env = "POD_NAME", value_name = "NAME")]
    pub identity: Option<String>,

    /// Address of /healthz, /readyz and /metrics; port 0 for any free port
    #[arg(
        long,
        env = "RINGRIFT_LISTEN",
        value_name = "ADDRESS:PORT",
        default_value = "0.0.0.0:8080"
    )]
    pub listen: SocketAddr,

    /// Format of the log on standard error: text or json
    #[arg(long, env = "RINGRIFT_LOG_FORMAT", value_name = "FORMAT", default_value_t)]
    pub log_format: Format,

    /// Log filter: a level, or directives such as info,ringrift_controller=debug
    #[arg(long, env = "RINGRIFT_LOG", value_name = "FILTER", default_value = "info")]
    pub log: String,

    /// Settings of pools.
    #[command(flatten, next_help_heading = "Pools")]
    pub pools: PoolSettings,
}

/// Settings of the pods that run work.
#[derive(Debug, Clone, Args)]
pub struct PoolSettings {
    /// RingRift's image, from which an init container copies the runner into each pod
    #[arg(long, env = "RINGRIFT_RUNNER_IMAGE", value_name = "IMAGE",
          default_value = concat!("ghcr.io/ringrift/ringrift:", env!("CARGO_PKG_VERSION")))]
    pub runner_image: String,

    /// Image for objects that name neither an image nor a pool [default: none, so the agents run them]
    #[arg(long, env = "RINGRIFT_DEFAULT_IMAGE", value_name = "IMAGE")]
    pub default_image: Option<String>,

    /// Maximum number of pods in a pool that the controller creates
    #[arg(long, env = "RINGRIFT_RUNNERS_MAX", value_name = "N", default_value_t = 64)]
    pub runners_max: u16,

    /// Seconds for which such a pool keeps idle pods
    #[arg(long, env = "RINGRIFT_RUNNERS_IDLE", value_name = "SECONDS", default_value_t = 300)]
    pub runners_idle: u16,

    /// Set the CPU and disk limits of its pods to what their tasks request
    #[arg(long, env = "RINGRIFT_RUNNERS_LIMITED")]
    pub runners_limited: bool,

    /// PodTemplate in --namespace for such pools, unless their namespace names one
    #[arg(long, env = "RINGRIFT_POD_TEMPLATE", value_name = "NAME")]
    pub pod_template: Option<String>,

    /// Labels that the pods of such a pool take from its objects, separated by commas
    #[arg(long, env = "RINGRIFT_INHERITED_LABELS", value_name = "KEY", value_delimiter = ',')]
    pub inherited_labels: Vec<String>,

    /// Resource name by which the pods of such a pool request GPUs
    #[arg(
        long,
        env = "RINGRIFT_GPU_RESOURCE",
        value_name = "NAME",
        default_value = "nvidia.com/gpu"
    )]
    pub gpu_resource: String,

    /// Settings of the pods of all pools.
    #[command(flatten)]
    pub pods: PodDefaults,
}

/// Settings of all runner pods. A pool's own go first.
#[derive(Debug, Clone, Default, Args)]
pub struct PodDefaults {
    /// Architecture of --runner-image, such as amd64, or `auto` for that of this program; runner pods select nodes that have it [default: any node]
    #[arg(long, env = "RINGRIFT_RUNNER_ARCHITECTURE", value_name = "ARCH", value_parser = StringValueParser::new().map(architecture))]
    pub runner_architecture: Option<String>,

    /// User of runner pods; `platform` leaves the choice to the cluster, as OpenShift requires [default: 65532]
    #[arg(long, env = "RINGRIFT_RUNNER_USER", value_name = "UID|platform", value_parser = runner_user)]
    pub runner_user: Option<RunnerUser>,

    /// RuntimeClass of runner pods
    #[arg(long, env = "RINGRIFT_RUNNER_RUNTIME_CLASS", value_name = "NAME")]
    pub runner_runtime_class: Option<String>,

    /// RuntimeClass of runner pods that request GPUs [default: --runner-runtime-class]
    #[arg(long, env = "RINGRIFT_RUNNER_GPU_RUNTIME_CLASS", value_name = "NAME")]
    pub runner_gpu_runtime_class: Option<String>,

    /// Toleration of all runner pods, as in a pod spec; may be repeated
    #[arg(long, env = "RINGRIFT_RUNNER_TOLERATION", value_name = "JSON", value_parser = toleration)]
    pub runner_toleration: Vec<Toleration>,
}

/// The user of runner pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunnerUser {
    /// This user id.
    Id(i32),
    /// An admission controller sets it.
    Platform,
}

/// Nodes are labelled with Go's names of architectures.
fn architecture(given: String) -> String {
    match (given.as_str(), std::env::consts::ARCH) {
        ("auto", "x86_64") => "amd64".to_owned(),
        ("auto", "aarch64") => "arm64".to_owned(),
        ("auto", _) => String::new(),
        _ => given,
    }
}

fn runner_user(text: &str) -> Result<RunnerUser, String> {
    match text.parse::<i32>() {
        Ok(id @ 0..) => Ok(RunnerUser::Id(id)),
        _ if text == "platform" => Ok(RunnerUser::Platform),
        _ => Err(format!("must be `platform` or a number from 0 to {}", i32::MAX)),
    }
}

fn toleration(text: &str) -> Result<Toleration, String> {
    let invalid = |error: serde_json::Error| {
        format!(r#"must be like {{"key":"spot","operator":"Exists"}}: {error}"#)
    };
    let given: Map<String, Value> = serde_json::from_str(text).map_err(invalid)?;
    let toleration: Toleration = serde_json::from_str(text).map_err(invalid)?;
    // Kubernetes' types skip unknown fields, and without its key a toleration matches every taint.
    let read = json!(toleration);
    match given.iter().find(|(field, value)| read[field.as_str()] != **value) {
        Some((field, _)) => Err(format!("a toleration has no field `{field}`")),
        None => Ok(toleration),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_word_the_controller_runs() {
        let given =
            Arguments::try_parse_from(["ringrift-controller", "--agents", "a:1,b:2"]).unwrap();
        assert!(given.command.is_none());
        assert_eq!(given.settings.agents, ["a:1", "b:2"]);
        let crd = Arguments::try_parse_from(["ringrift-controller", "crd"]).unwrap();
        assert!(matches!(crd.command, Some(Command::Crd)));
        let run =
            Arguments::try_parse_from(["ringrift-controller", "run", "--lease", "x"]).unwrap();
        assert!(matches!(run.command, Some(Command::Run(settings)) if settings.lease == "x"));
    }
}
