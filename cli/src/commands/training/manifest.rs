//! `ringrift training manifest`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::queue::process::SECRET;
use ringrift_wire::manifest;
use serde_json::{Value, json};

use super::start::NewTraining;
use super::{import, python};
use crate::input::program::key_value;
use crate::output::{self, Failure};

/// The variables of all programs in a spec.
const ENVIRONMENTS: [&str; 5] =
    ["/initial/env", "/play/env", "/gate/play/env", "/prepare/env", "/train/env"];

#[derive(Debug, clap::Args)]
pub(crate) struct ManifestFlags {
    #[command(flatten)]
    new: NewTraining,
    /// The image of its pods.
    #[arg(long, required_unless_present = "pool", conflicts_with = "pool")]
    image: Option<String>,
    /// The RunnerPool that runs it.
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// The RunnerPool of the trainer [default: --pool].
    #[arg(long, value_name = "NAME")]
    train_pool: Option<String>,
    /// The RunnerPool of the step `prepare` [default: --pool].
    #[arg(long, value_name = "NAME")]
    prepare_pool: Option<String>,
    /// The namespace of the object.
    #[arg(short, long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    /// Label of the object, such as a cost centre. Can be repeated.
    #[arg(long = "object-label", value_name = "KEY=VALUE", value_parser = key_value)]
    object_labels: Vec<(String, String)>,
    /// The Secret that has a key for each --secret.
    #[arg(long, value_name = "NAME", default_value = "ringrift-secrets")]
    secrets_from: String,
}

pub(super) async fn run(
    client: &Client,
    flags: &ManifestFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut start = flags.new.read(client, false).await?.start;
    let spec = &mut start.spec;
    import::list_many_games(client, &mut spec.initial).await?;
    if python::file_of(spec).is_some() {
        python::forget_interpreter(spec);
    }
    let mut others = spec
        .initial
        .program
        .iter()
        .map(|it| it.resources)
        .chain(spec.gate.iter().map(|it| it.resources));
    if others.any(|it| it != spec.play.resources && it != Default::default()) {
        output::note(
            "warning: init and match run in the pods of play, with its resources; ask there for what they need",
        );
    }
    let mut object = manifest::training_object(&start.training_id, &start.queue, start.spec)
        .map_err(|error| Failure::usage(format!("cannot write a Training object: {error}")))?;
    manifest::put_budget(&mut object, start.budget);
    flags.choose_pods(&mut object["spec"])?;
    set(&mut object["metadata"], "namespace", flags.namespace.as_ref());
    if !flags.object_labels.is_empty() {
        object["metadata"]["labels"] = json!(BTreeMap::from_iter(flags.object_labels.clone()));
    }
    output::document(json, &object)
}

fn set(object: &mut Value, field: &str, value: Option<&String>) {
    if let Some(value) = value {
        object[field] = json!(value);
    }
}

impl ManifestFlags {
    fn choose_pods(&self, spec: &mut Value) -> Result<(), Failure> {
        let train_pool = self.train_pool.as_ref().or(self.pool.as_ref());
        let prepare_pool = self.prepare_pool.as_ref().or(self.pool.as_ref());
        let pool_of = |pointer: &str| match pointer.split('/').nth(1) {
            Some("train") => train_pool,
            Some("prepare") => prepare_pool,
            _ => self.pool.as_ref(),
        };
        set(spec, "image", self.image.as_ref());
        set(spec, "runnerPoolName", self.pool.as_ref());
        set(&mut spec["train"], "runnerPoolName", train_pool);
        if let Some(prepare) = spec.get_mut("prepare") {
            set(prepare, "runnerPoolName", prepare_pool);
        } else if self.prepare_pool.is_some() {
            return Err(Failure::usage("--prepare-pool needs a Training with prepare".to_owned()));
        }
        for (pointer, pool) in
            ["", "/prepare", "/train"].into_iter().filter_map(|it| Some((it, pool_of(it)?)))
        {
            let placement =
                spec.pointer_mut(pointer).and_then(|it| it.as_object_mut()?.remove("placement"));
            if placement.is_some_and(|it| it["nodeLabels"] != json!({})) {
                return Err(Failure::usage(format!(
                    "the pool {pool} chooses its nodes; move the labels into its nodeSelector"
                )));
            }
        }
        for pointer in ENVIRONMENTS {
            for variable in
                spec.pointer_mut(pointer).and_then(Value::as_array_mut).into_iter().flatten()
            {
                let Some(key) = variable["value"].as_str().and_then(|it| it.strip_prefix(SECRET))
                else {
                    continue;
                };
                if let Some(pool) = pool_of(pointer) {
                    return Err(Failure::usage(format!(
                        "the pool {pool} gives its pods their secrets; move {key} into its env, with valueFrom.secretKeyRef"
                    )));
                }
                *variable = json!({ "name": variable["name"], "valueFrom": { "secretKeyRef": { "name": self.secrets_from, "key": key } } });
            }
        }
        Ok(())
    }
}
