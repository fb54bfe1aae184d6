//! The plots of the load of a node or a task.

use ringrift_wire::usage::utilization::{GpuSample, LoadSample, Utilization};
use ringrift_wire::usage::words::UNKNOWN;

use crate::parts::Part;
use crate::parts::chart::{Captions, Chart, Pen};

/// Samples in a plot, about one for every three pixels.
pub const SAMPLES_DRAWN: u32 = 120;
/// The GPUs that have plots. No machine has more whole ones.
const GPUS_DRAWN: usize = 16;
/// Samples that lie further apart than this many seconds are not joined: the agent was down between them.
const GAP_SECONDS: f64 = 90.0;

/// The lower axis, in Unix seconds.
#[derive(Debug, Clone, Copy)]
pub(super) enum Timeline {
    /// So many seconds up to a time.
    Before { now: f64, seconds: f64 },
    /// From the first sample to the last.
    SinceStart,
}

struct Axis {
    zero: f64,
    seconds_of_unit: f64,
    unit: String,
    ends: [f64; 2],
}

impl Axis {
    fn of(timeline: Timeline, first: &LoadSample, last: &LoadSample) -> Self {
        let start = first.time - first.seconds;
        let (zero, [from, to], words) = match timeline {
            Timeline::Before { now, seconds } => (now, [-seconds, 0.0], "before now"),
            Timeline::SinceStart => (start, [0.0, (last.time - start).max(1.0)], "since its start"),
        };
        let (seconds_of_unit, unit) = match to - from {
            ..=180.0 => (1.0, "seconds"),
            ..=10_800.0 => (60.0, "minutes"),
            ..=259_200.0 => (3_600.0, "hours"),
            _ => (86_400.0, "days"),
        };
        let ends = [from, to].map(|seconds| seconds / seconds_of_unit);
        Self { zero, seconds_of_unit, unit: format!("{unit} {words}"), ends }
    }

    fn place(&self, time: f64) -> f64 {
        (time - self.zero) / self.seconds_of_unit
    }
}

/// The plots, and a note that names the unknown figures.
pub(super) fn parts(Utilization { samples }: &Utilization, timeline: Timeline) -> Vec<Part> {
    let Some((first, last)) = samples.first().zip(samples.last()) else {
        return vec![Part::Text("There are no samples of this time.".to_owned())];
    };
    let axis = Axis::of(timeline, first, last);
    let mut charts = Vec::new();
    let mut unknown = Vec::new();
    let mut add =
        |title: String, scale: Scale, value: &dyn Fn(&LoadSample) -> Option<f64>| match chart(
            &title, scale, &axis, samples, value,
        ) {
            Some(chart) => charts.push(chart),
            None => unknown.push(title),
        };
    for GpuSample { id, .. } in last.gpus.iter().take(GPUS_DRAWN) {
        let name = gpu_name(id);
        add(format!("Load of {name}"), Scale::Percent, &|sample| gpu(sample, id)?.percent);
        add(format!("Memory of {name}"), Scale::Gibibytes, &|sample| {
            gpu(sample, id)?.memory_mib.map(gibibytes)
        });
    }
    add("Busy CPUs".to_owned(), Scale::Count, &|sample| sample.cpus);
    add("Memory".to_owned(), Scale::Gibibytes, &|sample| Some(gibibytes(sample.memory_mib)));
    let note = (!unknown.is_empty()).then(|| {
        Part::Note(format!("{}: {UNKNOWN}, since the driver gives no figure.", unknown.join(", ")))
    });
    [Part::Charts(charts)].into_iter().chain(note).collect()
}

fn gpu<'a>(sample: &'a LoadSample, id: &str) -> Option<&'a GpuSample> {
    sample.gpus.iter().find(|gpu| gpu.id == id)
}

/// `GPU 0`, or the start of a UUID such as `GPU-5f2b81c0`.
fn gpu_name(id: &str) -> String {
    if id.parse::<u32>().is_ok() {
        return format!("GPU {id}");
    }
    id.chars().take("GPU-5f2b81c0".len()).collect()
}

fn gibibytes(mebibytes: u64) -> f64 {
    mebibytes as f64 / 1_024.0
}

#[derive(Debug, Clone, Copy)]
enum Scale {
    Percent,
    Gibibytes,
    Count,
}

/// `None` if no sample has the value. Each sample is a level line over its time.
fn chart(
    title: &str,
    scale: Scale,
    axis: &Axis,
    samples: &[LoadSample],
    value: &dyn Fn(&LoadSample) -> Option<f64>,
) -> Option<Chart> {
    let known = Vec::from_iter(samples.iter().filter_map(|sample| Some((sample, value(sample)?))));
    let most = known.iter().map(|(_, value)| *value).reduce(f64::max)?;
    let seconds: f64 = known.iter().map(|(sample, _)| sample.seconds).sum();
    let sum: f64 = known.iter().map(|(sample, value)| sample.seconds * value).sum();
    let mean = sum / seconds.max(f64::EPSILON);
    let (remark, top) = match scale {
        Scale::Percent => (format!("{mean:.0} % on average"), 100.0),
        Scale::Gibibytes => (format!("{most:.2} GiB at most"), (1.1 * most).max(0.01)),
        Scale::Count => (format!("{mean:.2} on average"), (1.1 * most).max(1.0)),
    };
    let captions = Captions { name: "load", title, unit: &axis.unit };
    let mut chart = Chart::of_amounts(captions, remark.clone(), remark, [axis.ends, [0.0, top]]);
    let is_joined = |(earlier, _): &(&LoadSample, f64), (later, _): &(&LoadSample, f64)| {
        later.time - later.seconds - earlier.time < GAP_SECONDS
    };
    for line in known.chunk_by(is_joined) {
        let level = |(sample, value): &(&LoadSample, f64)| {
            [sample.time - sample.seconds, sample.time].map(|time| [axis.place(time), *value])
        };
        chart.draw(Pen::Data, line.iter().flat_map(level));
    }
    Some(chart)
}
