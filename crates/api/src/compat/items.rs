//! The items of legacy producers.

use std::collections::BTreeMap;

use ringrift_core::queue::capability::WITHOUT;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::doctor::NODE_LABEL;
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::work::{Add, After, Condition};

use super::call::{optional, required};
use super::claims::{HOLDER_PREFIX, WORK_TYPES};

pub(super) fn translate_batch(batch: &mut Fields, has_flag: bool) -> Result<(), Failure> {
    let mut items: Vec<Fields> = required(batch, "items")?;
    for (at, item) in items.iter_mut().enumerate() {
        translate(item, has_flag)
            .map_err(|failure| failure.rename(|field| format!("items[{at}].{field}")))?;
    }
    batch.insert("items".to_owned(), ExactJson::of(&items));
    Ok(())
}

pub(super) fn translate(item: &mut Fields, has_flag: bool) -> Result<(), Failure> {
    if let Some(ids) = optional::<Vec<String>>(item, "depends_on")? {
        let mut after: Vec<After> = optional(item, "after")?.unwrap_or_default();
        let on = |id| After { work_id: Some(id), earlier: None, condition: Condition::Ok };
        after.extend(ids.into_iter().map(on));
        item.insert("after".to_owned(), ExactJson::of(&after));
    }
    // `force` skips a soft limit, and queues here have only a hard one.
    item.retain(|name, _| name != "depends_on" && name != "force");
    let work_type = optional(item, "work_type")?.unwrap_or_else(|| Add::default().work_type);
    // Only native producers send keys, and their repeats must stay equal when the flag changes.
    if !has_flag || item.contains_key("key") || !WORK_TYPES.contains(&work_type.as_str()) {
        return Ok(());
    }
    if matches!(work_type.as_str(), "selfplay" | "training") {
        item.entry("notify".to_owned()).or_insert_with(|| ExactJson::of(&true));
    }
    place(item)
}

/// Two fields of the payload choose the worker.
fn place(item: &mut Fields) -> Result<(), Failure> {
    let config = item.get("config").map(ExactJson::fields).unwrap_or_default();
    if let Some(node) = optional::<String>(&config, "target_node")?.filter(|it| !it.is_empty()) {
        let mut labels: BTreeMap<String, String> = optional(item, "labels")?.unwrap_or_default();
        labels.insert(NODE_LABEL.to_owned(), node);
        item.insert("labels".to_owned(), ExactJson::of(&labels));
    }
    if let Some(nodes) = optional::<Vec<String>>(&config, "_excluded_nodes")? {
        let mut needs: Vec<String> = optional(item, "capabilities")?.unwrap_or_default();
        needs.extend(nodes.iter().map(|node| format!("{WITHOUT}{HOLDER_PREFIX}{node}")));
        item.insert("capabilities".to_owned(), ExactJson::of(&needs));
    }
    Ok(())
}
