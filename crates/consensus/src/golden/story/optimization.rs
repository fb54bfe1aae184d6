//! Each change of an Optimization.

use ringrift_core::command::Command;
use ringrift_core::id::RunId;
use ringrift_core::optimization::{
    Method, NewRange, OptimizationChange, OptimizationSpec, OptimizationStep, Parameter,
    SearchState,
};
use ringrift_core::run::report::Judgement;
use ringrift_core::run::{RunSpec, TournamentSpec, Verdict};

use super::{Story, gauntlet};

impl Story {
    pub(super) fn optimization(&mut self) {
        let RunSpec::Gauntlet(gate) = gauntlet() else { panic!("another kind") };
        let start = Into::into(1.5);
        let min = Into::into(0.0);
        let max = Into::into(9.0);
        let step = Into::into(0.5);
        let begin = |method| {
            let spec = OptimizationSpec {
                braces: ringrift_core::run::Braces::Escaping,
                method,
                engine: gate.candidate.clone(),
                parameters: vec![Parameter {
                    name: "c".to_owned(),
                    start,
                    min,
                    max,
                    step,
                    decimals: 1,
                    rate: (method != Method::Cma).then_some(step),
                }],
                generations: 1,
                duels: 1,
                pairs_per_duel: 2,
                play: gate.play.clone(),
                confirm: gate.stop.clone(),
            };
            OptimizationChange::Start {
                queue: Default::default(),
                spec: Box::new(spec),
                owner: None,
            }
        };
        let duels = TournamentSpec {
            contestants: vec![gate.candidate.clone(); 2],
            play: gate.play.clone(),
            pairs: 2,
            has_duels: true,
            is_gauntlet: false,
        };
        let steps = [
            OptimizationStep::Submit(Box::new(RunSpec::Tournament(duels))),
            OptimizationStep::Learnt(SearchState {
                values: vec![max],
                distribution: vec![step],
                sums: vec![min],
                forfeits: 1,
                forfeiter: vec![min],
            }),
            OptimizationStep::Clamp(NewRange { name: "c".to_owned(), ends: [min, start] }),
            OptimizationStep::Unconfirmed { pairs: 20, finding: "both forfeit".to_owned() },
            OptimizationStep::Judged(Judgement {
                verdict: Verdict::Reject,
                pairs: 9,
                elo: [None, None, Some(-7)],
            }),
        ];
        let first = [
            begin(Method::Cma),
            OptimizationChange::SetRanges(vec![NewRange {
                name: "c".to_owned(),
                ends: [step, max],
            }]),
            OptimizationChange::Pause,
            OptimizationChange::Forget,
            begin(Method::Spsa { rate: step }),
        ];
        first.into_iter().for_each(|change| self.tune(change));
        let started = self.machine.optimizations()[&id()].started;
        for (version, step) in (0..).zip(steps) {
            self.tune(OptimizationChange::Step { started, version, step });
        }
        self.tune(OptimizationChange::Resume);
    }

    fn tune(&mut self, change: OptimizationChange) {
        self.act(Command::ChangeOptimization { id: id(), change });
    }
}

fn id() -> RunId {
    "tune".parse().unwrap()
}
