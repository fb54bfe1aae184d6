//! Turns the config of an item into the command, environment and input of an attempt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_spec::program::work_type::{PAIR, PROCESS};
use ringrift_supervisor::Echo;
use ringrift_wire::process::ProcessSpec;
use ringrift_wire::work;

use super::prepare::process_spec;
use super::{Runners, line, milli, pair_batch, reserves, result, returns, start_of_reply};
use crate::data::Outputs;
use crate::gpus::GpuAccess;
use crate::note::Note;
use crate::process::{Attempt, Interruption};
use crate::usage::TaskAccount;
use crate::{games, secrets, threads};

/// A Job with this variable would like to reply with bytes.
const BYTES_VARIABLE: &str = "BYTES_OF_RINGRIFT";

/// The index that a task is told.
pub(super) fn index_of(item: &work::WorkItem, env: &BTreeMap<String, String>) -> Option<u32> {
    if let Some(index) = env.get("RINGRIFT_INDEX") {
        return index.parse().ok();
    }
    let payload = item.config.get("payload")?;
    // A parameter may have taken the name.
    payload.get("task.index").or_else(|| payload.get("index"))?.json().parse().ok()
}

impl Runners {
    /// The program of an item, and its standard input. The program is persistent if it has a payload.
    fn program(
        &self,
        work_id: WorkId,
        item: &work::WorkItem,
    ) -> Result<(ProcessSpec, Vec<u8>), String> {
        let task = |process: &ProcessSpec| {
            Some(line(work_id, item.last_start().saturating_add(1), process.payload.as_ref()?))
        };
        // The user's own game runner is a persistent program.
        let is_of_own_runner = item.work_type == PAIR && item.config.get("payload").is_some();
        let work_type = if is_of_own_runner { PROCESS } else { item.work_type.as_str() };
        match (work_type, &self.match_program) {
            (PROCESS, _) => {
                let process = process_spec(&item.config)?;
                let stdin = task(&process).unwrap_or_default();
                Ok((process, stdin))
            }
            (PAIR, Some(program)) => {
                let process = games::for_chess(program, item)?;
                let stdin = task(&process).unwrap_or_else(|| item.config.to_string().into_bytes());
                Ok((process, games::bounded(stdin)?))
            }
            (other, _) => Err(format!("work_type: this node cannot run {other:?}")),
        }
    }

    /// Creates the attempt of an item, and its note. An error names the field at fault. [`super::Prepared::again_for`] must set
    /// each field that differs between the tasks of a persistent program.
    pub(super) fn attempt(
        &self,
        work_id: WorkId,
        token: &str,
        item: &work::WorkItem,
        outputs: Option<Outputs>,
        now: Duration,
    ) -> Result<(Attempt, Note), String> {
        let timeout = Duration::try_from_secs_f64(item.timeout_seconds)
            .map_err(|error| format!("timeout_seconds: {error}"))?;
        let (
            ProcessSpec {
                argv,
                env: asked,
                cwd,
                payload,
                retry_on,
                on_disconnect,
                grace_seconds,
                sigterm,
                processes,
                ..
            },
            stdin,
        ) = self.program(work_id, item)?;
        let mut env = self.environment.clone();
        env.extend(asked);
        threads::limit(&mut env, threads::share_of_rank(milli(item.cpu), processes));
        let reply = payload.map(|_| start_of_reply(work_id));
        let cwd = cwd.or_else(|| self.pod.as_ref()?.folder.clone());
        // A persistent program has many items, one after the other.
        if reply.is_none() {
            env.extend(self.variables_of_task(work_id, token, item));
        }
        self.gpu_access
            .borrow()
            .as_ref()
            .unwrap_or(&GpuAccess::default())
            .grant(&item.devices, &mut env);
        let note = Note {
            work_id,
            token: token.to_owned(),
            work_type: item.work_type.clone(),
            is_of_run: item.run_id.is_some(),
            index: if item.work_type == PROCESS { index_of(item, &env) } else { None },
            run_of_bytes: self.offer_bytes(item, &mut env),
            attempt: item.last_start().saturating_add(1),
            timeout,
            begun: now,
            scratch: cwd.is_none().then(|| self.spool.attempt_directory(work_id, token)),
            is_persistent: reply.is_some(),
            interruption: Interruption { on_disconnect, grace_seconds, sigterm },
            retry_on,
            secrets: secrets::names(&env),
            files: None,
            workspaces: Vec::new(),
            training: item.training.clone(),
            account: Some(Arc::new(TaskAccount::of(item))),
            seats: returns::seats(item),
            batch: pair_batch::seats(item),
            outputs,
        };
        let memory_mib = item.memory_mib;
        let cpu_milli = milli(item.cpu);
        let user = self.user.as_ref().map(|user| user.numbers.clone());
        let attempt = Attempt {
            argv,
            echo: self.echo(work_id, item, &env),
            env: Arc::new(env),
            cwd,
            stdin,
            reply,
            memory_mib,
            cpu_milli,
            ranks: processes,
            user,
            is_awaited: reserves(item),
            ..self.noted(&note)
        };
        Ok((attempt, note))
    }

    /// Names a task in the log of its pod.
    pub(super) fn echo(
        &self,
        work_id: WorkId,
        item: &work::WorkItem,
        env: &BTreeMap<String, String>,
    ) -> Option<Echo> {
        let is_json = self.pod.as_ref()?.logs_json;
        let run = item.run_id.as_deref().unwrap_or_default();
        let index = index_of(item, env);
        // Ids need no escaping.
        let prefix = if is_json {
            let index = index.map(|it| format!(r#""index":"{it}","#)).unwrap_or_default();
            format!(
                r#"{{"level":"INFO","message":"output of a task","work_id":"{work_id}","run":"{run}",{index}"#
            )
        } else {
            format!("{run}{} {work_id} ", index.map(|it| format!("/{it}")).unwrap_or_default())
        };
        Some(Echo {
            prefix,
            is_json,
            has_stdout: item.work_type != PAIR || item.config.get("payload").is_some(),
        })
    }

    /// Tells a runner of Python functions that it may reply with bytes. Returns the run in that case.
    fn offer_bytes(
        &self,
        item: &work::WorkItem,
        env: &mut BTreeMap<String, String>,
    ) -> Option<String> {
        // A cluster that sends no `source` would not retain their blobs.
        if item.source.is_none() || self.data.is_none() {
            return None;
        }
        "accepted".clone_into(env.get_mut(BYTES_VARIABLE)?);
        item.run_id.clone()
    }

    fn variables_of_task(
        &self,
        work_id: WorkId,
        token: &str,
        item: &work::WorkItem,
    ) -> [(String, String); 4] {
        [
            ("RINGRIFT_WORK_ID", work_id.to_string()),
            ("RINGRIFT_ATTEMPT", item.last_start().saturating_add(1).to_string()),
            ("RINGRIFT_TOKEN", token.to_owned()),
            (
                result::VARIABLE,
                self.spool.result_file(work_id, token).to_string_lossy().into_owned(),
            ),
        ]
        .map(|(name, value)| (name.to_owned(), value))
    }
}
