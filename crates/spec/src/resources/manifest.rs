//! The manifest form of resources, as the quantities of Kubernetes.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::manifest::Converted;
use crate::manifest::number::Amount;
use crate::manifest::schema::amount;
use crate::resources::http;

/// Resources that each task or pair reserves while it runs. By default it reserves none and runs wherever there is a free slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(!deny_unknown_fields)]
pub struct Resources {
    /// CPUs, such as `2` or `500m`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "processors")]
    pub cpu: Option<Amount>,
    /// Memory, such as `4Gi`. A task that uses more is killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "bytes")]
    pub memory: Option<Amount>,
    /// Whole GPUs, or a fraction of one, such as `250m`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "gpus")]
    pub gpu: Option<Amount>,
    /// Memory on each GPU. On a shared GPU, at least the corresponding fraction is reserved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "bytes")]
    pub gpu_memory: Option<Amount>,
    /// Disk that must be free when the task begins. This space is not reserved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "bytes")]
    pub disk: Option<Amount>,
    /// Minimum remaining lifetime of the node, in seconds, for rented machines that expire at a known time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_000_000_000))]
    pub stay_seconds: Option<u32>,
}

fn processors(_: &mut SchemaGenerator) -> Schema {
    amount(0, 9_999, r"^([0-9]{1,4}(\.[0-9]{1,3})?|[0-9]{1,7}m)$")
}

/// The schema of a quantity of bytes.
pub fn bytes(_: &mut SchemaGenerator) -> Schema {
    amount(
        0,
        1 << 50,
        r"^([0-9]{1,15}|[0-9]{1,6}(\.[0-9]{1,3})?(k|Ki|M|Mi|G|Gi)|[0-9]{1,3}(\.[0-9]{1,3})?(T|Ti))$",
    )
}

/// No node has one and a half devices.
fn gpus(_: &mut SchemaGenerator) -> Schema {
    amount(0, 64, r"^(([1-5]?[0-9]|6[0-4])(000m)?|[0-9]{1,3}m|0\.[0-9]{1,3})$")
}

impl Resources {
    pub(crate) fn into_http(self) -> Converted<http::Resources> {
        let Self { cpu, memory, gpu, gpu_memory, disk, stay_seconds } = self;
        Ok(http::Resources {
            cpu: cpu.map_or(Ok(0.0), |it| it.devices("cpu"))?,
            memory_mib: memory.map_or(Ok(0), |it| it.mebibytes("memory"))?,
            gpus: gpu.map_or(Ok(0.0), |it| it.devices("gpu"))?,
            gpu_memory_mib: gpu_memory.map_or(Ok(0), |it| it.mebibytes("gpuMemory"))?,
            disk_free_mib: disk.map_or(Ok(0), |it| it.mebibytes("disk"))?,
            stay_seconds: stay_seconds.unwrap_or(0),
        })
    }
}

impl From<http::Resources> for Resources {
    fn from(given: http::Resources) -> Self {
        let http::Resources { cpu, memory_mib, gpus, disk_free_mib, gpu_memory_mib, stay_seconds } =
            given;
        let device_amount = |devices: f64| {
            let milli = format!("{:.0}m", devices * 1_000.0);
            let text = milli.strip_suffix("000m").unwrap_or(&milli);
            (devices != 0.0).then(|| Amount::Text(text.to_owned()))
        };
        let mib_amount = |mib: u32| (mib > 0).then(|| Amount::Text(format!("{mib}Mi")));
        Self {
            cpu: device_amount(cpu),
            memory: mib_amount(memory_mib),
            gpu: device_amount(gpus),
            gpu_memory: mib_amount(gpu_memory_mib),
            disk: mib_amount(disk_free_mib),
            stay_seconds: Some(stay_seconds).filter(|seconds| *seconds > 0),
        }
    }
}
