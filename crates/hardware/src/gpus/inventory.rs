//! All cards that a driver lists, and the choice of those that an agent may use.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::queue::resources::Gpu;
use ringrift_worker::gpus::device_name;
use serde::Deserialize;

/// The reply of a driver. `crates/gpu-probe` prints this type.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Inventory {
    /// In the driver's order, including cards that do not work.
    pub(super) cards: Vec<PhysicalGpu>,
    /// Why an installed driver cannot list its cards.
    pub(super) failure: Option<String>,
    /// Why there seems to be no driver. This is normal on a machine without GPUs.
    pub(super) absence: Option<String>,
    pub(super) driver_version: Option<String>,
    pub(super) busy_percent: BTreeMap<String, u8>,
}

/// A physical card.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct PhysicalGpu {
    /// Empty if the driver cannot reach the card.
    pub(super) id: String,
    /// The card itself or its MIG instances. Empty for a faulty card and for integrated graphics.
    pub(super) gpus: Vec<Gpu>,
    pub(super) fault: Option<String>,
}

impl PhysicalGpu {
    pub(super) fn whole(gpu: Gpu) -> Self {
        Self { id: gpu.id.clone(), gpus: vec![gpu], fault: None }
    }
}

impl Inventory {
    pub(super) fn failed(cause: String) -> Self {
        Self { failure: Some(cause), ..Self::default() }
    }

    pub(super) fn absent(cause: String) -> Self {
        Self { absence: Some(cause), ..Self::default() }
    }

    /// The number by which programs know each card. Empty unless all cards are whole and work: a runtime may or may not
    /// count the others, and a wrong number is another task's card.
    pub(super) fn numbers(&self) -> BTreeMap<String, usize> {
        let numbered = self.cards.iter().enumerate().map(|(number, card)| {
            matches!(&card.gpus[..], [gpu] if gpu.id == card.id).then(|| (card.id.clone(), number))
        });
        numbered.collect::<Option<_>>().unwrap_or_default()
    }
}

/// The entries of a variable such as `CUDA_VISIBLE_DEVICES`. As for CUDA, one such as `-1` ends the list.
pub(super) fn entries(value: &str) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let valid = value.split(',').map_while(|entry| device_name(entry).ok());
    valid.filter(|entry| seen.insert(entry.clone())).collect()
}

/// The cards that the entries name, in their order. An entry that names none adds a fault of the setting `source`.
pub(super) fn select(
    cards: &[PhysicalGpu],
    source: &str,
    entries: &[String],
    faults: &mut Vec<String>,
) -> Vec<PhysicalGpu> {
    let mut chosen = Vec::new();
    for entry in entries {
        match named(cards, entry) {
            Some(card) => chosen.push(card),
            None => faults
                .push(format!("{source} names {entry}, which identifies no GPU of this machine")),
        }
    }
    chosen
}

/// A UUID may be shortened as long as it stays unique.
fn named(cards: &[PhysicalGpu], entry: &str) -> Option<PhysicalGpu> {
    if let Ok(number) = entry.parse::<usize>() {
        return cards.get(number).cloned();
    }
    let instances = cards.iter().flat_map(|card| card.gpus.iter().filter(|gpu| gpu.id != card.id));
    let all = cards.iter().cloned().chain(instances.cloned().map(PhysicalGpu::whole));
    let prefix = entry.to_lowercase();
    let mut matching = all.filter(|card| card.id.to_lowercase().starts_with(&prefix));
    let first = matching.next()?;
    let is_unique = matching.next().is_none();
    if is_unique { Some(first) } else { None }
}
