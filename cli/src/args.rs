//! Flags and environment.

mod access;
mod change;
mod data;
mod drain;
mod games;
mod mode;
mod notify;
mod optimization;
mod report;
mod rules;
mod stats;
mod tournament;
mod training;
mod ui;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

pub(crate) use access::{Authority, NewToken, Token};
pub(crate) use change::Update;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum, value_parser};
use clap_complete::Shell;
pub(crate) use data::Data;
pub(crate) use drain::Drain;
pub(crate) use games::GamesRun;
pub(crate) use mode::{Mode, NewModes};
pub(crate) use notify::Notify;
pub(crate) use optimization::{NewOptimization, Optimization};
pub(crate) use report::ReportFlags;
use ringrift_core::limits;
use ringrift_core::queue::process;
use ringrift_wire::pair::Contestant;
use ringrift_wire::run::{Hypotheses, Verdict};
pub(crate) use rules::Rules;
pub(crate) use stats::{Elo, Schedule, Stats, System, TestFlags};
pub(crate) use tournament::{Tournament, TournamentRun};
pub(crate) use training::{Cost, NewTraining, Training};
pub(crate) use ui::Ui;

use crate::activated::Activated;
use crate::contestant;
use crate::folder::Folder;
use crate::openings::Openings;
use crate::parameters::Parameters;
use crate::resources::Resources;

/// The address of the first agent on this machine.
pub(crate) const DEFAULT_AGENT: &str = "127.0.0.1:8770";

/// The exit statuses of all commands, as the help shows them.
const EXIT_STATUSES: &str = "Exit status: 0 success; 1 refused or failed; 2 wrong flags or file; 3 no agent replied; 4 the run \
                             failed or was cancelled; 5 another verdict than --expect names.";

/// Submit, watch and cancel work on a RingRift cluster.
#[derive(Debug, Parser)]
#[command(name = "ringrift", version, max_term_width = 100, after_help = EXIT_STATUSES)]
pub(crate) struct Args {
    /// Print JSON instead of text.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(flatten, next_help_heading = "Connection")]
    pub(crate) connection: Connection,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// How to reach the agents.
#[derive(Debug, ClapArgs)]
pub(crate) struct Connection {
    /// Addresses of agents. The first one that replies is used. If none does, other agents that this machine
    /// knows of the same cluster are asked.
    #[arg(
        long = "agent",
        env = "RINGRIFT_AGENTS",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = DEFAULT_AGENT,
        global = true
    )]
    pub(crate) agents: Vec<String>,
    /// The cluster's secret, or a token. Prefer --token-file: other users of this machine can see this flag.
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN", hide_env_values = true, global = true)]
    pub(crate) token: Option<String>,
    /// File with the cluster's secret or a token [default: the file that an agent of this user made, if there is one].
    #[arg(long, env = "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE", conflicts_with = "token", global = true)]
    pub(crate) token_file: Option<PathBuf>,
    #[arg(long, env = "XDG_STATE_HOME", hide = true, global = true)]
    pub(crate) xdg_state_home: Option<OsString>,
    #[arg(long, env = "HOME", hide = true, global = true)]
    pub(crate) home: Option<OsString>,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the cluster: leader, peers, queue.
    Status,
    /// Submit a run from a file, or run a command as a Job.
    Submit(Box<Submit>),
    /// List runs, newest first.
    Ls(Ls),
    /// Watch the runs and the cluster in a live view.
    Top,
    /// Open the pages of the cluster in a browser, and log it in.
    Ui(Ui),
    /// Write the page of a run as one file, or one of its plots.
    Report(ReportFlags),
    /// List and test the receivers of notifications, and send them a note.
    #[command(subcommand)]
    Notify(Notify),
    /// Write the state of the cluster into one file, for the report of a fault.
    ///
    /// The file has names, addresses, counts and versions. It has no secret, command, variable, result or output.
    Debug {
        /// The file.
        #[arg(short, long, default_value = "ringrift-debug.json")]
        output: PathBuf,
    },
    /// Show a run, a task (`sweep1/13`) or a work item (`w42`).
    Get(Id),
    /// Wait until a run ends, and show its progress.
    Wait(RunId),
    /// List the tasks of a run.
    Tasks(Tasks),
    /// Print the results of a run's tasks as one table.
    ///
    /// When the last line that a program prints is a JSON object, it is the task's result.
    Results(Results),
    /// Print the output of a task (`sweep1/13`), of all tasks of a run, or of a work item (`w42`).
    Logs(Logs),
    /// Cancel runs, tasks (`sweep1/13`) or work items (`w42`).
    Cancel(Ids),
    /// Show why a run, a task (`sweep1/13`) or a work item (`w42`) waits.
    Why(Id),
    /// Run failed tasks of a run again, and keep the good ones.
    #[command(alias = "redrive")]
    Retry(Retry),
    /// Begin no further tasks of a run. Those that run go on.
    Suspend(RunId),
    /// Let a suspended run go on.
    Resume(RunId),
    /// Change the parallelism or the priority of a run while it is active.
    Update(Update),
    /// Forget an ended run with its results. Its id can then be used again.
    Forget(RunId),
    /// Print events of the cluster, such as failed items, ended runs and lost nodes.
    Events(Events),
    /// List the queues with their limits and load; set and remove queues.
    Queues {
        #[command(subcommand)]
        command: Option<Queues>,
    },
    /// List the nodes with their resources, reserved and in total.
    Nodes,
    /// Look at this machine.
    #[command(subcommand)]
    Node(OwnNode),
    /// Give a node no new tasks, such as before maintenance.
    #[command(alias = "cordon")]
    Drain(Drain),
    /// Let a drained node take tasks again.
    #[command(alias = "uncordon")]
    Undrain(NodeName),
    /// Print the completions of a shell, such as `ringrift completions bash`.
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Write the manual pages of all commands into a folder.
    Man {
        /// The folder, such as `/usr/local/share/man/man1`.
        folder: PathBuf,
    },
    /// Test a candidate against baselines.
    #[command(subcommand)]
    Gauntlet(Gauntlet),
    /// Let several contestants play against each other.
    #[command(subcommand)]
    Tournament(Tournament),
    /// Print the games of a gauntlet or a tournament: chess as PGN, other games as JSON.
    Games(RunId),
    /// Improve a model in a loop of play, training and judging.
    #[command(subcommand)]
    Training(Training),
    /// Tune the parameters of an engine by games, with SPSA or CMA-ES.
    #[command(subcommand)]
    Optimization(Optimization),
    /// Store files in the cluster, by their digests.
    #[command(subcommand)]
    Data(Data),
    /// Rate all players of runs and files together.
    Elo(Elo),
    /// Compute statistics, without a cluster.
    #[command(subcommand)]
    Stats(Stats),
    /// Show and change the members of the log; take backups.
    #[command(subcommand)]
    Cluster(Cluster),
    /// Make, list and revoke tokens for people and programs.
    #[command(subcommand)]
    Token(Token),
    /// Let nodes join without the cluster's secret, and shut them out.
    #[command(subcommand)]
    Ca(Authority),
    /// Show and switch the protocols of membership and consensus.
    Mode {
        #[command(subcommand)]
        command: Option<Mode>,
    },
}

/// Look at this machine.
#[derive(Debug, Subcommand)]
pub(crate) enum OwnNode {
    /// Print the GPUs that an agent finds here, and those that do not work, as JSON.
    Probe,
}

/// Set and remove queues.
#[derive(Debug, Subcommand)]
pub(crate) enum Queues {
    /// Create a queue, or change its settings. Settings without a flag stay as they are.
    Set(SetQueue),
    /// Remove a queue without items and active runs.
    Remove(QueueName),
}

/// A queue.
#[derive(Debug, ClapArgs)]
pub(crate) struct QueueName {
    /// Name of the queue.
    pub(crate) name: String,
}

/// The settings of a queue.
#[derive(Debug, ClapArgs)]
pub(crate) struct SetQueue {
    /// Name of the queue.
    pub(crate) name: String,
    /// Share of the queue when others have work too: weight 2 gets twice as much as weight 1.
    #[arg(long)]
    pub(crate) weight: Option<u32>,
    /// Largest number of tasks that may run at the same time, or `none`.
    #[arg(long, value_name = "COUNT")]
    pub(crate) max_running: Option<Limit>,
    /// Largest number of tasks that may wait, or `none`.
    #[arg(long, value_name = "COUNT")]
    pub(crate) max_queued: Option<Limit>,
}

/// A number, or `none` for no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limit(pub(crate) Option<u32>);

impl FromStr for Limit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Self(None));
        }
        let number = text.parse().map_err(|_error| format!("{text:?} must be a number or `none`"));
        number.map(|number| Self(Some(number)))
    }
}

/// Print events of the cluster; with `--json`, one object a line.
#[derive(Debug, ClapArgs)]
pub(crate) struct Events {
    /// Keep printing new events until interrupted.
    #[arg(short, long)]
    pub(crate) follow: bool,
    /// Print only events after this number.
    #[arg(long, value_name = "SEQ", default_value_t = 0)]
    pub(crate) after: u64,
    /// Print only events of this kind, such as `run_ended`. Repeat the flag for more kinds.
    #[arg(long = "kind", value_name = "KIND")]
    pub(crate) kinds: Vec<String>,
}

/// Show and change the members of the log; take backups.
#[derive(Debug, Subcommand)]
pub(crate) enum Cluster {
    /// List voters and learners with their lag and last contact, and the leader's plan for them.
    Members,
    /// Add an agent: as a voter if there are too few, else as a learner.
    Add(NodeName),
    /// Remove an agent for good. It can only return with an empty data directory.
    Remove(Remove),
    /// Move leadership to a voter.
    Transfer(NodeName),
    /// Write a snapshot on the agent that gets this request, and delete the older log.
    Snapshot,
    /// Write a consistent backup of the whole cluster into a file.
    ///
    /// `ringrift-agent restore --from FILE --data-dir DIR` starts a new cluster from it.
    Backup(Backup),
}

impl Command {
    /// Whether the command asks an agent.
    pub(crate) const fn needs_agent(&self) -> bool {
        match self {
            Self::Elo(elo) => {
                !elo.runs.is_empty()
                    || elo.files.is_empty()
                    || elo.pool.is_some()
                    || elo.import.is_some()
            }
            other => !matches!(
                other,
                Self::Completions { .. } | Self::Man { .. } | Self::Node(_) | Self::Stats(_)
            ),
        }
    }

    /// The run, task or item that the command is about; `None` if it ends or forgets it. The newest run may be that of
    /// somebody else.
    pub(crate) fn id_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Get(Id { id }) | Self::Why(Id { id }) => Some(id),
            Self::Wait(run) | Self::Games(run) => Some(&mut run.run_id),
            Self::Report(report) => Some(&mut report.run_id),
            Self::Tasks(tasks) => Some(&mut tasks.run_id),
            Self::Results(results) => Some(&mut results.run_id),
            Self::Logs(logs) => Some(&mut logs.id),
            Self::Retry(retry) => retry.id.as_mut(),
            _ => None,
        }
    }
}

/// An agent.
#[derive(Debug, ClapArgs)]
pub(crate) struct NodeName {
    /// The agent's name.
    pub(crate) node_id: String,
}

/// Remove an agent for good.
#[derive(Debug, ClapArgs)]
pub(crate) struct Remove {
    /// The agent's name.
    pub(crate) node_id: String,
    /// Remove it even if too few of the remaining voters are healthy. No change is committed until enough
    /// of them are.
    #[arg(long)]
    pub(crate) force: bool,
}

/// Write a consistent backup of the whole cluster into a file.
#[derive(Debug, ClapArgs)]
pub(crate) struct Backup {
    /// The file; it must not exist yet.
    pub(crate) file: PathBuf,
}

/// Submit a run from a file, or run a command as a Job.
#[derive(Debug, ClapArgs)]
pub(crate) struct Submit {
    /// YAML or JSON file: a custom resource, or the body of `POST /runs`. `-` reads standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with = "argv")]
    pub(crate) file: Option<PathBuf>,
    /// Id of the run [default: made from the current time]. If a run with this id has ended, nothing is started.
    #[arg(long)]
    pub(crate) run_id: Option<String>,
    /// If a run with this id has ended, forget it with its results and start anew.
    #[arg(long, requires = "run_id")]
    pub(crate) again: bool,
    /// Begin when this run has ended. If it fails, this one fails too. Repeat the flag for more runs.
    #[arg(long, value_name = "RUN")]
    pub(crate) after: Vec<String>,
    /// Queue of the run's items; it must exist [default: the file's queue, else `default`].
    #[arg(long, env = "RINGRIFT_QUEUE")]
    pub(crate) queue: Option<String>,
    #[command(flatten)]
    pub(crate) resources: Resources,
    #[command(flatten)]
    pub(crate) openings: Openings,
    /// Number of tasks that run the command. Each task reads its index from `RINGRIFT_INDEX`.
    #[arg(
        long,
        default_value_t = 1,
        conflicts_with = "file",
        value_parser = value_parser!(u32).range(1..=i64::from(limits::RUN_ITEMS_MAX))
    )]
    pub(crate) count: u32,
    #[command(flatten)]
    pub(crate) parameters: Parameters,
    /// Number of tasks that may run at the same time [default: as many as there are free slots].
    #[arg(long, default_value_t = limits::RUN_OUTSTANDING_MAX, hide_default_value = true, conflicts_with = "file")]
    pub(crate) parallelism: u32,
    /// Time that one attempt of a task may take, such as `90s`, `10m` or `2h`.
    #[arg(long, default_value = "none", conflicts_with = "file", value_parser = time_limit)]
    pub(crate) timeout: Duration,
    /// Attempts that each task has. One that is lost with its node does not count.
    #[arg(long, default_value_t = 1, conflicts_with = "file")]
    pub(crate) attempts: u32,
    /// Keep the program for further tasks. It reads each task as a line of JSON, and replies with a line: see the guide.
    #[arg(long, conflicts_with = "file")]
    pub(crate) persistent: bool,
    #[command(flatten)]
    pub(crate) rules: Rules,
    #[command(flatten)]
    pub(crate) folder: Folder,
    /// End the run early when more tasks than this have failed [default: go on to the last task].
    #[arg(long, value_name = "COUNT", conflicts_with = "file")]
    pub(crate) max_failures: Option<u32>,
    /// Priority, 0 to 100; larger numbers run first.
    #[arg(long, default_value_t = 50, conflicts_with = "file",
          value_parser = value_parser!(u8).range(0..=limits::PRIORITY_MAX.into()))]
    pub(crate) priority: u8,
    /// Label that a node must have, as `key=value`. Repeat the flag for more.
    #[arg(long = "label", value_parser = key_value, conflicts_with = "file")]
    pub(crate) labels: Vec<(String, String)>,
    /// Environment variable of the command, as `KEY=value`, or `KEY` for the value that it has here. Repeat the flag
    /// for more. `PATH` is that of the agent, or yours if you have activated a virtual environment.
    #[arg(long = "env", value_parser = variable, conflicts_with = "file")]
    pub(crate) env: Vec<(String, String)>,
    /// Environment variable whose value is a secret. Each node reads it from the file `secrets/NAME` in the data directory of
    /// its agent, so the cluster does not store it. Repeat the flag for more.
    #[arg(long = "secret", value_name = "NAME", value_parser = secret, conflicts_with = "file")]
    pub(crate) secrets: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) activated: Activated,
    /// Wait until the run ends. The exit status is 0 if all went well, and 4 if not.
    #[arg(long)]
    pub(crate) wait: bool,
    /// The command, after all other flags. It runs without a shell, and its standard input is empty.
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    pub(crate) argv: Vec<String>,
}

/// List runs, newest first.
#[derive(Debug, ClapArgs)]
pub(crate) struct Ls {
    /// List ended runs too.
    #[arg(short, long)]
    pub(crate) all: bool,
}

/// A run, a task or a work item.
#[derive(Debug, ClapArgs)]
pub(crate) struct Id {
    /// Id of a run, of a task (`RUN/INDEX`) or of a work item (`w42`).
    pub(crate) id: String,
}

/// Runs, tasks or work items.
#[derive(Debug, ClapArgs)]
pub(crate) struct Ids {
    /// Ids of runs, of tasks (`RUN/INDEX`) or of work items (`w42`).
    #[arg(required = true, value_name = "ID")]
    pub(crate) ids: Vec<String>,
}

/// Print the output of a task, of all tasks of a run, or of a work item.
#[derive(Debug, ClapArgs)]
pub(crate) struct Logs {
    /// Id of a task (`RUN/INDEX`), of a run, or of a work item (`w42`).
    pub(crate) id: String,
    /// Keep printing new output until the task has ended.
    #[arg(short, long, conflicts_with = "json")]
    pub(crate) follow: bool,
    /// Begin with the last lines only.
    #[arg(short = 'n', long, value_name = "LINES")]
    pub(crate) tail: Option<usize>,
    /// Print this attempt of a task instead of the last one; 1 is the first.
    #[arg(long, value_name = "N", conflicts_with = "follow")]
    pub(crate) attempt: Option<u32>,
    /// Of a run, print only tasks that failed.
    #[arg(long, conflicts_with_all = ["follow", "attempt"])]
    pub(crate) failed: bool,
}

/// A run.
#[derive(Debug, ClapArgs)]
pub(crate) struct RunId {
    /// Id of the run.
    pub(crate) run_id: String,
}

/// List the tasks of a run; with `--json`, one object a line.
#[derive(Debug, ClapArgs)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag, and only one may be given")]
pub(crate) struct Tasks {
    /// Id of the run.
    pub(crate) run_id: String,
    /// Only tasks that failed.
    #[arg(long, group = "status")]
    pub(crate) failed: bool,
    /// Only tasks that run.
    #[arg(long, group = "status")]
    pub(crate) running: bool,
    /// Only tasks that wait.
    #[arg(long, group = "status")]
    pub(crate) waiting: bool,
    /// Only tasks that are done.
    #[arg(long, group = "status")]
    pub(crate) done: bool,
}

/// Print the results of a run's tasks as one table.
#[derive(Debug, ClapArgs)]
pub(crate) struct Results {
    /// Id of the run.
    pub(crate) run_id: String,
    /// How to print them. `--json` is `--format jsonl`.
    #[arg(long, value_enum, default_value_t = ResultFormat::Table)]
    pub(crate) format: ResultFormat,
    /// The same as `--format csv`.
    #[arg(long, conflicts_with_all = ["format", "json"])]
    pub(crate) csv: bool,
}

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ResultFormat {
    /// For people: at most a thousand rows.
    Table,
    /// For spreadsheets and data frames.
    Csv,
    /// One JSON object a line.
    Jsonl,
}

/// Run failed tasks of a run again, and keep the good ones.
#[derive(Debug, ClapArgs)]
pub(crate) struct Retry {
    /// Id of a run, of a task (`RUN/INDEX`) or of a work item (`w42`).
    #[arg(required_unless_present_any = ["queue", "work_type"])]
    pub(crate) id: Option<String>,
    /// Wait until the run ends. The exit status is 0 if all went well, and 4 if not.
    #[arg(long, requires = "id")]
    pub(crate) wait: bool,
    /// Retry all failed items of this queue that belong to no run, at most a thousand at once.
    #[arg(long, conflicts_with = "id")]
    pub(crate) queue: Option<String>,
    /// Retry all failed items of this type that belong to no run, at most a thousand at once.
    #[arg(long, value_name = "TYPE", conflicts_with = "id")]
    pub(crate) work_type: Option<String>,
}

/// Test a candidate against baselines.
#[derive(Debug, Subcommand)]
pub(crate) enum Gauntlet {
    /// Submit a gauntlet and watch it until its verdict.
    ///
    /// Exit status: 0 if the gauntlet reached a verdict with the required number of valid pairs, 4 if the
    /// run failed or was cancelled, 5 if the verdict differs from `--expect`.
    Run(Box<GauntletRun>),
}

/// Submit a gauntlet and watch it until its verdict.
#[derive(Debug, ClapArgs)]
pub(crate) struct GauntletRun {
    /// YAML or JSON file: a Gauntlet as a custom resource, or the body of `POST /runs`. `-` reads standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["candidate", "baselines"])]
    pub(crate) file: Option<PathBuf>,
    /// The candidate, as `NAME=COMMAND@nodes=N` (or `@depth=N`, `@movetime=MS`, or a clock in seconds
    /// `@tc=10+0.1`).
    #[arg(long, value_parser = contestant::parse, required_unless_present = "file")]
    pub(crate) candidate: Option<Contestant>,
    /// A baseline, in the same form. Repeat the flag for more.
    #[arg(long = "baseline", value_parser = contestant::parse, required_unless_present = "file")]
    pub(crate) baselines: Vec<Contestant>,
    #[command(flatten)]
    pub(crate) run: GamesRun,
    /// Smallest number of valid pairs of each match-up before a verdict [default: 20, or --pairs-max if that is
    /// smaller].
    #[arg(long)]
    pub(crate) pairs_min: Option<u32>,
    /// Largest number of pairs of a match-up; after them it is inconclusive [default: 2000].
    #[arg(long)]
    pub(crate) pairs_max: Option<u32>,
    /// Lower hypothesis in normalized Elo: a candidate that is at most this much better is rejected
    /// [default: 0].
    #[arg(long, allow_negative_numbers = true)]
    pub(crate) elo0: Option<i32>,
    /// Upper hypothesis in normalized Elo: a candidate that is at least this much better is promoted
    /// [default: 30].
    #[arg(long, allow_negative_numbers = true)]
    pub(crate) elo1: Option<i32>,
    /// Probability of promoting a candidate that is no better [default: 0.05]. With ten such candidates,
    /// the chance that one of them is promoted is 40 %; with 0.005 it is 5 %.
    #[arg(long, value_parser = millionths)]
    pub(crate) alpha: Option<u32>,
    /// Other hypotheses for one baseline, as `NAME=ELO0..ELO1`. Repeat the flag for more. With
    /// `champion=0..30` the candidate must beat `champion`; with `old=-30..0` it must only not be worse
    /// than `old`.
    #[arg(long = "against", value_name = "NAME=ELO0..ELO1", value_parser = hypotheses)]
    pub(crate) against: Vec<(String, Hypotheses)>,
    /// Exit with status 5 if the verdict is another one.
    #[arg(long, value_parser = verdicts())]
    pub(crate) expect: Option<Verdict>,
}

fn verdicts() -> impl TypedValueParser<Value = Verdict> {
    PossibleValuesParser::new(["promote", "reject", "inconclusive"]).map(Verdict::from)
}

/// Converts a probability such as `0.05` to millionths.
fn millionths(text: &str) -> Result<u32, String> {
    let digits = text.strip_prefix("0.").filter(|digits| digits.len() <= 6);
    let digits = digits.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
    let parsed = digits.and_then(|digits| format!("{digits:0<6}").parse().ok());
    parsed.ok_or_else(|| format!("{text:?} must be a probability such as 0.05"))
}

fn hypotheses(text: &str) -> Result<(String, Hypotheses), String> {
    let milli = |elo: &str| elo.parse::<i32>().ok()?.checked_mul(1_000);
    let read = || {
        let (name, range) = text.rsplit_once('=')?;
        let (elo0, elo1) = range.split_once("..")?;
        let own = Hypotheses { elo0_milli: milli(elo0)?, elo1_milli: milli(elo1)? };
        Some((name.to_owned(), own))
    };
    read().ok_or_else(|| format!("{text:?} must be NAME=ELO0..ELO1, such as champion=0..30"))
}

/// Reads `90s`, `10m`, `2h` or `none`.
fn time_limit(text: &str) -> Result<Duration, String> {
    if text == "none" {
        return Ok(Duration::from_millis(limits::ATTEMPT_TIMEOUT_MAX.0));
    }
    humantime::parse_duration(text).map_err(|_unreadable| "write 90s, 10m, 2h or none".to_owned())
}

/// Reads `KEY=value`. A `KEY` alone has the value that it has here.
#[expect(
    clippy::disallowed_methods,
    reason = "the flag names a variable of this command's environment"
)]
fn variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some(_) => key_value(text),
        None => match std::env::var(text) {
            Ok(value) => Ok((text.to_owned(), value)),
            Err(error) => Err(format!("write KEY=value; {text} has no value here: {error}")),
        },
    }
}

/// Reads the name of a secret, and returns the variable that asks for it.
fn secret(name: &str) -> Result<(String, String), String> {
    if !process::is_name_of_secret(name) {
        return Err("write a name alone, such as WANDB_API_KEY; its value is a file on each node"
            .to_owned());
    }
    Ok((name.to_owned(), format!("{}{name}", process::SECRET)))
}

fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        Some(_) | None => Err(format!("{text:?} must be KEY=VALUE")),
    }
}

/// Turns pairs into a map. If a key is given twice, the last value counts.
pub(crate) fn map(pairs: Vec<(String, String)>) -> BTreeMap<String, String> {
    pairs.into_iter().collect()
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

    #[test]
    fn a_time_limit_has_a_unit() {
        assert_eq!(time_limit("10m"), Ok(Duration::from_secs(600)));
        assert!(time_limit("none").is_ok_and(|limit| limit > Duration::from_secs(86_400)));
        assert!(time_limit("5").is_err());
    }

    #[test]
    fn the_reference_names_each_command() {
        let reference = include_str!("../../docs/reference.md");
        for command in Args::command().get_subcommands() {
            let row = format!("| `{}` | {} |", command.get_name(), command.get_about().unwrap());
            assert!(reference.contains(&row), "docs/reference.md lacks this row: {row}");
        }
    }
}
