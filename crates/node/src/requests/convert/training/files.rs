//! The shards, models and states of a generation, for the archive and for exports.

use std::collections::BTreeMap;
use std::sync::Arc;

use ringrift_core::data::Catalog;
use ringrift_core::time::Moment;
use ringrift_core::training::{ArchiveBatch, ArchiveItem, ArchiveRole, Generation, Training};
use ringrift_wire::training::{FileKind, GenerationFile, GenerationFiles};

/// A blob of a generation, without its object.
pub fn file(training: &Training, batch: &ArchiveBatch, item: &ArchiveItem) -> GenerationFile {
    let number = batch.generation;
    let generation = training.generation(number);
    let (kind, size) = match item.role {
        ArchiveRole::Shard(_, size) => (FileKind::Shard, Some(size)),
        ArchiveRole::Model => (FileKind::Model, None),
        ArchiveRole::State => (FileKind::State, None),
        ArchiveRole::NewNetwork => (FileKind::NewNetwork, None),
        ArchiveRole::NewNetworkState => (FileKind::NewNetworkState, None),
        ArchiveRole::Window => (FileKind::Window, None),
        ArchiveRole::WindowChanges => (FileKind::WindowChanges, None),
    };
    let lesson = generation.and_then(|it| it.lesson).filter(|_| kind == FileKind::Model);
    GenerationFile {
        generation: number,
        kind,
        digest: item.digest.to_string(),
        index: item.shard(),
        players: item.shard().map(|index| batch.players_of(index)).unwrap_or_default(),
        games: size.map(|[games, _]| games),
        positions: size.map(|[_, positions]| positions),
        parent: lesson.map(|lesson| lesson.parent),
        object: None,
        lost: false,
        dropped: false,
    }
}

/// All files of a generation, each once. `archived` are the lines of its indexes by batch.
pub fn files(
    training: &Training,
    number: u32,
    catalog: &Catalog,
    archived: BTreeMap<Moment, Vec<GenerationFile>>,
) -> GenerationFiles {
    let Some(generation) = training.generation(number) else { return GenerationFiles::default() };
    let mut batches = archived;
    let items = [training.shard_items(number), training.model_items(number)].concat();
    let current = training.batch(Moment::NEVER, number, items);
    let waiting = training.unarchived.batches.iter().filter(|batch| batch.generation == number);
    for batch in waiting.map(Arc::as_ref).chain([&current]) {
        let lines = batch.items.iter().map(|item| GenerationFile {
            lost: !item.is_in(catalog),
            ..file(training, batch, item)
        });
        // Old models and states are released on purpose.
        batches.insert(batch.id, lines.filter(|line| !line.lost || line.index.is_some()).collect());
    }

    let mut by_path = BTreeMap::<String, GenerationFile>::new();
    let mut newest = BTreeMap::new();
    for (id, lines) in batches {
        for found in lines {
            if generation.discarded_until.is_none_or(|discarded| id > discarded) {
                newest.insert(found.index, found.digest.clone());
            }
            let known = by_path.entry(found.path()).or_insert_with(|| found.clone());
            if known.lost {
                *known = found;
            }
        }
    }
    let mut files = Vec::from_iter(by_path.into_values());
    for file in &mut files {
        file.dropped = file.index.is_some_and(|index| {
            generation.is_excluded
                || generation.has_dropped(index)
                || newest.get(&file.index) != Some(&file.digest)
        });
    }
    let removed = generation.removals.iter().flat_map(|removal| removal.shards.values());
    GenerationFiles {
        deleted: deleted(generation, &files),
        removed: removed.map(ToString::to_string).collect(),
        excluded: generation.is_excluded,
        files,
    }
}

/// Shards leave from the first one on.
fn deleted(generation: &Generation, files: &[GenerationFile]) -> Vec<FileKind> {
    let lacks_games = match files.iter().filter_map(|file| file.index).min() {
        Some(first) => (0..first).any(|index| !generation.has_dropped(index)),
        None => generation.played.as_ref().is_some_and(|played| played.positions > 0),
    };
    let has_model = files.iter().any(|file| file.kind == FileKind::Model);
    let mut kinds = Vec::new();
    if lacks_games {
        kinds.push(FileKind::Shard);
    }
    if generation.model.is_some() && !has_model {
        kinds.push(FileKind::Model);
    }
    kinds
}
