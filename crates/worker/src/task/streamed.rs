//! The result of a streaming player. Only the player knows which games it has handed in, and which models played them.

use ringrift_spec::limits::SHARD_MODELS_MAX;
use ringrift_spec::training::children::{MODELS_FIELD, model_numbers};
use ringrift_wire::exact::ExactJson;
use serde_json::Value;

/// Enough to recognise a wrong value.
const EXCERPT_CHARS: usize = 100;

/// Refuses a result from which the Training could not record the shard.
pub(super) fn checked(result: ExactJson) -> Result<ExactJson, String> {
    let field = |name| result.get(name).map_or(Value::Null, |value| value.rounded());
    let games = field("games");
    if !games.as_f64().is_some_and(is_count) {
        return Err(format!(
            r#"a streaming player must report the number of "games" in its shard, from 1 to {}, not {}"#,
            u32::MAX,
            excerpt(&games)
        ));
    }
    let models = field(MODELS_FIELD);
    if model_numbers(&models).is_none() {
        return Err(format!(
            r#"a streaming player must report the 1 to {SHARD_MODELS_MAX} models that have played its shard, each by the model_name of a task, as in "{MODELS_FIELD}": ["g6", "g7"], not {}"#,
            excerpt(&models)
        ));
    }
    Ok(result)
}

fn is_count(games: f64) -> bool {
    games.fract() == 0.0 && (1.0..=f64::from(u32::MAX)).contains(&games)
}

fn excerpt(value: &Value) -> String {
    value.to_string().chars().take(EXCERPT_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_streamed_shard_needs_its_games_and_its_models() {
        let check = |result| checked(ExactJson::of(&result)).map(drop);
        assert_eq!(check(json!({ "games": 3, "models": ["g7", "g6", "g7"] })), Ok(()));
        for games in [json!(null), json!(0), json!(2.5), json!(1_000_000_000_000_u64)] {
            let error = check(json!({ "games": games, "models": ["g7"] })).unwrap_err();
            assert!(error.ends_with(&format!("not {games}")), "{error}");
        }
        for models in [json!(null), json!([]), json!("g7"), json!([7]), json!(["/data/3f9c"])] {
            let error = check(json!({ "games": 3, "models": models })).unwrap_err();
            assert!(error.ends_with(&format!("not {models}")), "{error}");
        }
    }
}
