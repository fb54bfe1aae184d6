//! Handles one item: from its config to an attempt, and from the attempt's end to a report.

mod attempt;
mod builds;
mod checkpoints;
mod conclude;
mod directory;
mod large;
mod log_copies;
mod missing;
mod pair_batch;
mod prepare;
mod provenance;
mod result;
mod returns;
mod rows;
mod stand_in;
mod stopping;
mod streamed;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use prepare::prepare;
use ringrift_spec::id::WorkId;
use ringrift_spec::program::work_type::{PAIR, PROCESS};
use ringrift_wire::exact::ExactJson;
use ringrift_wire::rows::RowFiles;
use ringrift_wire::work;
use tokio::sync::watch;

use self::checkpoints::Uploads;
use self::conclude::{AttemptFiles, conclude};
use self::log_copies::CopyBudget;
use self::provenance::EnvironmentReports;
use self::stopping::stop;
use super::data::{Outputs, TaskData};
use super::digests::DigestCache;
use super::folders::Folders;
use super::gpus::{self, GpuAccess, GpuTasks};
use super::lease::{Cause, Holding};
use super::note::Note;
use super::report::Reporter;
use super::secrets::{self, TaskSecrets};
use super::slots::{Place, Slot};
use super::spool::Spool;
use super::usage::{Metered, TaskAccount};
use super::user::OtherUser;
use super::warm::WarmRuns;
use super::workspace::Workspaces;
use super::{PodConfig, StandIn, WorkerConfig};
use crate::claimed::milli;
use crate::process::{
    self, Attempt, Ending, Finished, Returned, StreamKey, StreamTask, Supervisors, Underway,
};

/// Longest try to give an item back when the agent ends: several elections. Without a majority nobody takes it.
const FAREWELL_MAX: Duration = Duration::from_secs(5);

/// The parts of the worker that each step of a task uses.
#[derive(Clone, Copy)]
pub(super) struct TaskContext<'a> {
    pub(super) runners: &'a Runners,
    pub(super) reporter: &'a Reporter,
}

/// How this node runs each kind of item.
#[derive(Debug)]
pub(super) struct Runners {
    pub(super) warm: WarmRuns,
    pub(super) workspaces: Workspaces,
    row_files: RowFiles,
    digests: DigestCache,
    pub(super) supervisors: Supervisors,
    match_program: Option<PathBuf>,
    environment: BTreeMap<String, String>,
    spool: Spool,
    secrets_dir: PathBuf,
    folders: Folders,
    user: Option<OtherUser>,
    gpu_tasks: GpuTasks,
    gpu_access: watch::Receiver<Option<GpuAccess>>,
    pod: Option<PodConfig>,
    data: Option<Arc<dyn TaskData>>,
    stand_in: Option<Arc<dyn StandIn>>,
    copy_budget: CopyBudget,
    packs: large::ResultPacks,
    environments: EnvironmentReports,
}

impl Runners {
    pub(super) fn new(
        config: &WorkerConfig,
        mut environment: BTreeMap<String, String>,
        spool: &Spool,
        folders: Folders,
        supervisors: Supervisors,
    ) -> Self {
        let path = environment.get("PATH").map_or("", String::as_str);
        let match_program = find_program(&config.match_program, path);
        if match_program.is_none() {
            let program = config.match_program.display();
            tracing::warn!(%program, "game runner not found; this node plays no pairs");
        }
        let spool = spool.clone();
        let user = config.task_user.clone();
        if let Some(user) = &user {
            environment.extend(user.environment());
        }
        environment.insert("RINGRIFT_NODE".to_owned(), config.node_id.to_string());
        checkpoints::provide_command(spool.root(), &mut environment);
        let gpu_tasks = GpuTasks::new(config.gpu_tasks.clone());
        let secrets_dir = config.secrets_dir.clone();
        let pod = config.pod.clone();
        Self {
            warm: WarmRuns::default(),
            workspaces: Workspaces::new(&spool),
            row_files: RowFiles::default(),
            digests: DigestCache::default(),
            supervisors,
            match_program,
            environment,
            spool,
            secrets_dir,
            folders,
            user,
            gpu_tasks,
            gpu_access: config.gpu_access.clone(),
            pod,
            data: config.data.clone(),
            stand_in: config.stand_in.clone(),
            copy_budget: CopyBudget::default(),
            packs: large::ResultPacks::new(),
            environments: EnvironmentReports::default(),
        }
    }

    /// Removes the folder of an attempt's outputs.
    async fn clear(&self, outputs: Option<Outputs>) {
        let directories = outputs.iter().flat_map(Outputs::temporary).cloned().collect();
        self.spool.clear(directories).await;
    }

    /// The work types that this node can run.
    pub(super) fn work_types(&self) -> BTreeSet<String> {
        let pair = self.match_program.as_ref().map(|_found| PAIR);
        [Some(PROCESS), pair].into_iter().flatten().map(ToOwned::to_owned).collect()
    }

    /// Ends idle residents when other work has taken their slots. `free` slots are left.
    pub(super) async fn make_way_for(&self, item: &work::WorkItem, free: usize) {
        let reusing = item.reuse_key.as_deref().map(process::reuse::part);
        let training = item.training.as_deref().filter(|it| it.programs_key.is_some());
        self.supervisors.yield_slots(free, training.or(reusing.as_ref())).await;
    }

    /// Lets a streaming player play on while the result lives; `None` for other items.
    fn expect_stream(&self, item: &work::WorkItem) -> Option<StreamTask> {
        Some(self.supervisors.expect_stream(StreamKey::of(item)?))
    }

    /// The attempt that the note is about, as far as it matters after its start.
    fn noted(&self, note: &Note) -> Attempt {
        let Note { work_id, attempt, timeout, begun, ref scratch, is_persistent, .. } = *note;
        Attempt {
            supervisors: self.supervisors.clone(),
            argv: Vec::new(),
            env: Arc::default(),
            cwd: scratch.is_none().then(String::new),
            directory: scratch.clone().unwrap_or_default(),
            trash: self.spool.trash(),
            log: self.spool.log_path(work_id, attempt),
            stdin: Vec::new(),
            reply: is_persistent.then(Vec::new),
            memory_mib: 0,
            cpu_milli: 0,
            ranks: None,
            user: None,
            is_awaited: false,
            hidden: Vec::new(),
            echo: None,
            retry_on: note.retry_on.clone(),
            interruption: note.interruption,
            timeout,
            begun,
            note: self.for_successor(note),
            checkpoint: process::CheckpointLink::default(),
            residency: note.training.clone().map(|part| process::Residency::of(*part)),
            metered: note.account.clone().map(|account| Metered { work_id, account }),
        }
    }

    /// Without a note the next agent would not know the program, and its supervisor would end it. The next runner of a pod needs
    /// it if the program fills the memory.
    fn for_successor(&self, note: &Note) -> Vec<u8> {
        if self.supervisors.programs_outlive_agent() || self.pod.is_some() {
            serde_json::to_vec(note).unwrap_or_default()
        } else {
            Vec::new()
        }
    }
}

/// Whether the item reserves processors, memory or GPUs.
pub(super) fn reserves(item: &work::WorkItem) -> bool {
    milli(item.cpu) > 0 || item.memory_mib > 0 || !item.devices.is_empty()
}

/// The line by which a persistent program gets a task.
fn line(work_id: WorkId, attempt: u32, payload: &ExactJson) -> Vec<u8> {
    format!("{{\"id\":\"{work_id}\",\"attempt\":{attempt},\"payload\":{payload}}}\n").into_bytes()
}

fn start_of_reply(work_id: WorkId) -> Vec<u8> {
    format!("{{\"id\":\"{work_id}\"").into_bytes()
}

/// The result of an item on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ItemEnd {
    /// It is done with, well or not.
    Settled,
    /// This node had no room to begin it, and gave it back.
    NodeExhausted,
}

/// Executes an item: starts, runs and reports it. Returns when there is nothing left to do for it here.
pub(super) async fn carry_out(
    work_id: WorkId,
    item: work::WorkItem,
    place: Place,
    holding: Holding,
    runners: &Runners,
    reporter: &Reporter,
) -> ItemEnd {
    let slot = tokio::select! {
        slot = place.slot() => slot,
        cause = holding.stopped() => {
            give_up(work_id, &holding, cause, reporter).await;
            return ItemEnd::Settled;
        }
    };
    let Some(slot) = slot else {
        reporter.release(work_id, holding.token(), holding.until()).await;
        return ItemEnd::Settled;
    };
    // Hundreds of items may wait for a slot. Only those that have one need the memory of this large future.
    Box::pin(run_in_slot(work_id, item, slot, holding, runners, reporter)).await
}

async fn run_in_slot(
    work_id: WorkId,
    item: work::WorkItem,
    slot: Slot,
    holding: Holding,
    runners: &Runners,
    reporter: &Reporter,
) -> ItemEnd {
    if let Some(stand_in) = &runners.stand_in {
        return stand_in::run(&**stand_in, work_id, slot, holding, reporter).await;
    }
    let _watched = runners.supervisors.meter.watch(work_id, Arc::new(TaskAccount::of(&item)));
    let preparing = runners.expect_stream(&item);
    gpus::await_probe(&runners.gpu_access, &item).await;
    let checkpoint =
        match checkpoints::restore(work_id, &item, &holding, TaskContext { runners, reporter })
            .await
        {
            Ok(checkpoint) => checkpoint,
            Err(end) => return end,
        };
    let mut prepared =
        match prepare(work_id, item, reporter.now(), &holding, TaskContext { runners, reporter })
            .await
        {
            Ok(prepared) => prepared,
            Err(end) => return end,
        };
    prepared.attempt.checkpoint = checkpoint;
    runners.make_way_for(&prepared.item, slot.free_beside()).await;
    if !prepared.item.files.is_empty()
        && let Err(end) =
            Box::pin(builds::watch(&mut prepared, &holding, TaskContext { runners, reporter }))
                .await
    {
        return end;
    }
    // An attempt of a single item counts even if it ends its node at once, so the cluster must know of it before. Those
    // of runs do not count then.
    if prepared.item.run_id.is_none() {
        let has_begun = tokio::select! {
            has_begun = reporter.start(work_id, &holding) => has_begun,
            cause = holding.stopped() => {
                give_up(work_id, &holding, cause, reporter).await;
                false
            }
        };
        if !has_begun {
            runners.clear(prepared.note.outputs).await;
            return ItemEnd::Settled;
        }
    }
    drop(preparing);
    run(prepared, None, slot, holding, TaskContext { runners, reporter }).await
}

/// An item with its attempt.
pub(super) struct Prepared {
    pub(super) item: work::WorkItem,
    pub(super) attempt: Attempt,
    note: Note,
    secrets: TaskSecrets,
    /// They keep its input directories in the cache.
    pins: Vec<Arc<()>>,
}

/// Runs an attempt, or goes on with one that a batch has begun, and reports it.
pub(super) async fn run(
    mut prepared: Prepared,
    underway: Option<Underway>,
    slot: Slot,
    holding: Holding,
    context: TaskContext<'_>,
) -> ItemEnd {
    let _watched = underway.as_ref().and_then(|_| prepared.attempt.watch());
    let _in_use = context.runners.workspaces.pin(&prepared.note.workspaces);
    prepared.equip_resident(context.runners);
    let Prepared { item, attempt, note, .. } = &mut prepared;
    let work_id = note.work_id;
    tracing::debug!(%work_id, work_type = item.work_type, "attempt started");
    let deadline = holding.deadline(context.reporter.timing());
    let on_gpu = context.runners.gpu_tasks.begin(item);
    let uploads = Uploads::begin(note, attempt, &holding, context);
    let running = async {
        let keeps_runner = attempt.keeps_programs()
            && item.work_type == PAIR
            && item.config.get("payload").is_some();
        let stop = stop(work_id, item.run_id.is_some(), keeps_runner, &holding, context.reporter);
        match underway {
            None => process::run(attempt, deadline, stop).await,
            Some(underway) => underway.finish(attempt, deadline, stop).await,
        }
    };
    let finished = tokio::select! {
        // The supervisor gets the last renewal before it is left alone.
        biased;
        finished = running => finished,
        () = holding.left() => return ItemEnd::Settled,
    };
    let _handing_in = context.runners.expect_stream(item);
    let took = context.reporter.now().saturating_sub(attempt.begun);
    let is_of_test = item.work_type == PAIR && item.training.is_none();
    let kept_slot = if is_of_test && slot.has_long_pairs(took) {
        attempt.is_awaited = true;
        Some(slot)
    } else {
        // The run may have no more tasks at once than it has now, and this node would be idle until it hears of the result.
        attempt.is_awaited |= slot.leave(took);
        None
    };
    if let (Some(on_gpu), Some(has_failed)) = (on_gpu, finished.ending.has_failed()) {
        context.runners.gpu_tasks.end(on_gpu, item, has_failed);
    }
    uploads.finish(attempt, &finished).await;
    let report = pin!(report(prepared, finished, holding, context));
    match kept_slot {
        Some(slot) => slot.leave_after(took, report).await,
        None => report.await,
    }
}

impl Prepared {
    /// Remembers how the attempt ended, and hides its secrets.
    fn note_end(&self, finished: &mut Finished, runners: &Runners, now: Duration) {
        runners.warm.note(&self.item, Some(!matches!(finished.ending, Ending::Done { .. })), now);
        self.secrets.hide_in(finished);
    }

    /// The result of a task of a batch; `None` if there is more to do than to send it, and the task needs a [`report`].
    pub(super) fn short_result(
        &self,
        finished: &mut Finished,
        runners: &Runners,
        now: Duration,
    ) -> Option<ExactJson> {
        let is_done = matches!(finished.ending, Ending::Exited { code: 0 } | Ending::Done { .. });
        let is_plain = self.item.work_type == PROCESS
            && self.note.outputs.is_none()
            && result::find_file(&self.note, runners).is_none();
        (is_done && is_plain && finished.usage().is_none()).then(|| {
            self.note_end(finished, runners, now);
            finished.result()
        })
    }
}

/// Reports the end of an attempt that this agent has begun.
pub(super) async fn report(
    prepared: Prepared,
    mut finished: Finished,
    holding: Holding,
    context: TaskContext<'_>,
) -> ItemEnd {
    let result_file =
        result::read(&mut finished, &prepared.note, Some(&prepared.secrets), context).await;
    prepared.note_end(&mut finished, context.runners, context.reporter.now());
    let Prepared { item, attempt, note: Note { work_id, outputs, files, .. }, .. } = prepared;
    if let (Ending::NotStarted { .. }, Some(folder)) = (&finished.ending, &attempt.cwd)
        && !context.runners.folders.has(folder).await
    {
        // It has gone since the last look.
        context.runners.clear(outputs).await;
        return leave_to_others(work_id, folder, &holding, context).await;
    }
    if attempt.reply.is_some() && outputs.as_ref().is_some_and(Outputs::has_own_directory) {
        attempt.supervisors.end_idle(&attempt).await;
    }
    if let Some(error) = missing::program(&item, &finished)
        && context.reporter.decline(work_id, &holding, &error, true).await
    {
        context.runners.clear(outputs).await;
        return ItemEnd::Settled;
    }
    let is_pair = item.work_type == PAIR;
    let files = AttemptFiles { outputs, watched: files };
    let end = conclude(work_id, is_pair, &holding, &attempt, files, finished, context).await;
    result::remove(result_file).await;
    end
}

/// Gives an item back whose folder or secret this node lacks.
async fn leave_to_others(
    work_id: WorkId,
    folder: &str,
    holding: &Holding,
    context: TaskContext<'_>,
) -> ItemEnd {
    let has_room = context.runners.folders.note_lacking(folder);
    context.reporter.release(work_id, holding.token(), holding.until()).await;
    if has_room { ItemEnd::Settled } else { ItemEnd::NodeExhausted }
}

/// Goes on with a program that an earlier agent has started.
pub(super) async fn go_on(
    note: Note,
    returned: Returned,
    _slot: Slot,
    holding: Holding,
    runners: &Runners,
    reporter: &Reporter,
) -> ItemEnd {
    let _in_use = runners.workspaces.pin(&note.workspaces);
    let _inputs = runners.data.as_ref().map(|data| data.pin_inherited());
    let work_id = note.work_id;
    let mut attempt = runners.noted(&note);
    let _watched = attempt.watch();
    let uploads = Uploads::begin(&note, &mut attempt, &holding, TaskContext { runners, reporter });
    let secrets = TaskSecrets::read(&runners.secrets_dir, &note.secrets).await;
    let deadline = holding.deadline(reporter.timing());
    let stop = stop(work_id, note.is_of_run, false, &holding, reporter);
    let mut finished = tokio::select! {
        biased;
        finished = process::resume(&attempt, returned, deadline, stop) => finished,
        () = holding.left() => return ItemEnd::Settled,
    };
    let result_file = result::read(
        &mut finished,
        &note,
        secrets.as_ref().ok(),
        TaskContext { runners, reporter },
    )
    .await;
    uploads.finish(&mut attempt, &finished).await;
    match secrets {
        Ok(secrets) => secrets.hide_in(&mut finished),
        Err(fault) => {
            tracing::warn!(%work_id, fault, "hiding all texts of a result, since one may be a secret");
            secrets::hide_all_in(&mut finished);
        }
    }
    let is_pair = note.work_type == PAIR;
    let files = AttemptFiles { outputs: note.outputs, watched: note.files };
    let end = conclude(
        work_id,
        is_pair,
        &holding,
        &attempt,
        files,
        finished,
        TaskContext { runners, reporter },
    )
    .await;
    result::remove(result_file).await;
    end
}

/// Tells the cluster that the program has ended: the item can go elsewhere at once, and a cancelled one reserves nothing
/// any more.
pub(super) async fn give_up(work_id: WorkId, holding: &Holding, cause: Cause, reporter: &Reporter) {
    match cause {
        // The attempt did not fail, so it does not count.
        Cause::GivenBack | Cause::Succession | Cause::Lost | Cause::Cancelled => {
            let until = holding.until().min(reporter.now().saturating_add(FAREWELL_MAX));
            reporter.release(work_id, holding.token(), until).await;
        }
        Cause::LeaseEnds => reporter.release_later(work_id, holding.token()),
    }
}

/// Returns a program as an absolute path. A plain name is searched in `path`; any other path is used as it
/// is.
fn find_program(program: &Path, path: &str) -> Option<PathBuf> {
    let candidates: Vec<PathBuf> = if program.components().count() > 1 {
        vec![program.to_owned()]
    } else {
        std::env::split_paths(path).map(|directory| directory.join(program)).collect()
    };
    let found = candidates.into_iter().find(|candidate| candidate.is_file())?;
    std::path::absolute(found).ok()
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::{self, Part};
    use serde_json::json;

    use super::prepare::process_spec;
    use super::*;

    #[test]
    fn a_bad_config_names_its_field() {
        for (config, expected) in [
            (json!({}), "config: missing field `argv`"),
            (json!({ "argv": [] }), "config.argv must begin with a program"),
            (json!({ "argv": "ls" }), "config.argv: invalid type"),
            (json!({ "argv": ["ls", 3] }), "config.argv[1]: invalid type"),
            (json!({ "argv": ["ls"], "cwd": "." }), "config.cwd must be an absolute path"),
            (json!({ "argv": ["ls"], "shell": "sh" }), "config.shell: unknown field `shell`"),
            (json!({ "argv": ["ls"], "env": { "A": [1] } }), "config.env: A must be a text"),
            (json!([1]), "config"),
        ] {
            let error = process_spec(&ExactJson::of(&config)).unwrap_err();
            assert!(error.starts_with(expected), "{error:?} should begin with {expected:?}");
        }
        let good = json!({ "argv": ["ls", "-l"], "env": { "A": "=b" } });
        assert_eq!(process_spec(&ExactJson::of(&good)).unwrap().argv, ["ls", "-l"]);
    }

    #[test]
    fn a_process_is_held_to_the_bounds_of_every_door() {
        let processes = specs::cases().into_iter().filter(|(part, _, _)| *part == Part::Process);
        for (_, [_, fields], refused) in processes {
            let config = specs::with(json!({ "argv": ["x"] }), &fields);
            match (process_spec(&ExactJson::of(&config)), refused) {
                (Ok(_), None) => {}
                (Err(error), Some([_, field])) => {
                    assert!(error.starts_with(&format!("config.{field}")), "{field}: {error}");
                }
                (found, refused) => panic!("{fields}: {found:?} instead of {refused:?}"),
            }
        }
    }

    #[test]
    fn a_name_is_found_in_path_and_a_path_is_taken_as_it_is() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("runner");
        std::fs::write(&program, "").unwrap();
        let path = format!("/nonexistent:{}", directory.path().display());
        assert_eq!(find_program(Path::new("runner"), &path), Some(program.clone()));
        assert_eq!(find_program(&program, ""), Some(program));
        assert_eq!(find_program(Path::new("runner"), "/nonexistent"), None);
        assert_eq!(find_program(Path::new("/nonexistent/runner"), &path), None);
    }
}
