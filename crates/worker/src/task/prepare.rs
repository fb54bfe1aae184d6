//! Gets all that an attempt needs from its node: data, folder and secrets.

use std::sync::Arc;
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::process::ProcessSpec;
use ringrift_wire::work;

use super::attempt::index_of;
use super::{
    ItemEnd, Prepared, Runners, TaskContext, directory, give_up, leave_to_others, line, milli,
    provenance, start_of_reply,
};
use crate::data::{self, InputError, Outputs};
use crate::lease::Holding;
use crate::note::Note;
use crate::process::Attempt;
use crate::secrets::TaskSecrets;
use crate::usage::{Metered, Phase};

/// Creates the attempt with its data and its secrets. If this node cannot run it, the cluster has been told.
pub(crate) async fn prepare(
    work_id: WorkId,
    mut item: work::WorkItem,
    now: Duration,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<Prepared, ItemEnd> {
    if !data::is_used(&item) {
        return with_secrets(work_id, item, None, now, holding, context).await;
    }
    let folder = context.runners.spool.output_directory(work_id, holding.token());
    let user = context.runners.user.as_ref().map(|user| &user.numbers);
    let filling = async {
        context.runners.fill_rows(vec![&mut item]).await?;
        data::fill(&mut item, context.runners.data.as_deref(), folder, user).await
    };
    let filled = tokio::select! {
        filled = Box::pin(filling) => filled,
        cause = holding.stopped() => {
            give_up(work_id, holding, cause, context.reporter).await;
            return Err(ItemEnd::Settled);
        }
    };
    let (fault, retry) = match filled {
        // The time of the attempt begins when its inputs are there.
        Ok((outputs, pins)) => {
            if let Some(outputs) = &outputs {
                crate::curves::offer(&mut item, &outputs.folder);
            }
            let prepared = with_secrets(
                work_id,
                item,
                outputs.clone(),
                context.reporter.now(),
                holding,
                context,
            )
            .await;
            if prepared.is_err() {
                context.runners.clear(outputs).await;
            }
            return prepared.map(|prepared| Prepared { pins, ..prepared });
        }
        Err(InputError::NoRoom(cause)) => {
            tracing::warn!(%work_id, cause, "this node has no disk space for the data of a task; giving the item back");
            context.reporter.release(work_id, holding.token(), holding.until()).await;
            return Err(ItemEnd::NodeExhausted);
        }
        Err(InputError::Wrong(fault)) => (fault, false),
        Err(InputError::Unavailable(_))
            if !context.reporter.reaches_leader(work_id, holding).await =>
        {
            context.reporter.release_later(work_id, holding.token());
            return Err(ItemEnd::Settled);
        }
        Err(InputError::Unavailable(fault)) => (fault, true),
    };
    context.reporter.fail(work_id, holding, &fault, retry).await;
    Err(ItemEnd::Settled)
}

impl Prepared {
    /// Records what its program holds if that stays as a resident.
    pub(crate) fn equip_resident(&mut self, runners: &Runners) {
        if let Some(resident) = &mut self.attempt.residency {
            resident.gpu_milli = self.item.devices.iter().map(|it| milli(it.part)).sum();
            resident.devices = self.item.devices.iter().map(|reserved| reserved.device).collect();
            resident
                .pins
                .push(Arc::new((runners.workspaces.pin(&self.note.workspaces), self.pins.clone())));
        }
    }

    /// Prepares another task of the same persistent program. The caller has checked that it has no data of its own and reserves
    /// nothing. Such a program has a `cwd`, so no task has a temporary folder.
    pub(crate) fn again_for(
        &self,
        work_id: WorkId,
        item: work::WorkItem,
        token: &str,
        runners: &Runners,
    ) -> Self {
        let number = item.last_start().saturating_add(1);
        let index = self.note.index.and_then(|_| index_of(&item, &self.attempt.env));
        let note =
            Note { work_id, token: token.to_owned(), index, attempt: number, ..self.note.clone() };
        let attempt = Attempt {
            stdin: line(work_id, number, &item.config.get("payload").unwrap_or_default()),
            reply: Some(start_of_reply(work_id)),
            log: runners.spool.log_path(work_id, number),
            note: runners.for_successor(&note),
            echo: runners.echo(work_id, &item, &self.attempt.env),
            metered: note.account.clone().map(|account| Metered { work_id, account }),
            ..self.attempt.clone()
        };
        Self { item, attempt, note, secrets: self.secrets.clone(), pins: self.pins.clone() }
    }
}

async fn with_secrets(
    work_id: WorkId,
    item: work::WorkItem,
    outputs: Option<Outputs>,
    now: Duration,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<Prepared, ItemEnd> {
    context.runners.supervisors.meter.enter(work_id, Phase::Setup);
    let (mut attempt, note) =
        match context.runners.attempt(work_id, holding.token(), &item, outputs, now) {
            Ok(both) => both,
            Err(fault) => {
                context.reporter.fail(work_id, holding, &fault, false).await;
                return Err(ItemEnd::Settled);
            }
        };
    if let Some(folder) = &attempt.cwd
        && !context.runners.folders.had(folder, now).await
    {
        return Err(leave_to_others(work_id, folder, holding, context).await);
    }
    let fault = match TaskSecrets::read(&context.runners.secrets_dir, &note.secrets).await {
        Ok(secrets) => {
            secrets.put_into(&mut attempt);
            if crate::curves::is_trainer(&item)
                && let Some(outputs) = &note.outputs
                && let Err(error) = crate::curves::hide(&outputs.folder, &attempt.hidden)
            {
                let fault = format!("cannot record the secrets to hide in curves: {error}");
                context.reporter.fail(work_id, holding, &fault, true).await;
                return Err(ItemEnd::Settled);
            }
            let mut prepared = Prepared { item, attempt, note, secrets, pins: Vec::new() };
            if prepared.item.workspace_key.is_some() {
                prepared = Box::pin(directory::enter(prepared, holding, context)).await?;
            }
            provenance::record(&mut prepared, context).await;
            if let Some(key) = &prepared.item.reuse_key {
                prepared.attempt.reuse(key);
            }
            return Ok(prepared);
        }
        Err(fault) => fault,
    };
    // Only the tasks of Jobs stay away from nodes that lack their secrets.
    for secret in ringrift_spec::program::process::secrets(&attempt.env) {
        if item.run_id.is_some() && !context.runners.folders.has(secret).await {
            return Err(leave_to_others(work_id, secret, holding, context).await);
        }
    }
    context.reporter.fail(work_id, holding, &fault, true).await;
    Err(ItemEnd::Settled)
}

/// An agent of an older version may have accepted an invalid process.
pub(super) fn process_spec(config: &ExactJson) -> Result<ProcessSpec, String> {
    let named = |_error| {
        // This slower parser names the field at fault. It runs only after an error.
        let mut json = serde_json::Deserializer::from_str(config.json());
        serde_path_to_error::deserialize(&mut json).map_err(|error| {
            let path = error.path().to_string();
            let field = if path == "." { "config".to_owned() } else { format!("config.{path}") };
            format!("{field}: {}", error.into_inner())
        })
    };
    let spec = serde_json::from_str::<ProcessSpec>(config.json()).or_else(named)?;
    spec.check().map_err(|error| error.to_string())?;
    Ok(spec)
}
