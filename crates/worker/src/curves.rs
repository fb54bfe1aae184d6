//! The file in which a trainer logs its numbers: a JSON object on each line, such as `{"step": 40, "loss": 1.2}`.
//!
//! It lies beside the trainer's outputs. Viewers read it there, and its summary becomes a blob when the trainer succeeds.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, SeekFrom, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;

use ringrift_spec::id::WorkId;
use ringrift_spec::limits::{CURVE_POINTS_MAX, CURVES_FILE_BYTES_MAX, CURVES_MAX, NAME_BYTES_MAX};
use ringrift_wire::exact::ExactJson;
use ringrift_wire::training::{Curve, Curves, Metric};
use ringrift_wire::work::WorkItem;
use serde::Deserialize as _;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};
use tokio::task::spawn_blocking;

use crate::process::object::quote_non_finite;
use crate::secrets::{HIDDEN, without};
use crate::{data, spool};

const FILE: &str = "ringrift-curves.jsonl";
/// Has the lines of the trainer's secrets. Viewers know only its directory, also after a restart of the agent.
const HIDDEN_FILE: &str = "ringrift-hidden";

pub(crate) fn is_trainer(item: &WorkItem) -> bool {
    item.training.as_ref().is_some_and(|training| training.role == "train")
}

/// Tells a trainer the path of the file.
pub(crate) fn offer(item: &mut WorkItem, outputs: &Path) {
    if is_trainer(item) {
        let mut config = item.config.fields();
        let is_persistent = config.get("payload").is_some_and(ExactJson::is_object);
        let (field, name) =
            if is_persistent { ("payload", "curves") } else { ("env", "RINGRIFT_CURVES") };
        let mut variables = config.get(field).map(ExactJson::fields).unwrap_or_default();
        variables.insert(name.to_owned(), ExactJson::of(&outputs.join(FILE).to_string_lossy()));
        config.insert(field.to_owned(), ExactJson::of(&variables));
        item.config = ExactJson::of(&config);
    }
}

/// Records the texts to hide in the names of curves, before the trainer begins. Its directory is never stored as a whole.
pub(crate) fn hide(outputs: &Path, hidden: &[String]) -> io::Result<()> {
    if hidden.is_empty() {
        return Ok(());
    }
    let path = outputs.join(HIDDEN_FILE);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    // `data::open` takes only files of the task's user, who has these secrets anyway.
    fchown(&file, Some(outputs.metadata()?.uid()), None)?;
    file.write_all(hidden.join("\n").as_bytes())
}

/// The curves of a running trainer; empty if it has none.
pub async fn of_running(spool: &Path, work_id: WorkId) -> Curves {
    let found = async { read(&spool::find_outputs(spool, work_id).await?).await };
    found.await.unwrap_or_default()
}

pub(crate) async fn read(outputs: &Path) -> io::Result<Curves> {
    let (mut file, metadata) = data::open(&outputs.join(FILE)).await?;
    let mut text = Vec::new();
    file.seek(SeekFrom::Start(metadata.len().saturating_sub(CURVES_FILE_BYTES_MAX))).await?;
    file.take(CURVES_FILE_BYTES_MAX).read_to_end(&mut text).await?;
    let hidden = read_hidden(outputs).await?;
    Ok(spawn_blocking(move || without_secrets(summarize(&text), &hidden)).await?)
}

async fn read_hidden(outputs: &Path) -> io::Result<String> {
    let file = match data::open(&outputs.join(HIDDEN_FILE)).await {
        Ok((file, _)) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        Err(error) => return Err(error),
    };
    let mut hidden = String::new();
    file.take(CURVES_FILE_BYTES_MAX).read_to_string(&mut hidden).await?;
    Ok(hidden)
}

fn without_secrets(curves: Curves, hidden: &str) -> Curves {
    // The trainer can write to that file, and shorter lines would make a name grow.
    let lines = hidden.lines().filter(|line| line.len() >= HIDDEN.len());
    curves.into_iter().map(|(name, curve)| (without(lines.clone(), &name), curve)).collect()
}

/// Skips what is no number, and broken lines, since the last one may be half written.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a step beyond both ends becomes the end"
)]
fn summarize(text: &[u8]) -> Curves {
    let mut points = BTreeMap::<String, Vec<(u64, f64)>>::new();
    let mut step = 0_u64;
    let parse = |line: &[u8]| serde_json::from_slice::<BTreeMap<String, Value>>(line);
    for line in
        text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text).split(|byte| *byte == b'\n')
    {
        let Ok(mut fields) = parse(line).or_else(|_| parse(&quote_non_finite(line))) else {
            continue;
        };
        step = fields
            .remove("step")
            .and_then(|it| it.as_f64())
            .map_or(step.saturating_add(1), |it| it as u64);
        for (name, value) in fields {
            let has_room = name.len() <= NAME_BYTES_MAX
                && (points.len() < CURVES_MAX || points.contains_key(&name));
            if has_room && let Ok(Metric(value)) = Metric::deserialize(value) {
                points.entry(name).or_default().push((step, value));
            }
        }
    }
    points.into_iter().map(|(name, points)| (name, thinned(points))).collect()
}

/// Averages ranges of steps whose length is a power of two, so that the points stay in place while the curve grows.
fn thinned(mut points: Vec<(u64, f64)>) -> Curve {
    points.sort_by_key(|(step, _)| *step);
    let ranges = |bits: u32| points.chunk_by(move |one, other| one.0 >> bits == other.0 >> bits);
    let bits =
        (0..u64::BITS).find(|bits| ranges(*bits).nth(CURVE_POINTS_MAX).is_none()).unwrap_or(0);
    let means = ranges(bits).filter_map(|range| {
        let mean = range.iter().map(|(_, value)| value).sum::<f64>() / range.len() as f64;
        Some((range.last()?.0, Metric(mean)))
    });
    let (steps, values) = means.unzip();
    Curve { steps, values }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_count_as_steps_and_broken_ones_are_skipped() {
        let text = "\u{feff}{\"loss\": 2, \"tag\": \"a\"}\r\nnoise\n{\"step\": 7.0, \"loss\": NaN}\n{\"loss\": 1}\n{\"loss\": 0.";
        let expected = r#"{"loss":{"steps":[1,7,8],"values":[2.0,"NaN",1.0]}}"#;
        assert_eq!(serde_json::to_string(&summarize(text.as_bytes())).unwrap(), expected);
    }

    #[test]
    fn long_curves_are_averaged_and_further_names_are_left_out() {
        let lines = (0..2_048).map(|at| format!("{{\"step\":{at},\"loss\":{at},\"n{at}\":1}}\n"));
        let curves = summarize(String::from_iter(lines).as_bytes());
        assert_eq!((curves.len(), curves["loss"].steps.len()), (CURVES_MAX, CURVE_POINTS_MAX));
        assert_eq!(curves["loss"].points().last(), Some((2_047, 2_045.5)));
    }
}
