//! Takes the samples of the node and of its running attempts.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_system::clock::Clock;
use ringrift_wire::usage::utilization::{GpuSample, LoadSample};
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_blocking};

use crate::gpus::GpuAccess;
use crate::process::{Supervisors, resident_bytes};
use crate::usage::history::{self, rounded};
use crate::usage::{GpuLoad, GpuLoads, LOAD_PERIOD, LoadCommand, LoadFeed, Meter, cpu_of_machine};

/// The length of a sample while tasks run, and while none does.
const SAMPLE_BUSY: Duration = Duration::from_secs(5);
const SAMPLE_IDLE: Duration = Duration::from_secs(60);
/// Time between two thinnings of the histories.
const THINNING_PERIOD: Duration = Duration::from_secs(3_600);

/// The loop that samples.
pub(crate) struct Sampler {
    writer: SampleWriter,
    feed: LoadFeed,
    access: watch::Receiver<Option<GpuAccess>>,
    clock: Clock,
    /// The loads of the GPUs since the last sample, which ended at `sampled_at`.
    seconds: Vec<LoadSample>,
    sampled_at: Duration,
    looked_at: Duration,
    thinned_at: Option<Duration>,
    /// It returns the CPU time of the machine. There is one at a time, since a disk may hang.
    writing: Option<JoinHandle<Option<Duration>>>,
}

/// The part of a sample that waits for `/proc` and for the disk.
#[derive(Clone)]
struct SampleWriter {
    supervisors: Supervisors,
    spool: PathBuf,
}

/// A sample of the node that lacks its CPUs and its memory.
struct Draft {
    sample: LoadSample,
    /// Its start as time since boot, and the CPU time of the machine then.
    begun: Duration,
    cpu_before: Option<Duration>,
    thins: bool,
}

impl Sampler {
    pub(crate) fn new(
        supervisors: Supervisors,
        spool: PathBuf,
        load_command: Option<LoadCommand>,
        access: watch::Receiver<Option<GpuAccess>>,
        clock: Clock,
    ) -> Self {
        Self {
            writer: SampleWriter { supervisors, spool },
            feed: LoadFeed::new(load_command),
            access,
            clock,
            seconds: Vec::new(),
            sampled_at: clock.since_boot(),
            looked_at: clock.since_boot(),
            thinned_at: None,
            writing: Some(spawn_blocking(|| cpu_of_machine(Path::new("/")))),
        }
    }

    /// Samples until it is dropped.
    pub(crate) async fn run(mut self) {
        let meter = self.writer.supervisors.meter.clone();
        let mut was_active = false;
        loop {
            let now = self.clock.since_boot();
            self.look_at_gpus(&meter, now);
            let is_active = meter.stays_active() || self.feed.is_running();
            let length = if is_active || was_active { SAMPLE_BUSY } else { SAMPLE_IDLE };
            if now.saturating_sub(self.sampled_at) >= length {
                self.write_sample(now).await;
                was_active = false;
            }
            was_active |= is_active;
            let next =
                self.sampled_at.saturating_add(if was_active { SAMPLE_BUSY } else { SAMPLE_IDLE });
            let pause =
                if is_active { LOAD_PERIOD } else { next.saturating_sub(now).max(LOAD_PERIOD) };
            tokio::select! {
                biased;
                () = tokio::time::sleep(pause) => {}
                () = meter.activity.notified() => {}
            }
        }
    }

    fn look_at_gpus(&mut self, meter: &Meter, now: Duration) {
        let followed = self.feed.loads(now);
        let has_tasks = meter.count_gpus(followed.as_ref(), now);
        let access = self.access.borrow().clone().unwrap_or_default();
        // Without tasks, the figures of the agent's regular probe will do.
        let probed = || {
            let load = |percent: &u8| GpuLoad { percent: Some(*percent), memory_mib: None };
            access.busy_percent.iter().map(|(id, percent)| (id.clone(), load(percent))).collect()
        };
        let loads: GpuLoads =
            followed.or_else(|| (!self.feed.is_running()).then(probed)).unwrap_or_default();
        self.feed.keep(has_tasks && !access.ids.is_empty(), now);
        let gpus = access.ids.iter().map(|id| {
            let GpuLoad { percent, memory_mib } = loads.get(id).copied().unwrap_or_default();
            GpuSample { id: id.clone(), percent: percent.map(f64::from), memory_mib }
        });
        let last = LoadSample {
            time: rounded(self.clock.wall().0 as f64 / 1_000.0),
            seconds: now.saturating_sub(self.looked_at).as_secs_f64(),
            cpus: None,
            memory_mib: 0,
            gpus: gpus.collect(),
        };
        self.seconds.push(last);
        self.looked_at = now;
    }

    async fn write_sample(&mut self, now: Duration) {
        let sample = history::merge(self.seconds.iter());
        self.seconds.clear();
        let Some(mut sample) = sample else { return };
        let Some(before) = self.writing.take_if(|writing| writing.is_finished()) else {
            // The next sample covers this time too.
            self.seconds.push(sample);
            return;
        };
        let begun = std::mem::replace(&mut self.sampled_at, now);
        sample.seconds = rounded(now.saturating_sub(begun).as_secs_f64());
        let thins = self.thinned_at.is_none_or(|at| now.saturating_sub(at) >= THINNING_PERIOD);
        if thins {
            self.thinned_at = Some(now);
        }
        let draft = Draft { sample, begun, cpu_before: before.await.ok().flatten(), thins };
        let writer = self.writer.clone();
        self.writing = Some(spawn_blocking(move || {
            let cpu = cpu_of_machine(Path::new("/"));
            if let Err(error) = writer.write(draft, cpu) {
                tracing::debug!(%error, "cannot keep a sample of the load");
            }
            cpu
        }));
    }
}

impl SampleWriter {
    /// `cpu` is the CPU time of the machine.
    fn write(&self, draft: Draft, cpu: Option<Duration>) -> io::Result<()> {
        let Draft { sample, begun, cpu_before, thins } = draft;
        let meter = &self.supervisors.meter;
        let of_programs = meter.read_programs();
        let cpus = |used: Duration| rounded(used.as_secs_f64() / sample.seconds);
        let of_node = LoadSample {
            cpus: cpu.zip(cpu_before).and_then(|(now, before)| now.checked_sub(before)).map(cpus),
            memory_mib: self.supervisors.memory_level().used >> 20,
            ..sample.clone()
        };
        let mut samples = vec![(history::of_node(&self.spool), of_node)];
        // A program that has begun during the sample shares it with the one before.
        for program in meter.running_programs().into_iter().filter(|program| program.since <= begun)
        {
            let gpus = program.gpus.into_iter().map(|id| {
                let known = sample.gpus.iter().find(|gpu| gpu.id == id).cloned();
                known.unwrap_or(GpuSample { id, ..GpuSample::default() })
            });
            let of_task = LoadSample {
                time: sample.time,
                seconds: sample.seconds,
                cpus: of_programs.get(&program.supervisor).copied().map(cpus),
                memory_mib: resident_bytes(program.supervisor) >> 20,
                gpus: gpus.collect(),
            };
            samples.push((program.history, of_task));
        }
        for (file, sample) in samples {
            history::append(&file, &sample)?;
            if thins {
                history::thin(&file, sample.time)?;
            }
        }
        Ok(())
    }
}
