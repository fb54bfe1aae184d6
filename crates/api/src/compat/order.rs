//! A legacy start request, which names players and job types, together with the commands behind those names.

use std::num::NonZeroU32;

use axum::extract::State;
use ringrift_core::id::RunId;
use ringrift_core::limits::CONTESTANTS_MAX;
use ringrift_core::run::Braces;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_node::settings::config::LegacyPrograms;
use ringrift_trust::pin::digest_of;
use ringrift_wire::exact::{ExactJson, Fields};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::call::{optional, required};
use crate::AppState;
use crate::middleware::body::{self, JsonBody};
use crate::v1::runs;

/// The entry of `players` for all other names.
const ANY_PLAYER: &str = "*";

pub(super) struct LegacyOrder<'a> {
    pub(super) app: &'a AppState,
    pub(super) programs: &'a LegacyPrograms,
    /// The request with the legacy defaults.
    pub(super) fields: Fields,
}

impl<'a> LegacyOrder<'a> {
    pub(super) fn new(
        app: &'a AppState,
        programs: &'a LegacyPrograms,
        fields: Fields,
    ) -> Result<Self, Failure> {
        let mut order = Self { app, programs, fields };
        order.fields.retain(|_, value| !value.is_null());
        order.default_to(order.optional::<Fields>("payload")?.unwrap_or_default());
        if order.optional("dry_run")? == Some(true) {
            return Err(Failure::invalid("dry_run", "is not supported; no run was started"));
        }
        if let Some(key) = order.optional::<String>("config_key")? {
            let (board, players) = board_and_players(&key).ok_or_else(|| {
                Failure::invalid("config_key", format!("is {key:?}, not of the form hex8_2p"))
            })?;
            order.default_to(json!({ "board_type": board, "num_players": players }));
        }
        let board = order.optional("board")?.unwrap_or_else(|| "square8".to_owned());
        order.default_to(json!({ "board_type": board, "num_players": 2 }));
        let board = order.text("board_type")?;
        let players = order.count("num_players")?;
        order.default_to(json!({ "config_key": format!("{board}_{players}p") }));
        Ok(order)
    }

    /// Adds the fields that the request lacks.
    pub(super) fn default_to(&mut self, defaults: impl Serialize) {
        for (name, value) in ExactJson::of(&defaults).fields() {
            self.fields.entry(name).or_insert(value);
        }
    }

    pub(super) fn optional<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Failure> {
        optional(&self.fields, name)
    }

    pub(super) fn text(&self, name: &str) -> Result<String, Failure> {
        required(&self.fields, name)
    }

    pub(super) fn count(&self, name: &str) -> Result<u32, Failure> {
        required(&self.fields, name).map(NonZeroU32::get)
    }

    /// A number of games, rounded up to whole pairs.
    pub(super) fn pairs(&self, name: &str) -> Result<u32, Failure> {
        Ok(self.count(name)?.div_ceil(2))
    }

    /// An id that depends only on the request, so that a repeat finds its run.
    pub(super) fn stable_id(&self, kind: &str) -> Result<RunId, Failure> {
        let digest = digest_of(ExactJson::of(&self.fields).json().as_bytes());
        convert::id("run_id", &format!("{kind}-{}", hex::encode(&digest[..8])))
    }

    /// A part of the settings with the request's fields in its placeholders.
    pub(super) fn fill(&self, template: &impl Serialize) -> Value {
        fill(template, &self.fields)
    }

    /// The contestant that `field` of the request names.
    pub(super) fn player(&self, field: &str, name: &str) -> Result<Value, Failure> {
        let players = &self.programs.players;
        let template = players.get(name).or_else(|| players.get(ANY_PLAYER));
        let template = template.ok_or_else(|| unmapped(field, &format!("players.{name}")))?;
        let mut fields = self.fields.clone();
        fields.insert("name".to_owned(), ExactJson::of(name));
        let mut player = fill(template, &fields);
        player["name"] = name.into();
        Ok(player)
    }

    /// Completes the spec of a gauntlet or a tournament.
    pub(super) fn with_play(&self, mut spec: Value) -> Result<Value, Failure> {
        spec["play"] = self.fill(&self.programs.play);
        spec["resources"] = json!(self.programs.resources);
        for (legacy, native) in [("seed", "seed"), ("max_moves", "plies_max")] {
            if let Some(number) = self.optional::<u64>(legacy)? {
                spec["play"][native] = number.into();
            }
        }
        Ok(spec)
    }

    pub(super) fn tournament(
        &self,
        field: &str,
        names: &[String],
        pairs: u32,
    ) -> Result<Value, Failure> {
        if !(2..=CONTESTANTS_MAX).contains(&names.len()) {
            return Err(Failure::invalid(
                field,
                format!("must name 2 to {CONTESTANTS_MAX} players"),
            ));
        }
        let players: Result<Vec<_>, _> = names.iter().map(|it| self.player(field, it)).collect();
        self.with_play(json!({ "contestants": players?, "pairs": pairs }))
    }

    /// Submits as `POST /runs` does.
    pub(super) async fn submit(&self, id: &RunId, kind: &str, spec: Value) -> Result<(), Failure> {
        let body = native(&json!({ "run_id": id, "spec": { kind: spec } }))?;
        runs::submit(State(self.app.clone()), body).await.map(drop)
    }
}

/// A translated body as its handler takes it.
pub(super) fn native<T: DeserializeOwned>(body: &Value) -> Result<JsonBody<T>, Failure> {
    body::parse(body.to_string().as_bytes()).map(JsonBody)
}

pub(super) fn unmapped(field: &str, entry: &str) -> Failure {
    Failure::invalid(field, format!("needs the entry `{entry}` in the file of --legacy-programs"))
}

fn board_and_players(config_key: &str) -> Option<(&str, u32)> {
    let (board, players) = config_key.strip_suffix('p')?.rsplit_once('_')?;
    Some((board, players.parse().ok()?))
}

fn fill(template: &impl Serialize, fields: &Fields) -> Value {
    let (names, values): (Vec<_>, Vec<_>) =
        fields.iter().map(|(name, value)| (name.clone(), value.text())).unzip();
    let fill = |text: &str| Braces::Escaping.fill(text, &names, |at| values[at].as_str());
    ExactJson::of(template).map_strings(fill).rounded()
}
