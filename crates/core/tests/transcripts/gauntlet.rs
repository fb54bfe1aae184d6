//! A small gauntlet, and the results of its pairs.

use std::collections::BTreeMap;

use ringrift_core::command::{Command, PairResult};
use ringrift_core::fixtures;
use ringrift_core::run::{
    Contestant, Ending, GameResult, GauntletSpec, Limit, RunSpec, Score, Sprt, SprtModel, Stop,
};

use super::words::Words;

/// A gauntlet that asks for 200 Elo and may be wrong in one case of five: a few pairs are enough.
pub(crate) fn submission(words: &mut Words<'_>) -> Result<Command, String> {
    let argv = vec!["own".into()];
    let options = [].into();
    let limit = Limit::Nodes(100);
    let candidate = Contestant { name: "candidate".into(), argv, options, limit };
    let baseline = |name| Contestant { name, ..candidate.clone() };
    let baselines = words.list("baselines")?.into_iter().map(baseline).collect();
    let play = fixtures::play(words.get("window")?.unwrap_or(2));
    let model = SprtModel::Normalized;
    let elo0_milli = 0;
    let elo1_milli = 200_000;
    let sprt = Sprt { model, elo0_milli, elo1_milli, alpha_ppm: 200_000, beta_ppm: 200_000 };
    let stop = Stop { pairs_min: 1, pairs_max: 10, sprt, baselines: BTreeMap::new() };
    let spec = RunSpec::Gauntlet(GauntletSpec { candidate, baselines, play, stop });
    Ok(Command::SubmitRun { run: words.next("a run")?, queue: Default::default(), spec })
}

/// The candidate's scores in the two games of a pair: `games=win,draw`.
pub(crate) fn games(words: &mut Words<'_>) -> Result<Option<PairResult>, String> {
    let mut games = Vec::new();
    for score in words.list::<String>("games")? {
        let (score, ending) = match score.as_str() {
            "win" => (Score::Win, Ending::Checkmate),
            "draw" => (Score::Draw, Ending::Repetition),
            "loss" => (Score::Loss, Ending::Checkmate),
            unknown => return Err(format!("{unknown:?} is not win, draw or loss")),
        };
        games.push(GameResult { score: Ok(score), ending, plies: 60, moves_hash: 7 });
    }
    match <[GameResult; 2]>::try_from(games) {
        Ok(games) => Ok(Some(PairResult { games })),
        Err(games) if games.is_empty() => Ok(None),
        Err(_) => Err("games= needs two scores, such as win,draw".into()),
    }
}
