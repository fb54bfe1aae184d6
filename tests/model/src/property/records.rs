//! Compares the state that only drawn commands change. The runner shrinks a panic like any other failure.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::{Blob, BlobSet, DataChange};
use ringrift_core::id::WorkId;
use ringrift_core::machine::{Machine, TaskState};
use ringrift_core::namespace::TokenOrigin;
use ringrift_core::ratings::Counted;
use ringrift_core::run::games::KeptReport;
use ringrift_core::time::Moment;
use ringrift_core::training::TrainingState;

use super::draw::SCOPES;
use super::history::{queue_name, run_id};
use crate::model::Model;

pub(super) fn compare(machine: &Machine, model: &Model) {
    for part in [catalog, items, runs, provenance, cluster, ratings, loops, namespaces] {
        part(machine, model);
    }
}

fn catalog(machine: &Machine, model: &Model) {
    let catalog = machine.catalog();
    let data = &model.data;
    let frozen = machine.freeze();
    assert_eq!(catalog.blobs().len(), data.blobs.len());
    for row in &data.blobs {
        let Blob { bytes, holders, name, used } = catalog.blobs().get(&row.id).expect("a record");
        assert_eq!((*bytes, name, *used), (row.record.bytes, &row.record.name, row.record.used));
        assert_eq!(Vec::from_iter(holders.iter()), Vec::from_iter(&row.record.holders));
        assert_eq!(BTreeSet::from_iter(catalog.parts(&row.id)), row.parts);
        assert_eq!(catalog.is_available(row.id), data.is_available(row.id));
        for (queue, name) in &row.uploads {
            assert_eq!(catalog.name(&row.id, Some(queue)), name.as_ref());
        }
    }
    for queue in (0..3).map(queue_name) {
        for row in &data.blobs {
            let is_granted = data.grants.iter().flatten().any(|it| *it == (queue.clone(), row.id));
            assert_eq!(
                catalog.belongs_to(&queue, &row.id),
                is_granted || row.uploads.contains_key(&queue)
            );
        }
        let usage = catalog.usage(&queue);
        assert_eq!((usage.bytes, usage.bytes_max), data.usage(&queue));
        assert_eq!(usage.blobs, data.ids(|it| it.uploads.contains_key(&queue)).len());
    }
    assert_eq!(*catalog.lost(), BlobSet::from_iter(data.ids(|it| it.is_lost())));
    assert_eq!(*catalog.pinned(), BlobSet::from_iter(data.ids(|it| it.pinned)));
    assert_eq!(catalog.store().blobs, BlobSet::from_iter(data.ids(|it| it.stored)));
    assert_eq!(catalog.store().location, data.store);
    assert_eq!((catalog.lasting(), catalog.alarm()), (&data.lasting, data.alarm));
    assert!(catalog.own_backups().iter().eq(&data.own_backups));
    assert_eq!(frozen.live_blobs(), model.needed_blobs(false));
    assert_eq!(frozen.essential_blobs(), model.needed_blobs(true));
    // By then only the blobs of the last entry are within their grace.
    let later = machine.now().0 + 600_000;
    let spare =
        frozen.clean_up(Moment(later)).changes.into_iter().flat_map(|change| match change {
            DataChange::Forget { blobs, .. } => blobs,
            other => panic!("no clean-up: {other:?}"),
        });
    assert_eq!(BTreeSet::from_iter(spare), model.spare_blobs(later));
}

fn namespaces(machine: &Machine, model: &Model) {
    let own = &model.namespaces;
    for scope in SCOPES.map(|scope| scope.parse().expect("a name")) {
        let current = own.current.iter().find(|(known, _)| *known == scope);
        assert_eq!(machine.namespaces().uid(&scope), current.map(|(_, found)| found.uid.as_str()));
        for (account, issued) in [("a", 0), ("a", 9), ("b", 1), ("b", 9)] {
            let origin = match current {
                Some((_, found)) if issued < found.created => TokenOrigin::Deleted,
                Some((_, found)) if issued < found.read => TokenOrigin::Current,
                Some((_, found)) if found.accounts.iter().all(|uid| uid != account) => {
                    TokenOrigin::Unconfirmed
                }
                None if own.used.contains(&scope) => TokenOrigin::Unconfirmed,
                _ => TokenOrigin::Current,
            };
            assert_eq!(machine.namespaces().origin_of(&scope, account, issued), origin);
        }
        for run in &model.runs {
            assert_eq!(
                machine.has_run_in(&scope, &run.id),
                model.scope_of(run).as_ref() == Some(&scope)
            );
        }
        for row in &model.data.blobs {
            let is_granted =
                model.data.grants.iter().flatten().any(|grant| *grant == (scope.clone(), row.id));
            assert_eq!(
                machine.catalog().belongs_to(&scope, &row.id),
                is_granted || row.uploads.contains_key(&scope)
            );
        }
        let is_listed = machine.remains().iter().any(|remains| remains.scope == scope);
        assert_eq!(is_listed, model.has_remains(&scope));
    }
}

fn items(machine: &Machine, model: &Model) {
    for row in &model.rows {
        let item = machine.item(WorkId(row.id)).expect("no arrays");
        let key = row.key();
        assert_eq!(item.origin(), row.origin().as_ref());
        assert_eq!(machine.starts(item.id).unwrap_or(item.attempts.into()), row.past.starts);
        for attempt in 0..3 {
            let log = row.past.logs.iter().find(|log| log.attempt == attempt);
            assert_eq!(machine.log_copy(item.id, attempt).as_ref(), log);
        }
        let history =
            model.histories.iter().find(|history| history.key == key).cloned().unwrap_or_default();
        let current =
            history.current().filter(|tree| model.format >= 11 || model.data.is_available(*tree));
        assert_eq!(machine.checkpoint_of(item), current);
        assert_eq!(machine.fallback_of(item), history.fallback);
        let kept = if model.format >= 11 { history.kept.as_slice() } else { &[] };
        let kept = kept.iter().map(|saved| (saved.tree, saved.at));
        let listed = machine.checkpoints_of(item).iter().map(|saved| (saved.tree, saved.at.0));
        assert_eq!(Vec::from_iter(listed), Vec::from_iter(kept));
    }
}

fn provenance(machine: &Machine, model: &Model) {
    for row in &model.runs {
        let record = machine.provenance(&row.id).cloned().unwrap_or_default();
        let code = record.code.iter().map(|it| {
            (it.snapshot, it.source.as_deref().cloned(), it.first_item.0.saturating_sub(1))
        });
        assert_eq!(Vec::from_iter(code), row.record.code);
        let nodes = record.groups.iter().flat_map(|(platform, nodes)| {
            let python = &machine.environment(platform).expect("kept").python;
            nodes.iter().map(|node| (node.to_string(), python.clone(), platform.snapshot))
        });
        assert_eq!(BTreeSet::from_iter(nodes), row.record.nodes);
        assert_eq!(record.failed_outputs, row.record.failed);
        assert_eq!(machine.setting_up(&row.id, None).is_some(), model.is_setting_up(row));
    }
}

fn runs(machine: &Machine, model: &Model) {
    for row in &model.runs {
        let run = machine.run(&row.id).expect("compared before");
        for (index, expected) in (0..).zip(&row.job.tasks) {
            let task = machine.task(&row.id, index).expect("a task");
            let item = if task.state == TaskState::Cancelled { None } else { task.work_id };
            assert_eq!(Some((task.state, item.map(|id| id.0))), model.task(row, index));
            let result = if task.state == TaskState::Done { task.text } else { None };
            assert_eq!(result, expected.result.as_deref());
        }
        for expected in &row.games.reports {
            let report =
                expected.packed.map_or(KeptReport::Text(expected.text.clone()), KeptReport::Stored);
            assert_eq!(run.ledger.games.report(expected.pair.0, expected.pair.1), Some(report));
        }
        assert_eq!(
            machine.copies_of(&row.id).map(|copies| (copies.same, copies.other)),
            row.games.compared
        );
        assert!(row.games.extended_to.is_none_or(|pairs| pairs == run.spec.pairs_max()));
        assert_eq!(machine.author_of_run(&row.id), row.author.as_ref());
    }
}

fn cluster(machine: &Machine, model: &Model) {
    let own = &model.cluster;
    let access = machine.access();
    let now = machine.now();
    assert_eq!((machine.cluster_id(), machine.format()), (own.name.as_str(), model.format));
    assert_eq!((machine.mode(), machine.absence()), (own.mode, own.absence));
    assert!((0..3).all(|id| machine.members().is_retired(id) == own.retired.contains(&id)));
    let author = |seq| Some((seq, machine.author_of_event(seq)?.clone()));
    assert_eq!(Vec::from_iter((1..=machine.last_event()).filter_map(author)), own.authors);
    assert_eq!(machine.deliveries(), &model.deliveries);
    let mut tokens = Vec::from_iter(&model.access.tokens);
    tokens.retain(|it| it.expires.is_none_or(|end| end > now));
    tokens.sort_by_key(|it| &it.principal.name);
    assert_eq!(Vec::from_iter(access.tokens(now)), tokens);
    assert_eq!(*access.identities(), BTreeMap::from_iter(model.access.identities.clone()));
    assert_eq!(access.pod_keys(), model.access.pod_keys);
    let keys = access.generations(now);
    let keys = [*keys.accepted.end(), keys.sealing, *keys.accepted.start()].map(|it| it as usize);
    let older = |age: u64| model.access.rotations.iter().filter(|at| **at + age <= now.0).count();
    assert_eq!(keys, [0, 60_000, 120_000].map(older));
}

/// Each result as players and score, with the players of a pair in the order of their names.
fn one_by_one(rows: impl Iterator<Item = ([String; 2], Counted)>) -> Vec<String> {
    let mut all = vec![];
    for ([first, second], counted) in rows {
        let (players, counts) = match counted {
            Counted::Games(it) => (format!("game {first} {second}"), it.to_vec()),
            Counted::Pairs(it) if first < second => (format!("{first} {second}"), it.to_vec()),
            Counted::Pairs(it) => (format!("{second} {first}"), it.into_iter().rev().collect()),
        };
        for (score, count) in counts.into_iter().enumerate() {
            all.extend(vec![format!("{players} {score}"); count as usize]);
        }
    }
    all.sort();
    all
}

fn ratings(machine: &Machine, model: &Model) {
    let imports = &model.cluster.imports;
    assert!(machine.ratings().keys().eq(BTreeSet::from_iter(imports.iter().map(|it| &it.0))));
    for (name, pool) in machine.ratings() {
        let named =
            pool.results().map(|(two, it)| (two.map(|at| pool.players[at].name.clone()), it));
        let imported = imports.iter().filter(|it| it.0 == *name).flat_map(|it| it.2.clone());
        assert_eq!(one_by_one(named), one_by_one(imported));
    }
}

fn loops(machine: &Machine, model: &Model) {
    for id in (0..4).map(run_id) {
        let expected = |is_training: bool| {
            let it = model.loops.iter().find(|it| it.is(&id) && it.is_training() == is_training)?;
            let numbers = [it.started, it.resumed, it.version, it.generations.into()];
            Some((numbers, it.last.unwrap_or(9), it.owned, [it.is_paused, it.is_complete]))
        };
        let training = machine.trainings().get(&id).map(|it| {
            let numbers = [it.started.0, it.resumed.0, it.version, it.generations.len() as u64 - 1];
            let state = [TrainingState::Paused, TrainingState::Complete].map(|one| it.state == one);
            (numbers, it.spec.generations, it.owner.is_some(), state)
        });
        let optimization = machine.optimizations().get(&id).map(|it| {
            let numbers = [it.started.0, it.resumed.0, it.version, it.learnt.into()];
            let state = [it.is_paused, it.confirmation.is_some()];
            (numbers, it.spec.generations, it.owner.is_some(), state)
        });
        assert_eq!([training, optimization], [true, false].map(expected));
    }
}
