//! The commands of a run and the digests of its contestants, as callers see them.

use std::collections::BTreeMap;

use ringrift_core::machine::Machine;
use ringrift_core::queue::item::{Item, Origin};
use ringrift_core::run::pins::PinnedFile;
use ringrift_core::run::validate::pair::OWN_ENGINE;
use ringrift_core::run::{Contestant, Run, RunSpec};
use ringrift_wire::builds::{Bench, Builds, ContestantBuild, FileDigest};

/// A command may have 64 KiB, and a list has many runs.
const COMMAND_BYTES_MAX: usize = 1_000;

/// The command of a Job, or those of the contestants, as a shell would read them: `python3 train.py --lr '{lr}'`, or
/// `new: ./engine --net 7 (nodes=2000); old: stockfish (tc=10+0.1, Hash=16)`.
pub(super) fn command(spec: &RunSpec) -> String {
    let engine = |one: &Contestant| {
        let settings = [vec![one.limit.to_string()], options(one)].concat();
        format!("{}: {} ({})", one.name, quoted(&one.argv), settings.join(", "))
    };
    shortened(match spec {
        RunSpec::Job(spec) => quoted(&spec.task.argv),
        RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => {
            Vec::from_iter(spec.typical_players().map(engine)).join("; ")
        }
    })
}

/// `None` for a Job.
pub(super) fn of(machine: &Machine, run: &Run) -> Option<Box<Builds>> {
    let play = run.spec.play()?;
    let pins = machine.pins_of(&run.id);
    let build = |one: &Contestant| {
        let names = one.file_names(play);
        let all = pins.into_iter().flat_map(|it| &it.files);
        ContestantBuild {
            name: one.name.clone(),
            command: shortened(quoted(&one.argv)),
            limit: one.limit.to_string(),
            options: shortened(options(one).join(", ")),
            bench: run.ledger.checks.bench.get(&one.name).map(|nodes| Bench {
                nodes: *nodes,
                expected: play.bench.as_ref().is_some_and(|it| it.contains_key(&one.name)),
            }),
            files: all
                .filter(|pin| names.iter().any(|it| it.0 == pin.name))
                .filter_map(file)
                .collect(),
        }
    };
    let left_out = pins.into_iter().flat_map(|it| &it.left_out);
    Some(Box::new(Builds {
        contestants: run.spec.typical_players().map(build).collect(),
        left_out: left_out.map(|(node, cause)| (node.to_string(), cause.clone())).collect(),
    }))
}

/// The contestants that must run their `bench` before an item, with the counts that are known. A node has proven its builds
/// once the ledger has one of its pairs in that match-up.
pub(super) fn due_benches(
    run: &Run,
    origin: &Origin,
    item: &Item,
) -> Option<BTreeMap<String, Option<u64>>> {
    let expected = run.spec.play()?.bench.as_ref()?;
    let node = &item.state.lease()?.node;
    // All duels have one engine.
    let has_duels = run.spec.has_duels();
    let at = usize::from(origin.matchup);
    let proofs = if has_duels { &run.ledger.pairs } else { run.ledger.pairs.get(at..=at)? };
    if proofs.iter().any(|pairs| pairs.by_node().contains_key(node)) {
        return None;
    }
    let found = &run.ledger.checks.bench;
    let of_shared_engine = if has_duels { found.values().next() } else { None };
    let known = |name| expected.get(name).or(found.get(name)).or(of_shared_engine);
    let due = if origin.is_trial() {
        run.spec.typical_players().collect()
    } else {
        run.spec.contestants(origin.matchup)?.to_vec()
    };
    let built = due.into_iter().filter(|contestant| contestant.argv != [OWN_ENGINE]);
    Some(
        built
            .map(|contestant| (contestant.name.clone(), known(&contestant.name).copied()))
            .collect(),
    )
}

fn file(pin: &PinnedFile) -> Option<FileDigest> {
    let PinnedFile { name, digest, architecture } = pin.clone();
    Some(FileDigest { name, digest: digest?.to_string(), architecture })
}

fn options(contestant: &Contestant) -> Vec<String> {
    contestant.options.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

fn quoted(argv: &[String]) -> String {
    shlex::Quoter::new().allow_nul(true).join(argv.iter().map(String::as_str)).unwrap_or_default()
}

fn shortened(mut text: String) -> String {
    if text.len() > COMMAND_BYTES_MAX {
        text.truncate(text.floor_char_boundary(COMMAND_BYTES_MAX - '…'.len_utf8()));
        text.push('…');
    }
    text
}
