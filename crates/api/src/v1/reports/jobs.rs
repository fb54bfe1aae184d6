//! Reads all tasks of a Job for its page and its CSV file, on a copy and off the request threads.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_consensus::aside;
use ringrift_core::id::RunId;
use ringrift_core::limits::{PAGED_RESULT_BYTES_MAX, TASK_ENDS_BYTES_MAX};
use ringrift_core::machine::Machine;
use ringrift_core::run::RunSpec;
use ringrift_core::run::stored::StoredResult;
use ringrift_core::run::tasks::{TaskEnd, Tasks};
use ringrift_core::time::Moment;
use ringrift_net::peers::REPLY_BYTES_MAX;
use ringrift_node::requests::Requests;
use ringrift_node::requests::failure::Failure;
use ringrift_web::survey::{EndedTasks, Sort, Survey};
use ringrift_wire::exact::ExactJson;
use ringrift_wire::problem::Code;
use ringrift_wire::spreadsheet::guarded;
use ringrift_wire::task::columns::COLUMNS_MAX;

use super::unwritten;
use crate::AppState;
use crate::v1::stored::{self, JobBlobs};

/// A Job with at most these bytes of ended tasks takes milliseconds, and is read for each request.
const SMALL_BYTES_MAX: u64 = 256 * 1024;
/// Cached surveys of larger Jobs. One of a million tasks has 4 MB.
const CACHED_MAX: usize = 16;
/// An active Job is read again after this multiple of the time that it took, so its surveys cost a twentieth of a CPU.
const PAUSE_FACTOR: u32 = 19;

/// Orders the copies of a Job. One that lacks blobs is outdated once any of them is back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    of_run: u64,
    missing_blobs: Reverse<usize>,
}

/// A Job at one moment.
#[derive(Clone)]
pub(crate) struct JobCopy {
    /// A deleted run's id can be used again, so this includes the time of submission.
    identity: (RunId, Moment),
    version: Version,
    pub(super) ended: Arc<EndedTasks>,
}

impl JobCopy {
    /// `None` if there is no such Job.
    pub(crate) fn of(machine: &Machine, id: &RunId) -> Option<Self> {
        let run = machine.run(id)?;
        let RunSpec::Job(spec) = &run.spec else { return None };
        let ended = EndedTasks {
            tasks: run.ledger.tasks.clone(),
            parameters: spec.task.each.clone(),
            ..EndedTasks::default()
        };
        Some(Self {
            identity: (id.clone(), run.submitted),
            version: Version { of_run: run.version, missing_blobs: Reverse(0) },
            ended: Arc::new(ended),
        })
    }

    fn is_small(&self) -> bool {
        let EndedTasks { tasks, parameters, .. } = &*self.ended;
        tasks.bytes <= SMALL_BYTES_MAX
            && parameters.stored.is_none()
            && !tasks.done.values().any(|end| stored_result(end).is_some())
    }

    /// Fetches the stored rows of these tasks, or of all ended ones, and as many bytes of their stored results as a
    /// replica could hold itself.
    pub(super) async fn with_blobs(
        mut self,
        app: &AppState,
        tasks: Option<Vec<u32>>,
    ) -> Result<Self, Failure> {
        let ended = Arc::clone(&self.ended);
        let search = stored::blocking(move || {
            let Tasks { done, failed, .. } = &ended.tasks;
            let table = &ended.parameters.stored;
            let mut rows = BTreeMap::new();
            let mut results = BTreeSet::new();
            let mut room = TASK_ENDS_BYTES_MAX;
            let mut has_stored = table.is_some();
            for index in tasks.unwrap_or_else(|| done.keys().chain(failed.keys()).collect()) {
                rows.extend(table.as_ref().and_then(|it| Some((it.locate(index)?.0, index))));
                let Some(result) = done.get(&index).and_then(stored_result) else { continue };
                has_stored = true;
                if result.bytes <= room.min(PAGED_RESULT_BYTES_MAX) {
                    room -= result.bytes;
                    results.insert(result.blob);
                }
            }
            Ok(has_stored.then_some((rows, results)))
        });
        let Some((rows, results)) = search.await? else { return Ok(self) };
        let mut blobs = JobBlobs::new(self.ended.parameters.clone());
        let wanted = rows.len() + results.len();
        // A blob that cannot be fetched leaves gaps, which the reader of its values notes.
        blobs.fetch_results(app, results).await.ok();
        for index in rows.into_values() {
            blobs.fetch_row(app, index).await.ok();
        }
        self.version.missing_blobs = Reverse(wanted - blobs.fetched());
        Arc::make_mut(&mut self.ended).stored = Some(Arc::new(blobs));
        Ok(self)
    }
}

fn stored_result(end: &TaskEnd) -> Option<StoredResult> {
    StoredResult::in_record(&end.text)
}

#[derive(Clone)]
struct CachedSurvey {
    key: ((RunId, Moment), Sort),
    version: Version,
    renew_at: Duration,
    /// Allows one renewal in the background. Its fetches can be slow, so they do not hold the turn.
    renewing: Arc<tokio::sync::Mutex<()>>,
    survey: Arc<Survey>,
}

/// The latest surveys of large Jobs.
#[derive(Clone, Default)]
pub(crate) struct Surveys {
    cached: Arc<Mutex<VecDeque<CachedSurvey>>>,
    /// Allows one long pass at a time. [`Requests::compute`] would make all other pages wait for it.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Surveys {
    /// A caller that `may_lag` gets an older survey at once, while the next one is made in the background.
    pub(super) async fn get(
        &self,
        app: &AppState,
        job: JobCopy,
        sort: Sort,
        may_lag: bool,
    ) -> Result<Arc<Survey>, Failure> {
        if job.is_small() {
            return app.requests.compute(move || Arc::new(Survey::of(&job.ended, sort))).await;
        }
        let known = self.find(&job, &sort);
        let version = job.version;
        let renewal = self.clone().fetch_and_renew(app.clone(), job, sort);
        let Some(known) = known.filter(|it| may_lag || it.version >= version) else {
            return renewal.await;
        };
        if known.version < version
            && app.requests.clock.monotonic() >= known.renew_at
            && let Ok(place) = known.renewing.try_lock_owned()
        {
            tokio::spawn(async move { (renewal.await, drop(place)).0 });
        }
        Ok(known.survey)
    }

    /// All results by index, as `ringrift results --csv` prints them.
    pub(crate) async fn csv(&self, app: &AppState, job: JobCopy) -> Result<Vec<u8>, Failure> {
        let survey = self.get(app, job.clone(), Sort::default(), false).await?;
        let job = job.with_blobs(app, None).await?;
        self.in_turn(move || write_csv(&job, &survey)).await?
    }

    async fn fetch_and_renew(
        self,
        app: AppState,
        job: JobCopy,
        sort: Sort,
    ) -> Result<Arc<Survey>, Failure> {
        let job = job.with_blobs(&app, None).await?;
        let surveys = self.clone();
        self.in_turn(move || surveys.renew(&app.requests, &job, sort)).await
    }

    /// The turn stays with the work if the browser leaves.
    async fn in_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let turn = Arc::clone(&self.turn).lock_owned().await;
        aside(move || (work(), drop(turn)).0).await.map_err(unwritten)
    }

    fn renew(&self, requests: &Requests, job: &JobCopy, sort: Sort) -> Arc<Survey> {
        // Another request may have made it while this one waited.
        if let Some(known) = self.find(job, &sort).filter(|it| it.version >= job.version) {
            return known.survey;
        }
        let key = (job.identity.clone(), sort.clone());
        let began = requests.clock.monotonic();
        let survey = Arc::new(Survey::of(&job.ended, sort));
        let now = requests.clock.monotonic();
        let renew_at = now + now.saturating_sub(began) * PAUSE_FACTOR;
        let mut cached = self.cached();
        cached.retain(|it| it.key != key);
        cached.push_front(CachedSurvey {
            key,
            version: job.version,
            renew_at,
            renewing: Arc::default(),
            survey: Arc::clone(&survey),
        });
        cached.truncate(CACHED_MAX);
        survey
    }

    fn find(&self, job: &JobCopy, sort: &Sort) -> Option<CachedSurvey> {
        self.cached().iter().find(|it| it.key.0 == job.identity && it.key.1 == *sort).cloned()
    }

    fn cached(&self) -> MutexGuard<'_, VecDeque<CachedSurvey>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn write_csv(job: &JobCopy, survey: &Survey) -> Result<Vec<u8>, Failure> {
    let too_large = |limit: String, flag: &str| {
        let id = &job.identity.0;
        let text = format!(
            "the results have more than {limit}, too much for a download; use `ringrift results {id} {flag}`"
        );
        Failure::problem(Code::InvalidValue, text)
    };
    if survey.has_more_columns {
        return Err(too_large(format!("{COLUMNS_MAX} columns"), "--json"));
    }
    let rows = job.ended.rows().map(|(_, row)| {
        let cell = |name: &String| row.get(name).map(ExactJson::text).unwrap_or_default();
        Vec::from_iter(survey.header.iter().map(cell))
    });
    let mut file = csv::Writer::from_writer(Vec::new());
    for cells in [survey.header.clone()].into_iter().chain(rows) {
        file.write_record(cells.iter().map(|cell| guarded(cell).into_owned()))
            .map_err(unwritten)?;
        file.flush().map_err(unwritten)?;
        // An agent without a replica could not pass more on.
        if file.get_ref().len() > REPLY_BYTES_MAX {
            return Err(too_large(format!("{} MiB", REPLY_BYTES_MAX >> 20), "--csv"));
        }
    }
    if job.ended.is_partial() || survey.is_partial {
        let text = format!(
            "some values are too large for this download, or unavailable; use `ringrift results {} --csv`",
            job.identity.0
        );
        return Err(Failure::problem(Code::InvalidValue, text));
    }
    file.into_inner().map_err(unwritten)
}
