//! `Engine`: a program that plays, described once for many Gauntlets and Tournaments.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use ringrift_spec::manifest::schema::IMAGE;
use ringrift_spec::play::manifest::{command, options};
use serde::{Deserialize, Serialize};

/// A program that plays. A run keeps the values that it was submitted with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[kube(
    group = "ringrift.dev",
    version = "v1alpha1",
    kind = "Engine",
    plural = "engines",
    shortname = "rre",
    category = "ringrift",
    namespaced,
    derive = "PartialEq",
    doc = "A program that plays. Contestants of Gauntlets and Tournaments name it.",
    printcolumn(name = "Image", type_ = "string", json_path = ".spec.image"),
    printcolumn(name = "Program", type_ = "string", json_path = ".spec.command[0]"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(!deny_unknown_fields)]
pub struct EngineSpec {
    /// The image that has the program. All contestants of a run play in one image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512), regex(pattern = IMAGE))]
    pub image: Option<String>,
    /// Program and arguments; no shell. For chess it speaks UCI, or XBoard with the option `Protocol: xboard`.
    #[schemars(schema_with = "command")]
    pub command: Vec<String>,
    /// Engine options, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "options")]
    pub options: BTreeMap<String, String>,
}
