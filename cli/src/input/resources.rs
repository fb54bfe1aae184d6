//! The flags for what each item of a run reserves on its node.

use std::time::Duration;

use clap::Args;
use ringrift_wire::work;

/// Resources that each item of a run reserves on its node. They override the file.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Resources {
    /// CPUs that each item reserves, such as `0.5`.
    #[arg(long, alias = "cpus")]
    pub(crate) cpu: Option<f64>,
    /// Mebibytes of memory that each item reserves.
    #[arg(long, value_name = "MIB")]
    pub(crate) memory_mib: Option<u32>,
    /// GPU devices that each item reserves: less than 1 for a share of one device, or a whole number.
    #[arg(long)]
    pub(crate) gpus: Option<f64>,
    /// Mebibytes of memory that each item needs on a GPU. Without --gpus it reserves that part of one device.
    #[arg(long, value_name = "MIB")]
    pub(crate) gpu_memory_mib: Option<u32>,
    /// Mebibytes of disk that must be free on the node when an item starts.
    #[arg(long, value_name = "MIB")]
    pub(crate) disk_free_mib: Option<u32>,
    /// Start each item only on nodes with at least this much lifetime left, such as `2h`: see the
    /// agent's --until.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) stay: Option<Duration>,
}

impl Resources {
    /// The resources of the file, overridden by those of the flags.
    pub(crate) fn over(self, asked: work::Resources) -> work::Resources {
        let Self { cpu, memory_mib, gpus, gpu_memory_mib, disk_free_mib, stay } = self;
        let stay_seconds = stay.map(|stay| u32::try_from(stay.as_secs()).unwrap_or(u32::MAX));
        work::Resources {
            cpu: cpu.unwrap_or(asked.cpu),
            memory_mib: memory_mib.unwrap_or(asked.memory_mib),
            gpus: gpus.unwrap_or(asked.gpus),
            gpu_memory_mib: gpu_memory_mib.unwrap_or(asked.gpu_memory_mib),
            disk_free_mib: disk_free_mib.unwrap_or(asked.disk_free_mib),
            stay_seconds: stay_seconds.unwrap_or(asked.stay_seconds),
        }
    }
}
