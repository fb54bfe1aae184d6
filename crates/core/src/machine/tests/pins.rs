//! The files of contestants.

use serde_json::json;

use super::changes::submit;
use super::{Bench, gauntlet, pair_result};
use crate::command::{Command, FORMAT, WorkResult};
use crate::data::BlobId;
use crate::id::RunId;
use crate::run::{GauntletSpec, Openings, RunSpec};

fn spec(command: &str) -> GauntletSpec {
    let RunSpec::Gauntlet(mut spec) = gauntlet() else { panic!("it is a gauntlet") };
    spec.candidate.argv = command.split(' ').map(Into::into).collect();
    spec
}

#[test]
fn only_words_that_may_name_inputs_are_checked() {
    let mut spec =
        spec("/usr/bin/python3.12 -S e.py --net=a.bin --log out.txt -t 4 c=1.5 learnt.bin");
    let options = [("Debug Log File", "io.txt"), ("EvalFile", "b.nnue"), ("Hash", "16")];
    spec.candidate.options =
        options.into_iter().map(|(name, it)| (name.to_string(), it.to_string())).collect();
    spec.play.unpinned.push("./learnt.bin".into());
    assert_eq!(
        spec.candidate.file_names(&spec.play),
        ["e.py", "a.bin", "b.nnue"].map(|it| (it.to_string(), false))
    );
    spec.candidate.argv = ["env", "-C", "v2/", "./dev"].map(Into::into).into();
    assert_eq!(
        spec.candidate.file_names(&spec.play),
        [("v2/dev".to_string(), true), ("v2/b.nnue".to_string(), false)]
    );
    assert!(spec.baselines[0].file_names(&spec.play).is_empty());
}

#[test]
fn the_first_result_pins_the_build_of_its_architecture() {
    for (byte, architecture, counts) in
        [(1, "x86_64", true), (2, "x86_64", false), (2, "aarch64", true)]
    {
        let mut spec = spec("./dev");
        spec.play.runner = ["pair".into()].into();
        spec.play.openings = Openings::Numbered(1_000);
        let mut bench = Bench::default();
        let id = "g".parse::<RunId>().unwrap();
        bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        bench.apply(submit("g", RunSpec::Gauntlet(spec), &[])).unwrap();
        bench.plan("g");
        for (node, byte, architecture) in [("a", 1, "x86_64"), ("b", byte, architecture)] {
            let (work_id, token) = bench.claim(node, 1)[0];
            let file = json!({ "name": "./dev", "digest": BlobId([byte; 32]), "architecture": architecture });
            let result = WorkResult {
                text: json!({ "pinned_files": [file] }).to_string(),
                pair: Some(pair_result(true)),
            };
            bench.apply(Command::Complete { work_id, token, result, then: Vec::new() }).unwrap();
        }
        let run = bench.machine.run(&id).unwrap();
        let accepted: usize = run.ledger.pairs.iter().map(|it| it.len()).sum();
        let left_out = bench.machine.pins_of(&id).unwrap().left_out.len();
        assert_eq!(
            (accepted, run.fallen.len(), left_out),
            if counts { (2, 0, 0) } else { (1, 1, 1) }
        );
    }
}
