//! Requests that tests and simulations vary: an item, two runs, and the result of a pair.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use crate::command::PairResult;
use crate::id::QueueName;
use crate::queue::item::{Needs, NewItem, Payload};
use crate::queue::resources::Demand;
use crate::run::{
    Contestant, Ending, GameResult, GauntletSpec, JobSpec, Limit, Openings, Play, RunSpec, Score,
    Sprt, SprtModel, Stop, Task,
};
use crate::time::Span;

pub fn task(work_type: &str) -> NewItem {
    NewItem {
        key: None,
        queue: QueueName::default(),
        work_type: work_type.into(),
        priority: 50,
        payload: Payload::Opaque("{}".into()),
        needs: Needs::default(),
        attempts_max: 3,
        attempt_timeout: Span::seconds(60),
        pending_timeout: None,
        total_timeout: None,
        delay: Span(0),
        group: None,
        after: Box::default(),
        notify: false,
    }
}

pub fn job() -> RunSpec {
    RunSpec::Job(JobSpec {
        task: Task { argv: vec!["true".into()], ..Task::default() },
        completions: 4,
        parallelism: 4,
        attempts_max: 2,
        attempt_timeout: Span::seconds(60),
        priority: 50,
        needs: Needs::default(),
        failures_max: None,
        task_deadline: None,
    })
}

pub fn play(window: u32) -> Play {
    Play {
        seed: 1,
        openings: Openings::Quiet(8),
        plies_max: 200,
        reply_timeout: Span::seconds(10),
        time_margin: Span(10),
        rules: Default::default(),
        window,
        priority: 50,
        demand: Demand::default(),
        workspace: Default::default(),
        unpinned: Vec::new(),
        env: [].into(),
        labels: [].into(),
        capabilities: [].into(),
        runner: Vec::new(),
        players: None,
        counts_repeats_once: false,
        bench: None,
        thread_cpus: None,
        batch: None,
        timeout: None,
    }
}

/// One candidate against two baselines.
pub fn gauntlet() -> RunSpec {
    let contestant = |name: &str| Contestant {
        name: name.into(),
        argv: vec!["own".into()],
        options: [].into(),
        limit: Limit::Nodes(100),
    };
    RunSpec::Gauntlet(GauntletSpec {
        candidate: contestant("candidate"),
        baselines: vec![contestant("first"), contestant("second")],
        play: play(8),
        stop: Stop {
            pairs_min: 2,
            pairs_max: 10,
            sprt: Sprt {
                model: SprtModel::Normalized,
                elo0_milli: 0,
                elo1_milli: 50_000,
                alpha_ppm: 50_000,
                beta_ppm: 50_000,
            },
            baselines: BTreeMap::new(),
        },
    })
}

pub fn pair_result(scored: bool) -> PairResult {
    let game = |score, ending| GameResult { score, ending, plies: 60, moves_hash: 7 };
    let second = if scored {
        game(Ok(Score::Win), Ending::Checkmate)
    } else {
        game(Err("out of memory".into()), Ending::Infrastructure)
    };
    PairResult { games: [game(Ok(Score::Draw), Ending::Repetition), second] }
}
