//! Scores the games for which a runner reports a number for each seat.

use ringrift_spec::play::seats::{self, Score};
use ringrift_spec::program::work_type::PAIR;
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::work::WorkItem;

/// The seats in the request of a pair.
pub(super) fn seats(item: &WorkItem) -> Option<[Vec<u8>; 2]> {
    if item.work_type != PAIR {
        return None;
    }
    let payload = item.config.get("payload")?;
    serde_json::from_str(payload.get("seats")?.json()).ok()
}

/// Adds `score` to the games that have only `returns`. Other faults of the report are found when it is read.
pub(super) fn add_scores(
    report: &mut ExactJson,
    seats: Option<&[Vec<u8>; 2]>,
) -> Result<(), String> {
    let games =
        report.get("games").and_then(|it| serde_json::from_str::<[Fields; 2]>(it.json()).ok());
    let Some(mut games) = games.filter(|games| games.iter().any(|it| !it.contains_key("score")))
    else {
        return Ok(());
    };
    let of_two = [vec![0, 1], vec![1, 0]];
    for (at, (game, seats)) in games.iter_mut().zip(seats.unwrap_or(&of_two)).enumerate() {
        let (None, Some(given)) = (game.get("score"), game.get("returns")) else { continue };
        let returns = serde_json::from_str::<Vec<f64>>(given.json()).unwrap_or_default();
        if returns.len() != seats.len() {
            return Err(format!(
                "games[{at}].returns must have a finite number for each of the {} players, but is {:.200}",
                seats.len(),
                given.json()
            ));
        }
        let score = match seats::score(seats, &returns) {
            Score::Win => "win",
            Score::Draw => "draw",
            Score::Loss => "loss",
        };
        game.insert("score".to_owned(), ExactJson::of(score));
    }
    let mut fields = report.fields();
    fields.insert("games".to_owned(), ExactJson::of(&games));
    *report = ExactJson::of(&fields);
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn returns_become_scores_unless_a_score_is_given() {
        let scores = |game: Value| {
            let mut report = json!({ "games": [game, game] }).into();
            add_scores(&mut report, None)
                .map(|()| [0, 1].map(|at| report.rounded()["games"][at]["score"].clone()))
        };
        assert_eq!(scores(json!({ "returns": [1, -1] })).unwrap(), ["win", "loss"]);
        assert_eq!(scores(json!({ "returns": [1, -1], "score": "draw" })).unwrap(), ["draw"; 2]);
        for bad in [json!([1, 0, 0]), json!([1, null]), json!([1, "NaN"]), json!(1)] {
            let error = scores(json!({ "returns": bad })).unwrap_err();
            assert!(error.starts_with("games[0].returns must have"), "{error}");
        }
    }
}
