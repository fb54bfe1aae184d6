//! The shards, models and states of a generation, for the archive and for exports.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::data::Catalog;
use ringrift_core::training::{ArchiveItem, ArchiveRole, Training};
use ringrift_wire::training::{FileKind, GenerationFile, GenerationFiles};

/// A blob of a generation, without its object.
pub fn file(training: &Training, number: u32, item: &ArchiveItem) -> GenerationFile {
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
    let mut players = Vec::new();
    // Imported games have no players.
    if let Some((index, generation)) = item.shard().zip(generation).filter(|_| number > 0) {
        let player = format!("g{}", generation.player);
        let opponent = generation.opponent_of(index).map_or(player.clone(), ToString::to_string);
        players = vec![player, opponent];
    }
    let lesson = generation.and_then(|it| it.lesson).filter(|_| kind == FileKind::Model);
    GenerationFile {
        generation: number,
        kind,
        digest: item.digest.to_string(),
        index: item.shard(),
        players,
        games: size.map(|[games, _]| games),
        positions: size.map(|[_, positions]| positions),
        parent: lesson.map(|lesson| lesson.parent),
        object: None,
        lost: false,
        dropped: false,
    }
}

/// All files of a generation, each once. `archived` are the lines of its indexes, oldest first.
pub fn files(
    training: &Training,
    number: u32,
    catalog: &Catalog,
    archived: Vec<GenerationFile>,
) -> GenerationFiles {
    let Some(generation) = training.generation(number) else {
        return GenerationFiles { files: Vec::new(), has_deleted: false };
    };
    let batches = training.unarchived.batches.iter().filter(|batch| batch.generation == number);
    let mut items = Vec::from_iter(batches.flat_map(|batch| batch.items.iter().copied()));
    items.extend(training.shard_items(number));
    items.extend(training.model_items(number));
    let held = items.iter().filter(|item| item.is_in(catalog));

    let mut by_path = BTreeMap::<String, GenerationFile>::new();
    let mut newest = BTreeMap::new();
    for found in archived.into_iter().chain(held.map(|item| file(training, number, item))) {
        newest.insert(found.index, found.digest.clone());
        let known = by_path.entry(found.path()).or_insert_with(|| found.clone());
        if known.lost {
            *known = found;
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
    let kinds = BTreeSet::from_iter(files.iter().map(|file| file.kind.as_str()));
    let had_games = generation.played.as_ref().is_some_and(|played| played.positions > 0);
    let has_deleted = had_games && !kinds.contains(FileKind::Shard.as_str())
        || generation.model.is_some() && !kinds.contains(FileKind::Model.as_str());
    GenerationFiles { files, has_deleted }
}
