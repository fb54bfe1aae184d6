//! The commands behind the names that requests of the legacy orchestrator use.

use std::collections::BTreeMap;
use std::path::Path;

use ringrift_wire::optimization::{OptimizationSpec, TunedEngine};
use ringrift_wire::run::{JobSpec, Play};
use ringrift_wire::training::TrainingSpec;
use ringrift_wire::work::Resources;
use serde::Deserialize;

use super::{ConfigError, setting};

/// The file of `--legacy-programs`. In its texts, `{field}` stands for that field of a request.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LegacyPrograms {
    /// By model, agent or tier. `*` matches any other name.
    pub players: BTreeMap<String, TunedEngine>,
    /// How their games are played.
    pub play: Play,
    /// Resources that each pair reserves.
    pub resources: Resources,
    /// By job type or relay command.
    pub jobs: BTreeMap<String, JobSpec>,
    /// For `/cmaes/start`.
    pub optimization: Option<OptimizationSpec>,
    /// For `/improvement/start`.
    pub training: Option<TrainingSpec>,
}

/// `None` without `--legacy-api`.
pub(super) fn programs(
    is_enabled: bool,
    file: Option<&Path>,
) -> Result<Option<Box<LegacyPrograms>>, ConfigError> {
    let Some(file) = file else { return Ok(is_enabled.then(Box::default)) };
    if !is_enabled {
        return Err(setting("--legacy-programs", "needs --legacy-api"));
    }
    read(file).map(Some).map_err(|error| {
        setting("--legacy-programs", format!("cannot use {}: {error}", file.display()))
    })
}

fn read(file: &Path) -> anyhow::Result<Box<LegacyPrograms>> {
    let yaml: serde_json::Value = serde_saphyr::from_str(&std::fs::read_to_string(file)?)?;
    let json = yaml.to_string();
    Ok(serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(&json))?)
}
