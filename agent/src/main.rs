//! The doorstep of `ringrift-agent`: parse, hand over, exit code.

use std::io;
use std::process::ExitCode;

use ringrift_agent::startup::{self, Exit, RunError, system};
use ringrift_agent::{check_config, doctor, pod_runner, task_command};
use ringrift_hardware::gpus;
use ringrift_node::cluster::restore;
use ringrift_node::settings::args::Args;
use ringrift_node::settings::config::Config;
use ringrift_node::settings::{cluster_file, hidden_token, tethered};
use ringrift_system::own_process;
use ringrift_telemetry::logging;

/// A queue allocates and frees small texts by the hundred thousand a second, many of them on another
/// thread than they came from. Why this one: `docs/design/builds.md`.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    ringrift_wire::version::set_commit(option_env!("RINGRIFT_COMMIT"));
    if task_command::is_meant() {
        return task_command::main();
    }
    let mut words = std::env::args_os().skip(1);
    let started = match words.next() {
        Some(word) if word == "restore" => return restore::main(words),
        Some(word) if word == "runner" => {
            pod_runner::main(std::env::args_os().skip(1)).map(|()| ExitCode::SUCCESS)
        }
        Some(word) if word == "probe" => return gpus::main(std::env::args_os().skip(1)),
        Some(word) if word == "doctor" || word == "doctor-task" => doctor::main()
            .map(|()| ExitCode::SUCCESS)
            .map_err(|error| system("check this machine", &error)),
        Some(word) if word == tethered::COMMAND => tethered::args()
            .map_err(|error| system("take its settings from the other agent", &error))
            .and_then(|args| start(args, Ok(()))),
        Some(_) | None => match cluster_file::parse(&std::env::args_os().collect::<Vec<_>>()) {
            Err(error) => error.exit(),
            Ok(parsed) if parsed.args.check_config => {
                check_config::print(parsed).map(|()| ExitCode::SUCCESS).map_err(RunError::from)
            }
            Ok(parsed) => {
                let mut args = parsed.into_args();
                let hidden = hidden_token::hide_token(&mut args);
                start(args, hidden)
            }
        },
    };
    match started {
        Ok(code) => code,
        Err(error) => {
            #[expect(clippy::print_stderr, reason = "logging may not be set up yet")]
            {
                eprintln!("ringrift-agent: {error}");
            }
            ExitCode::FAILURE
        }
    }
}

/// `hidden` is whether the token could be hidden.
fn start(args: Args, hidden: io::Result<()>) -> Result<ExitCode, RunError> {
    logging::start(args.log_format, &args.log)?;
    if let Err(error) = hidden {
        tracing::warn!(%error, "tasks can read the token in /proc; give it with --token-file");
    }
    if !args.ignored_variables.is_empty() {
        let variables = args.ignored_variables.join(", ");
        tracing::warn!(
            variables,
            "environment variables have no effect: they are unknown or overridden; see --check-config"
        );
    }
    if let Some(warning) = args.resources.warning() {
        tracing::warn!("{warning}");
    }
    let left = ExitCode::from(args.leave_exit_code);
    let is_tethered = args.upstream.is_some();
    let mut config = Config::from_args(args)?;
    // Also after another version was installed, this is the one that runs.
    config.gpu_probe = Some("/proc/self/exe".into());
    own_process::adapt();
    Ok(match startup::blocking(config)? {
        Exit::Stopped => ExitCode::SUCCESS,
        Exit::Left => {
            if is_tethered {
                tethered::announce_departure();
            }
            left
        }
    })
}
