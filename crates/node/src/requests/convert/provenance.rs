//! The provenance of runs, as callers and workers see it.

use std::collections::BTreeMap;

use ringrift_core::command::FORMAT_11;
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::provenance::{NodeGroup, Platform};
use ringrift_core::queue::item::Item;
use ringrift_core::run::RunSpec;
use ringrift_wire::provenance::{ClaimedSource, CodeStatus, NodeEnvironment, Provenance};
use serde_json::{Value, json};

/// A longer setting, such as a table or a pickled function, is cut and gets a digest.
const SETTING_BYTES_MAX: usize = 300;
/// Parts of a stored spec that users' specs do not have.
const INNER_PARTS: [&str; 4] = ["task", "workspace", "needs", "demand"];

pub(super) fn claimed(machine: &Machine, item: &Item) -> Option<Box<ClaimedSource>> {
    if machine.format() < FORMAT_11 {
        return None;
    }
    let origin = item.origin()?;
    let code = machine.provenance(&origin.run).and_then(|record| record.code_of(item.id));
    let source = code.and_then(|code| code.source.as_deref());
    // It differs for a later run with this id, after a retry, and for new code.
    let since = machine.run(&origin.run)?.submitted.0 + code.map_or(0, |code| code.first_item.0);
    Some(Box::new(ClaimedSource {
        round: since + u64::from(origin.replay),
        times: source.and_then(|source| source.times),
        commit: source.and_then(|source| Some(source.git.as_ref()?.commit.clone())),
        describe: source.and_then(|source| source.describe.clone()),
    }))
}

/// The record of a run, without its spec.
pub fn of_run(machine: &Machine, id: &RunId) -> Provenance {
    let record = machine.provenance(id);
    let recorded = record.iter().flat_map(|record| &record.code);
    let mut code = Vec::from_iter(recorded.map(|code| CodeStatus {
        snapshot: code.snapshot,
        source: code.source.as_deref().cloned(),
    }));
    if code.is_empty() {
        let unrecorded = machine.run(id).and_then(|run| run.spec.program().workspace.upload);
        code.extend(unrecorded.map(|snapshot| CodeStatus { snapshot, source: None }));
    }
    let group = |(platform, nodes): &NodeGroup| {
        let Platform { environment: _, snapshot, git, image } = platform.clone();
        let nodes = nodes.iter().map(ToString::to_string).collect();
        Some(NodeEnvironment {
            nodes,
            snapshot,
            git,
            image,
            environment: machine.environment(platform)?.clone(),
        })
    };
    let environments = record.iter().flat_map(|record| &record.groups).filter_map(group).collect();
    Provenance { run_id: id.to_string(), code, environments, spec: BTreeMap::new() }
}

fn groups<'a>(machine: &'a Machine, id: &RunId) -> &'a [NodeGroup] {
    machine.provenance(id).map_or(&[], |it| &it.groups)
}

pub(super) fn images(machine: &Machine, id: &RunId) -> Vec<String> {
    let mut images = Vec::new();
    for image in groups(machine, id).iter().filter_map(|(platform, _)| platform.image.as_ref()) {
        images.retain(|known| known != image);
        images.push(image.clone());
    }
    images
}

pub(super) fn without_image(machine: &Machine, id: &RunId) -> Vec<String> {
    let open = groups(machine, id).iter().filter(|(platform, _)| platform.image.is_none());
    open.flat_map(|(_, nodes)| nodes)
        .filter(|it| machine.lacks_image(it))
        .map(ToString::to_string)
        .collect()
}

/// The settings of a run by their paths; `None` if the id is unknown.
pub fn settings(machine: &Machine, id: &RunId) -> Option<BTreeMap<String, String>> {
    let spec = match (machine.run(id).map(|run| &run.spec), machine.trainings().get(id)) {
        (Some(RunSpec::Job(spec)), _) => json!(spec),
        (Some(RunSpec::Gauntlet(spec)), _) => json!(spec),
        (Some(RunSpec::Tournament(spec)), _) => json!(spec),
        (None, Some(training)) => json!(training.spec),
        (None, None) => json!(machine.optimizations().get(id)?.spec),
    };
    let mut settings = BTreeMap::new();
    flatten("", &spec, &mut settings);
    Some(settings)
}

/// Cuts a long setting, but keeps it comparable.
pub fn shorten(text: &mut String) {
    if text.len() > SETTING_BYTES_MAX {
        let start = &text[..text.floor_char_boundary(SETTING_BYTES_MAX / 4)];
        *text = format!("{start}... ({:.12})", blake3::hash(text.as_bytes()).to_hex().as_str());
    }
}

fn flatten(path: &str, value: &Value, into: &mut BTreeMap<String, String>) {
    let below =
        |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    match value {
        Value::Null => {}
        Value::Object(fields) => {
            for (name, value) in fields {
                let is_inner = value.is_object() && INNER_PARTS.contains(&name.as_str());
                flatten(&if is_inner { path.to_owned() } else { below(name) }, value, into);
            }
        }
        Value::Array(all) if all.iter().all(Value::is_object) => {
            all.iter().enumerate().for_each(|(at, it)| flatten(&format!("{path}[{at}]"), it, into));
        }
        _ => {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            into.insert(path.to_owned(), text);
        }
    }
}

pub(super) fn warnings(machine: &Machine, id: &RunId) -> Vec<String> {
    let mut all = Vec::new();
    if let Some(record) = machine.provenance(id) {
        let has_python =
            |it: &Platform| machine.environment(it).is_some_and(|it| it.python.is_some());
        let commits = pairs(&record.groups, |it| it.git.is_some()).find_map(commit_difference);
        let differing = commits.or_else(|| {
            pairs(&record.groups, has_python).find_map(|it| package_difference(machine, it))
        });
        all.extend(differing.map(|it| format!("{it}; see `ringrift get {id} --provenance`")));
        let setup = machine.run(id).map(|run| &run.spec.program().workspace.setup);
        let lacks_times = record
            .code
            .last()
            .is_some_and(|it| it.source.as_ref().is_none_or(|it| it.times.is_none()));
        let gaps = [
            (
                setup.is_some() && record.code.len() > 1,
                "its tasks have run different snapshots; `ringrift get` shows that of a task",
            ),
            (
                lacks_times && setup.is_some_and(Option::is_some),
                "its snapshot has no file times, so `make` may miss an edit; upload the directory again",
            ),
            (
                setup.is_some() && images(machine, id).len() > 1,
                "its tasks have run different builds of its image; name the image by its digest",
            ),
            (
                record.lacks_environments,
                "the cluster had no room to record its environments; forget old runs",
            ),
        ];
        all.extend(
            gaps.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()),
        );
        let unmatched = record.unmatched;
        let failed = record.failed_outputs.len();
        all.extend((unmatched > 0).then(|| format!("no file matched the output patterns in {unmatched} of its tasks; their logs list the files")));
        all.extend((failed > 0).then(|| format!("{failed} of its tasks left files when they failed: `ringrift outputs {id} DIR --failed`")));
    }
    all.extend(machine.is_stopped_test(id).then(|| {
        format!(
            "its games are kept; once a node has the builds and files that it names, `ringrift retry {id}` continues it"
        )
    }));
    all
}

/// Pairs each group with the first one of its snapshot. A probe can fail, so only groups that know a fact are compared.
fn pairs(
    groups: &[NodeGroup],
    knows: impl Fn(&Platform) -> bool + Copy,
) -> impl Iterator<Item = [&NodeGroup; 2]> {
    let known = groups.iter().filter(move |it| knows(&it.0));
    known.clone().filter_map(move |other| {
        Some([known.clone().find(|it| it.0.snapshot == other.0.snapshot)?, other])
    })
}

fn commit_difference([(one, here), (other, there)]: [&NodeGroup; 2]) -> Option<String> {
    let here = here.first()?;
    let there = there.first()?;
    let a = &one.git.as_ref()?.commit;
    let b = &other.git.as_ref()?.commit;
    (a != b).then(|| {
        format!("{}: {a:.12} on {here}, {b:.12} on {there}", subject("commit", here == there))
    })
}

fn package_difference(
    machine: &Machine,
    [(one, here), (other, there)]: [&NodeGroup; 2],
) -> Option<String> {
    let here = here.first()?;
    let there = there.first()?;
    if one.environment == other.environment {
        return None;
    }
    let first = machine.environment(one)?;
    let (name, versions) = first.first_difference(machine.environment(other)?)?;
    let [a, b] = versions.map(|version| version.map_or("absent", String::as_str));
    let subject = subject("packages", here == there);
    Some(format!("{subject}: {name:.64} is {a:.64} on {here}, {b:.64} on {there}"))
}

fn subject(what: &str, is_one_node: bool) -> String {
    if is_one_node {
        format!("the {what} changed during the run")
    } else {
        format!("its nodes differ in their {what}")
    }
}
