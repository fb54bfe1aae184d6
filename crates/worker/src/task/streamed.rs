//! The result of a streaming player. Only the player knows which games it has handed in, and which models played them.

use ringrift_spec::limits::SHARD_MODELS_MAX;
use ringrift_spec::training::children::{MODELS_FIELD, model_numbers};
use ringrift_wire::exact::ExactJson;

/// Refuses a result from which the Training could not record the shard.
pub(super) fn checked(result: ExactJson) -> Result<ExactJson, String> {
    let field = |name| result.get(name).map(|value| value.rounded());
    if field("games").is_none_or(|games| !games.is_number()) {
        return Err(
            r#"a streaming player must report the number of "games" in its shard"#.to_owned()
        );
    }
    if field(MODELS_FIELD).and_then(|models| model_numbers(&models)).is_none() {
        return Err(format!(
            r#"a streaming player must report the 1 to {SHARD_MODELS_MAX} models that have played its shard, each by the model_name of a task, as in "{MODELS_FIELD}": ["g6", "g7"]"#
        ));
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_streamed_shard_needs_its_games_and_its_models() {
        let check = |result| checked(ExactJson::of(&result)).map(drop);
        assert_eq!(check(json!({ "games": 3, "models": ["g7", "g6", "g7"] })), Ok(()));
        assert!(check(json!({ "models": ["g7"] })).unwrap_err().contains(r#""games""#));
        for models in [json!(null), json!([]), json!("g7"), json!([7]), json!(["/data/3f9c"])] {
            let error = check(json!({ "games": 3, "models": models })).unwrap_err();
            assert!(error.contains("model_name"), "{models}: {error}");
        }
    }
}
