//! `ringrift submit`.

mod again;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use clap::value_parser;
use ringrift_client::{Client, ClientError};
use ringrift_core::limits;
use ringrift_wire::manifest;
use ringrift_wire::problem::Code;
use ringrift_wire::rows::RowWriter;
use ringrift_wire::run::{
    GauntletSpec, JobSpec, Phase, RunKind, RunSpec, RunStatus, Submit, SubmitOutcome, Submitted,
    TournamentSpec, default_queue,
};
use ringrift_wire::work::{Pending, PendingReason, Resources};

use super::{apply, drain, wait};
use crate::input::activated::Activated;
use crate::input::after::{After, note_any_verdict};
use crate::input::budget::{BudgetFlags, note_if_kept};
use crate::input::file::{self, RunFile};
use crate::input::interruption::Interruption;
use crate::input::openings::Openings;
use crate::input::parameters::Parameters;
use crate::input::program::{ProgramFlags, SpecSource};
use crate::input::rules::Rules;
use crate::kubernetes::Kubectl;
use crate::large;
use crate::output::{self, Failure};
use crate::staleness::{self, Uploaded};

/// How often to look whether a new run has its first task, and the pause between two looks.
const LOOKS_MAX: u32 = 50;
const LOOK_PAUSE: Duration = Duration::from_millis(20);
/// How often to poll a new run for nodes that lack its working directory. If all nodes have the directory, no poll finds
/// one and the command waits through all of them, so this limit is lower than [`LOOKS_MAX`].
const MISSING_DIRECTORY_POLLS_MAX: u32 = 10;
/// So many tasks may be a slip of the finger, so a person at a terminal is asked.
const ASKED_FROM: u32 = 1_000_000;

/// Submit a run from a file, or run a command as a Job.
#[derive(Debug, clap::Args)]
pub(crate) struct SubmitFlags {
    /// YAML or JSON file: a custom resource, or the body of `POST /runs`. Each YAML document is one
    /// run. `-` reads standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with = "argv")]
    pub(crate) file: Option<PathBuf>,
    /// Id of the run [default: made from the current time]. If a run with this id has ended, nothing is started.
    #[arg(long)]
    pub(crate) run_id: Option<String>,
    /// If a run with this id has finished, delete it and its results and start again.
    #[arg(long, requires = "run_id")]
    pub(crate) again: bool,
    #[command(flatten)]
    pub(crate) awaited: After,
    /// Queue of the run's items; it must exist [default: the file's queue, else `default`].
    #[arg(long, env = "RINGRIFT_QUEUE")]
    pub(crate) queue: Option<String>,
    #[command(flatten)]
    pub(crate) resources: crate::input::resources::Resources,
    #[command(flatten)]
    pub(crate) budget: BudgetFlags,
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
    /// Timeout of each task attempt, such as `90s`, `10m` or `2h`.
    #[arg(long, default_value = "none", conflicts_with = "file", value_parser = time_limit)]
    pub(crate) timeout: Duration,
    /// Maximum attempts per task. An attempt lost to a node failure does not count.
    #[arg(long, default_value_t = 1, conflicts_with = "file")]
    pub(crate) attempts: u32,
    /// Run the program as a long-lived worker. It reads each task as a line of JSON and replies
    /// with a line: see the guide.
    #[arg(long, conflicts_with = "file")]
    pub(crate) persistent: bool,
    #[command(flatten)]
    pub(crate) rules: Rules,
    #[command(flatten)]
    pub(crate) program: ProgramFlags,
    #[command(flatten)]
    pub(crate) interruption: Interruption,
    /// End the run early when more tasks than this have failed [default: run all tasks].
    #[arg(long, value_name = "COUNT", conflicts_with = "file")]
    pub(crate) max_failures: Option<u32>,
    /// Priority, 0 to 100; larger numbers run first.
    #[arg(long, default_value_t = 50, conflicts_with = "file",
          value_parser = value_parser!(u8).range(0..=limits::PRIORITY_MAX.into()))]
    pub(crate) priority: u8,
    #[command(flatten)]
    pub(crate) activated: Activated,
    /// With `kubectl ringrift`: run the command in pods of this image, as a Job object. --run-id
    /// names the object.
    #[arg(long, conflicts_with_all = ["file", "again", "after", "secrets", "task_deadline"])]
    pub(crate) image: Option<String>,
    #[arg(skip)]
    pub(crate) kubectl: Option<Kubectl>,
    /// Wait until the run ends. The exit status is 0 on success, and 4 otherwise.
    #[arg(long)]
    pub(crate) wait: bool,
    /// The command, after all other flags. It runs without a shell, and its standard input is empty.
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    pub(crate) argv: Vec<String>,
}

/// Reads `90s`, `10m`, `2h` or `none`.
fn time_limit(text: &str) -> Result<Duration, String> {
    if text == "none" {
        return Ok(Duration::from_millis(limits::ATTEMPT_TIMEOUT_MAX.0));
    }
    humantime::parse_duration(text).map_err(|_unreadable| "write 90s, 10m, 2h or none".to_owned())
}

pub(crate) async fn run(
    client: &Client,
    args: SubmitFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    if let Some(path) = &args.file {
        return send_file(client, path, &args, json).await;
    }
    refuse_openings(&args.openings)?;
    let queue = args.queue.clone().unwrap_or_else(default_queue);
    let run_id = args.run_id.clone().unwrap_or_else(|| fresh_id("job"));
    let mut job = job(&args)?;
    let budget = args.budget.over(None);
    let table = args.parameters.rows(args.argv.iter().chain(args.program.values()))?;
    if let Some(image) = &args.image {
        let kubectl = apply::plugin(args.kubectl.as_ref(), "--image")?;
        args.program.apply(client, (&mut job).into(), SpecSource::TypedForImage).await?;
        large::put_table(client, &mut job, table, large::IN_OBJECT_BYTES_MAX).await?;
        let mut object = manifest::job_object(&run_id, &queue, image, &job);
        manifest::put_budget(&mut object, budget);
        return apply::create_job(client, kubectl, &object, args.wait, json).await;
    }
    args.program.apply(client, (&mut job).into(), SpecSource::Typed).await?;
    large::put_table(client, &mut job, table, large::IN_REQUEST_BYTES_MAX).await?;
    // The paths of this machine mean nothing on the nodes that get a snapshot.
    if job.upload.is_none() {
        args.activated.pass_on(&mut job.env);
    }
    let submit = Submit {
        after: args.awaited.after,
        budget,
        ..Submit::new(run_id, queue, RunSpec::Job(job))
    };
    send(client, &submit, args.again, args.wait, json).await
}

/// Reads all runs of a file before it submits any, and submits all before it waits for any.
async fn send_file(
    client: &Client,
    path: &Path,
    args: &SubmitFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut runs = Vec::new();
    let mut ids = BTreeSet::new();
    for file in RunFile::read_all(path)? {
        let spelling = file.spelling.clone();
        let submit = with_flags(client, file, path, args).await?;
        if !ids.insert(submit.run_id.clone()) {
            let cause = format!("two documents would have the run id {}", submit.run_id);
            return Err(file::unreadable(path, &cause));
        }
        runs.push((submit, spelling));
    }
    let mut accepted = Vec::new();
    for (number, (submit, spelling)) in (1_usize..).zip(&runs) {
        let submitted = register(client, submit, args.again).await;
        if submitted.is_err() && runs.len() > 1 {
            output::note(&format!("stopped at document {number}; any runs above it are submitted"));
        }
        accepted.push((submit, submitted.map_err(|it| file::respelled(it, spelling))?));
    }
    let mut exit = ExitCode::SUCCESS;
    for (submit, submitted) in accepted {
        let code = report(client, submit, &submitted, args.wait, json).await?;
        if code != ExitCode::SUCCESS {
            exit = code;
        }
    }
    Ok(exit)
}

/// The run of a file, overridden by the flags.
async fn with_flags(
    client: &Client,
    mut file: RunFile,
    path: &Path,
    args: &SubmitFlags,
) -> Result<Submit, Failure> {
    let asked = file.spec.resources_mut();
    *asked = args.resources.over(*asked);
    let run_id = args.run_id.clone().or(file.run_id).unwrap_or_else(|| fresh_id("run"));
    if args.interruption != Interruption::default() && !matches!(file.spec, RunSpec::Job(_)) {
        let text =
            "--on-disconnect, --grace and --sigterm are for Jobs and for `ringrift training start`";
        return Err(Failure::usage(text.to_owned()));
    }
    let fields = match &mut file.spec {
        RunSpec::Gauntlet(GauntletSpec { play, .. })
        | RunSpec::Tournament(TournamentSpec { play, .. }) => {
            args.openings.apply(client, play, Some(path)).await?;
            play.into()
        }
        RunSpec::Job(job) => {
            refuse_openings(&args.openings)?;
            args.interruption.put_into(
                &mut job.on_disconnect,
                &mut job.grace_seconds,
                &mut job.sigterm,
            );
            job.into()
        }
        RunSpec::Training(_) | RunSpec::Optimization(_) => {
            return Err(file::unreadable(
                path,
                "it is a loop; use `ringrift training start` or `ringrift optimization start`",
            ));
        }
    };
    args.program.apply(client, fields, SpecSource::File(path)).await?;
    if let RunSpec::Job(job) = &mut file.spec
        && job.each_blobs.is_empty()
    {
        let table = RowWriter::of(&job.each).map_err(|cause| file::unreadable(path, &cause))?;
        large::put_table(client, job, table, large::IN_REQUEST_BYTES_MAX).await?;
    }
    let queue = args.queue.clone().or(file.queue).unwrap_or_else(default_queue);
    let budget = args.budget.over(file.budget);
    Ok(Submit {
        after: args.awaited.after.clone(),
        budget,
        ..Submit::new(run_id, queue, file.spec)
    })
}

/// Submits a run. With `again`, it replaces an ended run with the same id.
pub(crate) async fn register(
    client: &Client,
    submit: &Submit,
    again: bool,
) -> Result<Submitted, Failure> {
    let submitted = submit_or_replace(client, submit, again).await?;
    if submitted.status == SubmitOutcome::Accepted {
        note_any_verdict(client, &submit.run_id, &submit.after).await;
    }
    Ok(submitted)
}

async fn submit_or_replace(
    client: &Client,
    submit: &Submit,
    again: bool,
) -> Result<Submitted, Failure> {
    let run_id = &submit.run_id;
    if again {
        let before = Uploaded::of(client, run_id).await;
        if let Some(submitted) = again::replace(client, submit).await? {
            if let Some(note) = before.and_then(|before| code_again(&before, submit)) {
                output::note(&note);
            }
            return Ok(submitted);
        }
    }
    let reply = client.submit(submit).await;
    if reply.is_ok() {
        note_if_kept(client, run_id, submit.budget).await;
    }
    match reply {
        Err(ClientError::Refused(problem)) if problem.code == Code::RunConflict => {
            // A token of one queue does not see the runs of the others.
            if client
                .run(run_id)
                .await
                .is_err_and(|error| error.problem().is_some_and(|it| it.code == Code::RunUnknown))
            {
                return Err(Failure::failed(format!(
                    "the id {run_id} is taken in another queue; choose another --run-id"
                )));
            }
            Err(Failure::failed(format!(
                "run {run_id} exists with a different spec or other files; see it with `ringrift get {run_id}`, or watch it \
                 with `ringrift wait {run_id}`. Choose another --run-id, or replace the run with --again when it has ended"
            )))
        }
        Ok(submitted) if submitted.status == SubmitOutcome::Exists => {
            check_repeat(&client.run(run_id).await?).map(|()| submitted)
        }
        submitted => Ok(submitted?),
    }
}

/// Says which code replaces that of a forgotten run, unless it is the same and current.
fn code_again(before: &Uploaded, Submit { run_id, spec, .. }: &Submit) -> Option<String> {
    let upload = match spec {
        RunSpec::Job(job) => &job.upload,
        RunSpec::Gauntlet(GauntletSpec { play, .. })
        | RunSpec::Tournament(TournamentSpec { play, .. }) => &play.upload,
        RunSpec::Training(_) | RunSpec::Optimization(_) => return None,
    };
    match upload {
        None => Some(format!(
            "{run_id} had an upload, and now runs without one; --upload DIR sends your code"
        )),
        Some(new) if *new != before.snapshot.to_string() => Some(format!(
            "the directory has changed since the last {run_id}; this one runs the new upload"
        )),
        Some(_) => before.directory.as_ref().and_then(|_| before.note(run_id, "--again")),
    }
}

/// An equal spec may stand for another program by now.
fn check_repeat(status: &RunStatus) -> Result<(), Failure> {
    let run_id = &status.run_id;
    let replaced = staleness::replaced_files(status).join(", ");
    if !replaced.is_empty() {
        return Err(Failure::failed(format!(
            "run {run_id} exists with another build of {replaced}; watch it with `ringrift wait {run_id}`. To test this \
             build, choose another --run-id, or use --again when it has ended"
        )));
    }
    output::note(&match status.ended_at.map(output::moment) {
        Some(at) => format!("this is the earlier result of {run_id}, which ended {at}"),
        None => {
            format!("{run_id} was submitted {}, and goes on", output::moment(status.submitted_at))
        }
    });
    if status.ended_at.is_some() {
        status.warnings.iter().for_each(|it| output::note(&format!("{run_id}: {it}")));
    }
    Ok(())
}

/// Submits a run, and waits for its end if asked to.
pub(crate) async fn send(
    client: &Client,
    submit: &Submit,
    again: bool,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let submitted = register(client, submit, again).await?;
    report(client, submit, &submitted, wait, json).await
}

pub(super) async fn report(
    client: &Client,
    submit: &Submit,
    submitted: &Submitted,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    if submitted.status == SubmitOutcome::Exists {
        let status = client.run(&submitted.run_id).await?;
        if status.phase != Phase::Active {
            return said_before(&status, json);
        }
    }
    if wait {
        return wait::run(client, &submitted.run_id, json).await;
    }
    if json {
        output::json(submitted)?;
    } else {
        output::line(&format!("run {} {}", submitted.run_id, submitted.status));
        drain::warn_if_no_node_works(client).await;
        let resources = submit.spec.resources();
        let has_labels = matches!(&submit.spec, RunSpec::Job(job) if !job.labels.is_empty());
        if has_labels || *resources != Resources::default() {
            warn_if_no_node_fits(client, &submitted.run_id).await;
        }
        warn_if_nodes_are_left_out(client, &submitted.run_id).await;
    }
    Ok(ExitCode::SUCCESS)
}

/// Says at once if no node has what the run asks for, such as a GPU. Its first task is there after some milliseconds.
async fn warn_if_no_node_fits(client: &Client, run_id: &str) {
    for _ in 0..LOOKS_MAX {
        // The run is accepted, whatever the reply is.
        let Ok(status) = client.run(run_id).await else { return };
        if let Some(Pending { reason, message, .. }) = status.waits.first() {
            if matches!(reason, PendingReason::NoNodeLargeEnough | PendingReason::NoCapableNode) {
                output::note(&format!("{run_id} waits: {message}"));
            }
            return;
        }
        if status.running > 0 || status.phase != Phase::Active {
            return;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

/// A node finds that it lacks the directory when it gets a task, which an idle one does at once.
pub(super) async fn warn_if_nodes_are_left_out(client: &Client, run_id: &str) {
    // The run is accepted, whatever the replies are.
    let has_peers = client.status().await.is_ok_and(|status| !status.peers.is_empty());
    for _ in 0..MISSING_DIRECTORY_POLLS_MAX {
        let Ok(status) = client.run(run_id).await else { return };
        if let Some(sentence) = status.left_out_sentence() {
            return output::note(&sentence);
        }
        if !has_peers || status.total == 1 || status.cwd.is_none() || status.phase != Phase::Active
        {
            return;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

/// Says that the same run had ended before, so that its old end is not taken for a new one.
fn said_before(status: &RunStatus, json: bool) -> Result<ExitCode, Failure> {
    let RunStatus { run_id, phase, message, .. } = status;
    if json {
        output::json(status)?;
        return Ok(wait::exit_code(status));
    }
    let again = match (&status.kind, phase) {
        (_, Phase::Succeeded) => "Run it once more with --again".to_owned(),
        (RunKind::Job, _) => format!("Run what is missing: ringrift retry {run_id}"),
        _ => "Run it once more with --again".to_owned(),
    };
    output::line(&format!("run {run_id} {phase} before: {message}; nothing was started. {again}"));
    Ok(wait::exit_code(status))
}

fn refuse_openings(openings: &Openings) -> Result<(), Failure> {
    if openings.are_given() {
        return Err(Failure::usage("--openings is for gauntlets and tournaments".to_owned()));
    }
    Ok(())
}

/// Refuses a whole line in quotes, such as `'echo hi'`: no program has that name.
fn check_program(argv: &[String]) -> Result<(), Failure> {
    match argv {
        [] => Err(Failure::usage(
            "give a command after --, or a file with -f: ringrift submit -- echo hi".to_owned(),
        )),
        [line] if line.contains(char::is_whitespace) && !Path::new(line).exists() => {
            Err(Failure::usage(format!(
                "no program is called {line:?}. Leave out the quotes, or let a shell read the line: sh -c {line:?}"
            )))
        }
        _ => Ok(()),
    }
}

/// The Job of a typed command, before [`ProgramFlags::apply`].
fn job(args: &SubmitFlags) -> Result<JobSpec, Failure> {
    check_program(&args.argv)?;
    if args.count >= ASKED_FROM && !output::agrees(&format!("submit {} tasks?", args.count)) {
        return Err(Failure::failed("no run was submitted".to_owned()));
    }
    Ok(JobSpec {
        cwd: None,
        upload: None,
        setup: None,
        output: Vec::new(),
        on_disconnect: args.interruption.on_disconnect,
        grace_seconds: args.interruption.grace_seconds,
        sigterm: args.interruption.sigterm,
        each: Vec::new(),
        each_blobs: Vec::new(),
        argv: args.argv.clone(),
        env: BTreeMap::new(),
        completions: args.count,
        parallelism: args.parallelism,
        max_attempts: args.attempts,
        timeout_seconds: args.timeout.as_secs().max(1),
        priority: args.priority,
        labels: BTreeMap::new(),
        resources: args.resources.over(Resources::default()),
        max_failures: args.max_failures,
        task_deadline_seconds: args.rules.task_deadline.map(|it| it.as_secs().max(1)),
        retry_on: args.rules.retry_on.iter().map(ToString::to_string).collect(),
        persistent: args.persistent,
    })
}

/// A new id: the kind, the time in milliseconds, and random digits for submissions in the same millisecond.
#[expect(
    clippy::disallowed_methods,
    reason = "an id for a person's submission; nothing depends on it"
)]
pub(crate) fn fresh_id(kind: &str) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let random = RandomState::new().hash_one(now) >> 40;
    format!("{kind}-{}-{random:06x}", now.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_in_quotes_is_no_program() {
        let check = |argv: &[&str]| {
            check_program(&argv.iter().map(ToString::to_string).collect::<Vec<_>>())
        };
        assert!(check(&["echo hi"]).unwrap_err().message.contains("sh -c \"echo hi\""));
        assert!(check(&[]).unwrap_err().message.starts_with("give a command"));
        assert!(check(&["echo", "hi there"]).is_ok() && check(&["true"]).is_ok());
    }

    #[test]
    fn flags_stand_in_for_what_the_file_reserves() {
        let text = "
spec:
  tournament:
    contestants: []
    resources: {gpus: 0.5, memory_mib: 64}
";
        let mut file: RunFile = serde_saphyr::from_str(text).unwrap();
        let asked = file.spec.resources_mut();
        let flags = crate::input::resources::Resources {
            cpu: Some(2.0),
            gpus: Some(1.0),
            ..crate::input::resources::Resources::default()
        };
        *asked = flags.over(*asked);
        let expected = Resources { cpu: 2.0, memory_mib: 64, gpus: 1.0, ..Resources::default() };
        assert_eq!(*asked, expected);
    }

    #[test]
    fn a_time_limit_has_a_unit() {
        assert_eq!(time_limit("10m"), Ok(Duration::from_secs(600)));
        assert!(time_limit("none").is_ok_and(|limit| limit > Duration::from_secs(86_400)));
        assert!(time_limit("5").is_err());
    }

    #[test]
    fn ids_of_the_same_moment_differ() {
        let a = fresh_id("job");
        let b = fresh_id("job");
        let c = fresh_id("job");
        assert!(a != b && b != c, "{a} {b} {c}");
    }
}
