//! The other direction: a Job as a custom resource.

use serde_json::{Value, json};

use super::{JOB, RESOURCES, take};
use crate::run::JobSpec;

/// The `apiVersion` of all kinds.
pub const API_VERSION: &str = "ringrift.dev/v1alpha1";

/// The object that runs a Job in pods of an image. It has no field for `task_deadline_seconds`.
#[must_use]
pub fn job_object(name: &str, queue: &str, image: &str, job: &JobSpec) -> Value {
    let mut given = json!(job);
    let mut spec = json!({ "queueName": queue, "template": { "image": image } });
    for (in_resource, path, _) in JOB.iter().chain(RESOURCES) {
        let Some(value) = take(&mut given, path) else { continue };
        let value = match *path {
            _ if path.starts_with("resources.") && value == 0.0 => continue,
            "env" => {
                job.env.iter().map(|(name, it)| json!({ "name": name, "value": it })).collect()
            }
            "persistent" => json!(if job.persistent { "Stream" } else { "Process" }),
            "on_disconnect" => json!(if value == "stop" { "Stop" } else { "Continue" }),
            "resources.cpu" => quantity(job.resources.cpu),
            "resources.gpus" => quantity(job.resources.gpus),
            _ if path.ends_with("_mib") => json!(format!("{value}Mi")),
            _ => value,
        };
        *in_resource.split('.').fold(&mut spec, |outer, name| &mut outer[name]) = value;
    }
    json!({ "apiVersion": API_VERSION, "kind": "Job", "metadata": { "name": name }, "spec": spec })
}

/// Such as `2` or `250m`.
pub(super) fn quantity(amount: f64) -> Value {
    let milli = format!("{:.0}m", amount * 1_000.0);
    milli.strip_suffix("000m").unwrap_or(&milli).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::RunSpec;

    #[test]
    fn the_controller_reads_the_same_job_from_the_object() {
        let job = json!({
            "argv": ["train", "{lr}"], "env": { "A": "007" }, "each": [{ "lr": "3.10" }],
            "upload": "digest", "setup": "make", "output": ["plots"], "persistent": true,
            "on_disconnect": "continue", "grace_seconds": 0, "labels": { "zone": "a" },
            "resources": { "cpu": 2, "gpus": 0.25, "memory_mib": 64 }, "max_failures": 0,
        });
        let job: JobSpec = serde_json::from_str(&job.to_string()).unwrap();
        let mut spec = job_object("a", "lab", "python", &job)["spec"].take();
        assert_eq!(take(&mut spec, "template.image"), Some(json!("python")));
        assert_eq!(spec["resources"], json!({ "cpu": "2", "gpu": "250m", "memory": "64Mi" }));
        assert_eq!(super::super::run("Job", spec), Ok(("lab".to_owned(), RunSpec::Job(job))));
    }
}
