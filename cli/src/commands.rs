//! The commands. Each module has the flags of its commands, and their code.

mod access;
mod apply;
mod autoscale;
mod budget;
mod cancel;
mod change;
pub(crate) mod checkpoint;
mod cluster;
mod completions;
mod data;
mod debug;
mod diff;
pub(crate) mod doctor;
mod drain;
mod elo;
mod events;
mod fastchess;
mod forget;
mod games;
mod gauntlet;
mod get;
pub(crate) mod help;
pub(crate) mod login;
mod logs;
mod ls;
mod mode;
mod namespaces;
mod nodes;
mod notify;
pub(crate) mod optimization;
mod outputs;
mod provenance;
mod queues;
mod report;
mod retry;
mod stats;
mod status;
mod submit;
mod tasks;
mod top;
mod tournament;
pub(crate) mod training;
mod ui;
mod usage;
mod wait;
mod why;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use ringrift_client::Client;
use ringrift_wire::doctor::Finding;

use crate::connection::Connection;
use crate::input::names::{Id, NodeName, RunId};
use crate::output;

/// The exit statuses of all commands, as the help shows them.
const EXIT_STATUSES: &str = "Exit status: 0 success; 1 refused or failed; 2 invalid flags or file; 3 no agent replied; 4 the run \
                             failed or was cancelled; 5 the verdict differs from --expect.";

/// Submit, watch and cancel work on a RingRift cluster.
#[derive(Debug, Parser)]
#[command(name = "ringrift", version = ringrift_wire::version::text(), max_term_width = 100, after_help = EXIT_STATUSES)]
pub(crate) struct Args {
    /// Print JSON instead of text.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(flatten, next_help_heading = "Connection")]
    pub(crate) connection: Connection,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the cluster: leader, peers, queue.
    Status,
    #[command(flatten)]
    Logins(login::Logins),
    /// Submit a run from a file, or run a command as a Job.
    Submit(Box<submit::SubmitFlags>),
    /// Upload the directories of custom resources and apply them, with `kubectl ringrift`.
    Apply(apply::Apply),
    /// Upload the directories of custom resources, and print them with digests for `kubectl diff` or a commit.
    Resolve(apply::Resolve),
    /// Inside a task: store its checkpoint directory for the next attempt.
    ///
    /// The directory is `$RINGRIFT_CHECKPOINT`. The command returns when the cluster has it. During
    /// an outage it prints a note and succeeds, and the agent stores a copy later.
    Checkpoint,
    /// List runs, newest first.
    Ls(ls::Ls),
    /// Watch the runs and the cluster in a live view.
    Top,
    /// Open the web UI in a browser and log in.
    Ui(ui::Ui),
    /// Export a run's report as an HTML file, or one of its plots.
    Report(report::ReportFlags),
    /// List and test notification targets, and send notifications.
    #[command(subcommand)]
    Notify(notify::Notify),
    /// Check a cluster or this machine, and print a remedy for each problem.
    ///
    /// It checks GPU drivers, ports, clocks, disks, cgroups and versions, and runs a task on each
    /// node that computes on its free GPUs. If no agent replies, it checks this machine. The exit
    /// status is 1 if a check failed.
    Doctor(doctor::Doctor),
    /// Write a diagnostics file for a bug report.
    ///
    /// The file contains names, addresses, counts and versions, but no secrets, commands,
    /// environment variables, results or output.
    Debug {
        /// Output file.
        #[arg(short, long, default_value = "ringrift-debug.json")]
        output: PathBuf,
        /// The findings of the kubectl plugin.
        #[arg(skip)]
        installation: Vec<Finding>,
    },
    /// Show a run, a task (`sweep1/13`) or a work item (`w42`).
    Get {
        #[command(flatten)]
        id: Id,
        /// Show what a run ran: snapshot and commit, and the Python, packages, image and GPUs of its nodes.
        #[arg(long)]
        provenance: bool,
    },
    /// Show what changed between two runs: spec, files and packages.
    Diff(diff::Diff),
    /// Wait until a run ends, and show its progress.
    Wait(RunId),
    /// List the tasks of a run.
    Tasks(tasks::Tasks),
    /// Print the results of a run's tasks as one table.
    ///
    /// When the last line that a program prints is a JSON object, it is the task's result.
    Results(tasks::Results),
    /// Download the files that the tasks or pairs of a run have stored.
    ///
    /// Each task gets a subdirectory named after its index. Repeat the command to fetch those that have finished since.
    Outputs(outputs::Outputs),
    /// Print the output of a run, a task (`sweep1/13`) or a work item (`w42`).
    Logs(logs::Logs),
    /// Cancel runs, tasks (`sweep1/13`) or work items (`w42`).
    Cancel(cancel::Ids),
    /// Show why a run, a task (`sweep1/13`) or a work item (`w42`) is waiting.
    Why(Id),
    /// Retry the failed tasks of a run, keeping successful results.
    #[command(alias = "redrive")]
    Retry(retry::Retry),
    /// Suspend (`pause`) a run: no new tasks start, and running tasks continue.
    #[command(visible_alias = "pause")]
    Suspend(RunId),
    /// Resume a suspended run.
    Resume(RunId),
    /// Change the parallelism or the priority of a run while it is active.
    Update(change::Update),
    /// Show or change the GPU hours and the cost at which a run pauses.
    ///
    /// A run that is paused at its budget is resumed if the new limits allow it.
    Budget(budget::BudgetChange),
    /// Delete a finished run and its results, so that its id can be reused.
    #[command(visible_alias = "delete")]
    Forget(RunId),
    /// Print cluster events, such as failed items, finished runs and lost nodes.
    Events(events::EventsFlags),
    /// List the queues with their limits and load; set and remove queues.
    Queues {
        #[command(subcommand)]
        command: Option<queues::QueuesCommand>,
    },
    /// List the nodes with their resources, reserved and in total.
    Nodes,
    /// Show where the GPU hours, the CPU hours and the money went.
    Usage(usage::UsageFlags),
    /// Inspect this machine.
    #[command(subcommand)]
    Node(nodes::OwnNode),
    /// Stop scheduling tasks on a node, for example before maintenance.
    #[command(alias = "cordon")]
    Drain(drain::DrainFlags),
    /// Resume scheduling tasks on a drained node.
    #[command(alias = "uncordon")]
    Undrain(NodeName),
    /// List the namespaces of Kubernetes; hand the data of deleted ones over, or purge it.
    Namespaces {
        #[command(subcommand)]
        command: Option<namespaces::NamespacesCommand>,
    },
    /// Start and stop machines by the demand of the queues.
    Autoscale(Box<autoscale::AutoscaleFlags>),
    /// Print a shell completion script.
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Write the manual pages of all commands into a directory.
    Man {
        /// The directory, such as `/usr/local/share/man/man1`.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Test a candidate against baselines with an SPRT.
    #[command(subcommand)]
    Gauntlet(gauntlet::Gauntlet),
    /// Run a command line of fastchess or cutechess-cli on the cluster.
    ///
    /// With -sprt it becomes a gauntlet, and otherwise a tournament. A flag that cannot be honoured is refused.
    Fastchess(fastchess::Fastchess),
    /// Play a round-robin tournament.
    #[command(subcommand)]
    Tournament(tournament::Tournament),
    /// Print the games of a gauntlet or a tournament: chess as PGN, other games as JSON.
    Games(games::GamesFlags),
    /// Train a model in a loop of self-play, training and evaluation.
    #[command(subcommand)]
    Training(training::Training),
    /// Tune the parameters of an engine by games, with SPSA or CMA-ES.
    #[command(subcommand)]
    Optimization(optimization::Optimization),
    /// Manage files in the cluster's content-addressed blob store.
    #[command(subcommand)]
    Data(data::Data),
    /// Compute Elo ratings from runs and game files.
    Elo(elo::Elo),
    /// Compute statistics, without a cluster.
    #[command(subcommand)]
    Stats(stats::Stats),
    /// Manage voters and learners, and take backups.
    #[command(subcommand)]
    Cluster(cluster::Cluster),
    /// Create, list and revoke API tokens.
    #[command(subcommand)]
    Token(access::Token),
    /// Manage join tokens, node certificates and the gossip key.
    #[command(subcommand)]
    Ca(access::Authority),
    /// Show and switch the membership and consensus protocols.
    Mode {
        #[command(subcommand)]
        command: Option<mode::Mode>,
    },
}

impl Command {
    /// Whether the command asks an agent.
    pub(crate) const fn needs_agent(&self) -> bool {
        match self {
            Self::Doctor(doctor) => !doctor.local,
            Self::Elo(elo) => {
                !elo.runs.is_empty()
                    || elo.files.is_empty()
                    || elo.pool.is_some()
                    || elo.import.is_some()
            }
            other => !matches!(
                other,
                Self::Checkpoint
                    | Self::Logins(_)
                    | Self::Completions { .. }
                    | Self::Man { .. }
                    | Self::Node(_)
                    | Self::Data(data::Data::Put { dry_run: true, .. })
                    | Self::Stats(_)
                    | Self::Training(training::Training::Try(_))
            ),
        }
    }

    /// The name of the command, if it looks into `/proc` or runs the agent's program.
    pub(crate) const fn part_for_linux(&self) -> Option<&'static str> {
        match self {
            Self::Autoscale(_) => Some("autoscale"),
            Self::Checkpoint => Some("checkpoint"),
            Self::Doctor(doctor) if doctor.local => Some("doctor --local"),
            Self::Node(_) => Some("node"),
            _ => None,
        }
    }

    /// The run, task or item that the command is about; `None` if it ends or forgets it. The newest run may be that of
    /// somebody else.
    pub(crate) fn id_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Get { id: Id { id }, .. } | Self::Why(Id { id }) => Some(id),
            Self::Wait(run) => Some(&mut run.run_id),
            Self::Games(games) => Some(&mut games.run_id),
            Self::Gauntlet(gauntlet::Gauntlet::Extend(more)) => Some(&mut more.run_id),
            Self::Report(report) => Some(&mut report.run_id),
            Self::Tasks(tasks) => Some(&mut tasks.run_id),
            Self::Results(results) => Some(&mut results.run_id),
            Self::Outputs(outputs) => Some(&mut outputs.run_id),
            Self::Logs(logs) => Some(&mut logs.id),
            Self::Retry(retry) => retry.id.as_mut(),
            _ => None,
        }
    }
}

pub(crate) async fn carry_out(
    connection: &Client,
    flags: &Connection,
    json: bool,
    command: Command,
) -> Result<ExitCode, output::Failure> {
    match command {
        Command::Status => status::run(connection, json).await,
        Command::Logins(command) => login::run(flags, command, json).await,
        Command::Submit(submit) => submit::run(connection, *submit, json).await,
        Command::Apply(args) => apply::run(connection, &args, json).await,
        Command::Resolve(args) => apply::print_resolved(connection, &args, json).await,
        Command::Checkpoint => checkpoint::run(json),
        Command::Ls(ls) => ls::run(connection, ls, json).await,
        Command::Top => top::run(connection, json).await,
        Command::Ui(ui) => ui::run(connection, &ui, json).await,
        Command::Report(asked) => report::run(connection, &asked).await,
        Command::Notify(command) => notify::run(connection, command, json).await,
        Command::Doctor(flags) => doctor::run(connection, flags, json).await,
        Command::Debug { output, installation } => {
            debug::run(connection, &output, installation).await
        }
        Command::Get { id, provenance: true } => provenance::run(connection, &id.id, json).await,
        Command::Get { id, provenance: false } => get::run(connection, &id.id, json).await,
        Command::Diff(args) => diff::run(connection, args, json).await,
        Command::Wait(run) => wait::run(connection, &run.run_id, json).await,
        Command::Tasks(tasks) => tasks::list(connection, &tasks, json).await,
        Command::Results(results) => tasks::results(connection, &results, json).await,
        Command::Outputs(outputs) => outputs::run(connection, &outputs, json).await,
        Command::Logs(logs) => logs::run(connection, &logs, json).await,
        Command::Cancel(cancel) => cancel::run(connection, &cancel.ids, json).await,
        Command::Why(why) => why::run(connection, &why.id, json).await,
        Command::Retry(retry) => retry::run(connection, retry, json).await,
        Command::Suspend(run) => change::suspend(connection, &run.run_id, true, json).await,
        Command::Resume(run) => change::suspend(connection, &run.run_id, false, json).await,
        Command::Update(update) => change::update(connection, &update, json).await,
        Command::Budget(change) => budget::run(connection, change, json).await,
        Command::Forget(run) => forget::run(connection, &run.run_id, json).await,
        Command::Events(events) => events::run(connection, &events, json).await,
        Command::Namespaces { command } => namespaces::run(connection, command, json).await,
        Command::Queues { command } => queues::run(connection, command, json).await,
        Command::Nodes => nodes::run(connection, json).await,
        Command::Usage(flags) => usage::run(connection, flags, json).await,
        Command::Node(nodes::OwnNode::Probe) => nodes::probe().await,
        Command::Drain(drain) => drain::run(connection, &drain, json).await,
        Command::Undrain(node) => drain::undo(connection, &node.node_id, json).await,
        Command::Autoscale(flags) => autoscale::run(connection, &flags).await,
        Command::Games(flags) => games::run(connection, &flags, json).await,
        Command::Training(command) => training::run(connection, command, json).await,
        Command::Optimization(command) => optimization::run(connection, command, json).await,
        Command::Data(command) => data::run(connection, command, json).await,
        Command::Fastchess(args) => fastchess::run(connection, args, json).await,
        Command::Elo(elo) => elo::run(connection, elo, json).await,
        Command::Stats(stats) => stats::run(stats, json),
        Command::Man { folder } => completions::write_manual(&folder),
        Command::Completions { shell } => {
            completions::print(shell);
            Ok(ExitCode::SUCCESS)
        }
        Command::Mode { command } => mode::run(connection, command, json).await,
        Command::Token(token) => access::token(connection, flags, token, json).await,
        Command::Ca(authority) => access::authority(connection, flags, authority, json).await,
        Command::Cluster(cluster) => cluster::run(connection, cluster, json).await,
        Command::Gauntlet(command) => gauntlet::carry_out(connection, command, json).await,
        Command::Tournament(tournament::Tournament::Run(run)) => {
            tournament::run(connection, *run, json).await
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_flags_are_consistent() {
        Args::command().debug_assert();
    }

    #[test]
    fn a_command_is_taken_as_it_is() {
        for dashes in [&["--"][..], &[]] {
            let flags = ["ringrift", "submit", "--count", "3"];
            let command = ["sh", "--count", "-c", "exit 0"];
            let args = Args::parse_from([&flags, dashes, &command].concat());
            let Command::Submit(submit) = args.command else { panic!("submit was asked for") };
            assert_eq!(
                (submit.argv.as_slice(), submit.count),
                (&command.map(str::to_owned)[..], 3)
            );
        }
        assert!(Args::try_parse_from(["ringrift", "submit", "--cout", "3", "true"]).is_err());
    }
}
