//! The samples of the node and of its attempts, as files of JSON lines in the spool directory.
//!
//! Once an hour the older samples of a file are merged, so none has more than about 3,600. These calls wait for the disk.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use ringrift_spec::id::WorkId;
use ringrift_wire::usage::utilization::{GpuSample, LoadSample, UtilizationQuery};

use crate::logs;

/// The end of the name of an attempt's file.
pub(crate) const EXTENSION: &str = "samples";
const NODE_FILE: &str = "utilization.jsonl";
/// Up to each age in seconds, samples are merged into so many seconds. Those of the last hour stay as they are, and those
/// beyond 30 days are dropped.
const STEPS: [(f64, f64); 3] = [(3_600.0, 0.001), (86_400.0, 120.0), (30.0 * 86_400.0, 1_800.0)];

pub(crate) fn of_node(spool: &Path) -> PathBuf {
    spool.join(NODE_FILE)
}

/// The file of the attempt that has this log.
pub(super) fn beside(log: &Path) -> PathBuf {
    log.with_extension(EXTENSION)
}

/// Each line begins with its line feed, so one that a crash has cut spoils no other.
fn line(sample: &LoadSample) -> io::Result<String> {
    Ok(format!("\n{}", serde_json::to_string(sample)?))
}

pub(crate) fn append(file: &Path, sample: &LoadSample) -> io::Result<()> {
    File::options().create(true).append(true).open(file)?.write_all(line(sample)?.as_bytes())
}

/// The samples of the last so many seconds up to the newest one, the oldest first.
fn read(file: &Path, last_seconds: f64) -> io::Result<Vec<LoadSample>> {
    let bytes = match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        read => read?,
    };
    let lines = bytes.rsplit(|byte| *byte == b'\n');
    let mut newest_first =
        lines.filter_map(|line| serde_json::from_slice::<LoadSample>(line).ok()).peekable();
    let from = newest_first.peek().map_or(0.0, |newest| newest.time - last_seconds);
    let mut samples = Vec::from_iter(newest_first.take_while(|sample| sample.time > from));
    samples.reverse();
    Ok(samples)
}

/// Merges the old samples of a file. `now` is a Unix time.
pub(crate) fn thin(file: &Path, now: f64) -> io::Result<()> {
    let samples = read(file, f64::INFINITY)?;
    let count = samples.len();
    let thinned = thinned(samples, now);
    if thinned.len() == count {
        return Ok(());
    }
    // A crash leaves it to the sweeper, or to the next call.
    let partial = file.with_extension(format!("new.{EXTENSION}"));
    fs::write(&partial, thinned.iter().map(line).collect::<io::Result<String>>()?)?;
    fs::rename(partial, file)
}

fn thinned(samples: Vec<LoadSample>, now: f64) -> Vec<LoadSample> {
    // Samples from the future come from a clock that was wrong.
    let step = |sample: &LoadSample| {
        let age = (now - sample.time).abs();
        STEPS.iter().find(|(oldest, _)| age <= *oldest).map(|(_, step)| *step)
    };
    merged(samples, step)
}

/// Merges the neighbours that end within the same step. A sample without a step is dropped.
fn merged(samples: Vec<LoadSample>, step: impl Fn(&LoadSample) -> Option<f64>) -> Vec<LoadSample> {
    let with_steps = samples.into_iter().filter_map(|sample| {
        let step = step(&sample)?;
        Some(((sample.time / step).ceil() * step, sample))
    });
    let with_steps = Vec::from_iter(with_steps);
    let groups = with_steps.chunk_by(|(one, _), (other, _)| one.total_cmp(other).is_eq());
    groups.filter_map(|group| merge(group.iter().map(|(_, sample)| sample))).collect()
}

/// The mean of values of which some are unknown, each weighted by its time.
#[derive(Default)]
struct Mean {
    sum: f64,
    seconds: f64,
}

impl Mean {
    fn add(&mut self, value: Option<f64>, seconds: f64) {
        if let Some(value) = value {
            self.sum += value * seconds;
            self.seconds += seconds;
        }
    }

    fn get(&self) -> Option<f64> {
        (self.seconds > 0.0).then(|| rounded(self.sum / self.seconds))
    }
}

/// Two decimals keep the lines short.
pub(crate) fn rounded(number: f64) -> f64 {
    (number * 100.0).round() / 100.0
}

/// One sample with the mean load and the most memory of several; `None` of none.
pub(crate) fn merge<'a>(samples: impl Iterator<Item = &'a LoadSample>) -> Option<LoadSample> {
    let mut time = None;
    let mut seconds = 0.0;
    let mut cpus = Mean::default();
    let mut memory_mib = 0;
    let mut order = Vec::new();
    let mut gpus: BTreeMap<&str, (Mean, Option<u64>)> = BTreeMap::new();
    for sample in samples {
        time = Some(sample.time);
        seconds += sample.seconds;
        cpus.add(sample.cpus, sample.seconds);
        memory_mib = sample.memory_mib.max(memory_mib);
        for gpu in &sample.gpus {
            if !gpus.contains_key(gpu.id.as_str()) {
                order.push(gpu.id.as_str());
            }
            let (percent, most) = gpus.entry(&gpu.id).or_default();
            percent.add(gpu.percent, sample.seconds);
            *most = gpu.memory_mib.max(*most);
        }
    }
    let gpus = order.into_iter().map(|id| {
        let (percent, memory_mib) = &gpus[id];
        GpuSample { id: id.to_owned(), percent: percent.get(), memory_mib: *memory_mib }
    });
    Some(LoadSample {
        time: time?,
        seconds: rounded(seconds),
        cpus: cpus.get(),
        memory_mib,
        gpus: gpus.collect(),
    })
}

/// The samples of this node, or of an attempt of this item. Without a number it is the last attempt on this node.
///
/// # Errors
/// When the file cannot be read. One that is missing has no samples.
pub fn select(
    spool: &Path,
    item: Option<WorkId>,
    query: UtilizationQuery,
) -> io::Result<Vec<LoadSample>> {
    let file = match item {
        None => of_node(spool),
        Some(id) => match query.attempt.map_or_else(|| logs::last_attempt(spool, id), Ok) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            attempt => beside(&logs::path(spool, id, attempt?)),
        },
    };
    let samples = read(&file, query.last_seconds.map_or(f64::INFINITY, f64::from))?;
    let most = query.samples.filter(|most| samples.len() > *most as usize);
    let (Some(most), Some(first), Some(last)) = (most, samples.first(), samples.last()) else {
        return Ok(samples);
    };
    let step = ((last.time - first.time) / f64::from(most.max(1))).max(1.0).ceil();
    Ok(merged(samples, |_| Some(step)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(time: u32, percent: Option<f64>) -> LoadSample {
        let gpu =
            GpuSample { id: "GPU-a".into(), percent, memory_mib: percent.map(|_| time.into()) };
        LoadSample {
            time: time.into(),
            seconds: 5.0,
            cpus: Some(1.5),
            memory_mib: 7,
            gpus: vec![gpu],
        }
    }

    #[test]
    fn forty_days_stay_within_the_bound_and_keep_their_mean() {
        const HOUR: u32 = 3_600;
        let mut samples = Vec::new();
        let mut most = 0;
        for hour in 0..40 * 24 {
            let times = (1..=HOUR / 5).map(|at| hour * HOUR + 5 * at);
            samples.extend(times.map(|time| sample(time, Some(f64::from(time % 10 * 20)))));
            most = most.max(samples.len());
            samples = thinned(samples, f64::from((hour + 1) * HOUR));
        }
        assert!((3_000..=3_600).contains(&most), "{most}");
        let all = merge(samples.iter()).unwrap();
        assert_eq!((all.seconds / 86_400.0).round(), 30.0);
        assert_eq!((all.cpus, all.gpus[0].percent), (Some(1.5), Some(50.0)));
        let lengths = [0, samples.len() - 800, samples.len() - 1].map(|at| samples[at].seconds);
        assert_eq!(lengths, [1_800.0, 120.0, 5.0]);
    }

    #[test]
    fn an_unknown_load_is_no_part_of_the_mean_and_stays_unknown() {
        let gpu_of = |samples: &[LoadSample]| merge(samples.iter()).unwrap().gpus.remove(0);
        let mixed = gpu_of(&[sample(5, Some(80.0)), sample(10, None)]);
        assert_eq!((mixed.percent, mixed.memory_mib), (Some(80.0), Some(5)));
        assert_eq!(gpu_of(&[sample(5, None), sample(10, None)]).percent, None);
    }

    #[test]
    fn a_file_is_read_past_a_line_that_a_crash_has_cut() {
        let spool = tempfile::tempdir().unwrap();
        let file = of_node(spool.path());
        let times = |query| {
            let samples = select(spool.path(), None, query).unwrap();
            Vec::from_iter(samples.iter().map(|sample| sample.time))
        };
        assert_eq!(times(UtilizationQuery::default()), [0.0; 0]);
        for time in [5, 10, 15, 20, 25] {
            append(&file, &sample(time, None)).unwrap();
            File::options().append(true).open(&file).unwrap().write_all(b"\n{\"time\":9").unwrap();
        }
        assert_eq!(
            times(UtilizationQuery { last_seconds: Some(10), ..Default::default() }),
            [20.0, 25.0]
        );
        assert_eq!(
            times(UtilizationQuery { samples: Some(2), ..Default::default() }),
            [10.0, 20.0, 25.0]
        );
        thin(&file, 7_200.0).unwrap();
        assert_eq!(times(UtilizationQuery::default()), [25.0]);
        assert_eq!(fs::read_dir(spool.path()).unwrap().count(), 1);
    }
}
