//! The models and games that a Training begins with.

use axum::Json;
use axum::extract::State;
use ringrift_blobs::data::DataError;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataWord, UploadUsage};
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::training::{Initial, TrainingChange, TrainingSpec};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{caller, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::training::{ImportPlan, StartTraining};

use super::{isolation, training_specs};
use crate::AppState;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// Refuses a start as `POST /trainings` would after the upload of its model and games. It changes nothing.
#[utoipa::path(
    post, path = "/imports/check", operation_id = "import_check", tag = "trainings",
    request_body = ImportPlan,
    responses((status = 200, body = ImportPlan), (status = "default", body = Problem))
)]
pub(crate) async fn check(
    State(app): State<AppState>,
    JsonBody(plan): JsonBody<ImportPlan>,
) -> Answer<ImportPlan> {
    let StartTraining { training_id, queue, budget: _, spec } = plan.start.clone();
    let id: RunId = convert::id("training_id", &training_id)?;
    let queue: QueueName = convert::id("queue", &queue)?;
    let mut spec = training_specs::admitted(&app, &id, spec).await?;
    let checked = app.requests.view(|machine| {
        if let Some(caller) = caller::current() {
            let change = TrainingChange::Start {
                queue: queue.clone(),
                spec: spec.clone().into(),
                owner: None,
            };
            let start = Command::ChangeTraining { training: id.clone(), change };
            let allowed = machine.check_rights(&caller, &start);
            allowed.map_err(|text| Failure::problem(Code::Forbidden, text))?;
        }
        if let Some(known) = machine.trainings().get(&id) {
            take_imports(&mut spec, known.spec_at(0));
        }
        let is_new = machine.check_start(&id, &queue, &spec, None)?.is_some();
        if !is_new {
            return Ok(());
        }
        check_digests(machine, &spec)?;
        check_room(machine, &plan)
    });
    checked.await??;
    Ok(Json(plan))
}

/// The files may be those with which the Training has started.
fn take_imports(spec: &mut TrainingSpec, first: &TrainingSpec) {
    if let (Initial::Model(own), Initial::Model(model)) = (&mut spec.initial, &first.initial) {
        *own = *model;
    }
    spec.initial_state = spec.initial_state.map(|own| first.initial_state.unwrap_or(own));
    if let (Some(own), Some(imported)) = (&mut spec.imported, &first.imported)
        && imported.shards.len() == own.shards.len()
    {
        own.shards.clone_from(&imported.shards);
    }
}

fn check_digests(machine: &Machine, spec: &TrainingSpec) -> Result<(), Failure> {
    let words = spec.data_words().unwrap_or_default();
    let shards = spec.imported.iter().flat_map(|imported| imported.shards.iter().copied());
    let mut named = words.iter().filter_map(DataWord::blob).chain(shards);
    match named.find(|id| *id != BlobId([0; 32]) && !machine.catalog().blobs().contains_key(id)) {
        Some(unknown) => Err(Failure::invalid("data", DataError::Unknown(unknown).to_string())),
        None => Ok(()),
    }
}

fn check_room(machine: &Machine, plan: &ImportPlan) -> Result<(), Failure> {
    let refuse = |room: String| {
        let ImportPlan { uploads, bytes, .. } = plan;
        Failure::invalid(
            "spec.initial",
            format!("has {uploads} uploads with {bytes} bytes, but {room}"),
        )
    };
    if plan.uploads > machine.room_for_blobs() {
        return Err(refuse(format!("the cluster has room for {} blobs", machine.room_for_blobs())));
    }
    let Some(queue) = isolation::own_queue() else { return Ok(()) };
    let UploadUsage { blobs, bytes, bytes_max } = machine.catalog().usage(&queue);
    let blobs_left = limits::QUEUE_UPLOADS_MAX.saturating_sub(blobs);
    let bytes_left = bytes_max.saturating_sub(bytes);
    if plan.uploads > blobs_left || plan.bytes > bytes_left {
        return Err(refuse(format!(
            "the quota of the queue {queue} has room for {blobs_left} blobs and {bytes_left} bytes"
        )));
    }
    Ok(())
}
