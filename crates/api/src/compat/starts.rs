//! The legacy start requests that reply at once. Each becomes a run, a Training or an Optimization.

use axum::Json;
use axum::extract::{FromRef, State};
use ringrift_core::id::RunId;
use ringrift_core::limits::CONTESTANTS_MAX;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::doctor::NODE_LABEL;
use serde_json::{Value, json};

use super::call::required;
use super::order::{LegacyOrder, native, unmapped};
use super::tournament;
use crate::v1::runs;

pub(super) async fn tournament(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "games_per_pairing": 2 }));
    let names: Vec<String> = required(&order.fields, "agent_ids")?;
    let mut spec = order.tournament("agent_ids", &names, order.pairs("games_per_pairing")?)?;
    spec["job_id"] = json!(order.optional::<String>("job_id")?);
    let Json(state) =
        tournament::start(State(FromRef::from_ref(order.app)), native(&spec)?).await?;
    Ok(json!(state))
}

pub(super) async fn ssh_tournament(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "tiers": "D1-D10", "games_per_matchup": 50, "hosts": [] }));
    let names = tiers(&order.text("tiers")?);
    let mut spec = order.tournament("tiers", &names, order.pairs("games_per_matchup")?)?;
    spec["job_id"] = json!(order.optional::<String>("run_id")?.filter(|id| !id.is_empty()));
    let hosts: Vec<String> = match order.text("hosts") {
        Ok(list) => listed(&list).map(str::to_owned).collect(),
        Err(_) => required(&order.fields, "hosts")?,
    };
    let body = native(&json!({ "hosts": hosts, "tournament": spec }))?;
    let Json(state) = tournament::ssh_start(State(FromRef::from_ref(order.app)), body).await?;
    order.default_to(json!({ "run_id": state.job_id }));
    order.default_to(state);
    Ok(json!({ "success": true, "job": order.fields }))
}

fn listed(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|word| !word.is_empty())
}

/// `D1-D3,D7` is D1, D2, D3 and D7.
fn tiers(list: &str) -> Vec<String> {
    let number = |tier: &str| tier.trim().strip_prefix(['D', 'd'])?.parse::<u8>().ok();
    let expand = |word: &str| {
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        match number(first).zip(number(last)) {
            Some((first, last)) => (first..=last).map(|tier| format!("D{tier}")).collect(),
            None => vec![word.to_owned()],
        }
    };
    // One more than a tournament accepts, so that it refuses the list.
    listed(list).flat_map(expand).take(CONTESTANTS_MAX + 1).collect()
}

pub(super) async fn abtest(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "target_games": 100 }));
    let player = |field| order.player(field, &order.text(field)?);
    let players = [player("model_a")?, player("model_b")?];
    let spec = json!({ "contestants": players, "pairs": order.pairs("target_games")? });
    let name = order.text("name")?;
    let id = order.stable_id("abtest")?;
    order.submit(&id, "tournament", order.with_play(spec)?).await?;
    let message = format!("the cluster plays the games of {name}");
    Ok(json!({ "test_id": id, "status": "created", "message": message }))
}

/// Two candidates meet in each duel.
pub(super) async fn cmaes(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "generations": 100, "population_size": 20, "games_per_eval": 50 }));
    let template = order.programs.optimization.as_ref();
    let mut spec = order.fill(template.ok_or_else(|| unmapped("body", "optimization"))?);
    let duels = order.pairs("population_size")?;
    let pairs = order.pairs("games_per_eval")?;
    spec["method"] = "cmaes".into();
    spec["duels"] = duels.into();
    spec["pairs_per_duel"] = pairs.into();
    spec["pairs"] = order.count("generations")?.saturating_mul(duels).saturating_mul(pairs).into();
    start_loop(&order, "optimization", spec).await
}

pub(super) async fn improvement(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "max_iterations": 50, "games_per_iteration": 1_000 }));
    let template = order.programs.training.as_ref().ok_or_else(|| unmapped("body", "training"))?;
    let mut spec = order.fill(template);
    let games = order.count("games_per_iteration")?;
    spec["generations"] = order.count("max_iterations")?.into();
    spec["generation"]["games"] = games.into();
    spec["generation"]["games_per_shard"] =
        template.generation.games_per_shard.map(|it| it.min(games)).into();
    start_loop(&order, "training", spec).await
}

async fn start_loop(order: &LegacyOrder<'_>, kind: &str, spec: Value) -> Result<Value, Failure> {
    let id = runs::id_or_new("job_id", order.optional("job_id")?, kind)?;
    order.submit(&id, kind, spec).await?;
    let workers: Vec<_> = order
        .app
        .requests
        .view_own(|machine| machine.capacities().map(|(node, _, _)| node.to_string()).collect())?;
    Ok(json!({ "success": true, "job_id": id, "workers": workers, "config": order.fields }))
}

/// A legacy training is one program, not a loop.
pub(super) async fn training(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "job_type": "nnue" }));
    job(order).await
}

pub(super) async fn job(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    let id = submit_job(&mut order, "job_type", None).await?;
    let state = runs::submitted(&order.app.requests, &id, convert::job::state)?;
    Ok(json!({
        "success": true,
        "job_id": id,
        "job_type": order.text("job_type")?,
        "status": state.job.status,
        "worker": state.job.assigned_to,
        "message": state.message,
    }))
}

/// A relay command becomes a Job that only its target can claim.
pub(super) async fn on_node(mut order: LegacyOrder<'_>) -> Result<Value, Failure> {
    order.default_to(json!({ "job_type": "selfplay", "engine_mode": "mixed" }));
    let field = if order.text("type")? == "start_job" { "job_type" } else { "type" };
    let node = order.text("target_node_id")?;
    let id = submit_job(&mut order, field, Some(node)).await?;
    Ok(json!({ "success": true, "id": id }))
}

/// A new id begins with the job type, by which lists are filtered.
async fn submit_job(
    order: &mut LegacyOrder<'_>,
    field: &str,
    node: Option<String>,
) -> Result<RunId, Failure> {
    let name = order.text(field)?;
    let template = order.programs.jobs.get(&name);
    let template = template.ok_or_else(|| unmapped(field, &format!("jobs.{name}")))?;
    let id = runs::id_or_new("job_id", order.optional("job_id")?, &name)?;
    order.default_to(json!({ "job_id": id, "engine_mode": "heuristic-only", "total_games": 0 }));
    let mut spec = order.fill(template);
    if let Some(node) = node {
        spec["labels"][NODE_LABEL] = node.into();
    }
    order.submit(&id, "job", spec).await?;
    Ok(id)
}

#[cfg(test)]
mod tests {
    #[test]
    fn ranges_of_tiers_are_expanded() {
        assert_eq!(super::tiers("D1-D3, d7,net-4,"), ["D1", "D2", "D3", "D7", "net-4"]);
    }
}
