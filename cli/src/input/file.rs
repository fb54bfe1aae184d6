//! Files with runs: custom resources, as `kubectl apply` takes them, or bodies of `POST /runs`.

use std::path::Path;

use ringrift_wire::manifest::{self, API_VERSION, DeprecatedField, Spelling};
use ringrift_wire::run::RunSpec;
use ringrift_wire::usage::Budget;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use super::scalars::from_yaml;
use super::text;
use crate::output::{self, Failure};

/// Enough for a million short rows. Parsing YAML takes many times the file's size in memory.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Each document is a request of its own. More work than this belongs into a table.
const DOCUMENTS_MAX: usize = 1_000;

/// A run in a file: its id and its queue may be left out.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RunFile {
    #[serde(default)]
    pub(crate) run_id: Option<String>,
    #[serde(default)]
    pub(crate) queue: Option<String>,
    #[serde(default)]
    pub(crate) budget: Option<Budget>,
    pub(crate) spec: RunSpec,
    #[serde(skip)]
    pub(crate) spelling: Spelling,
}

/// A custom resource in a file.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Manifest {
    /// `ringrift.dev/v1alpha1`.
    api_version: String,
    /// Such as `Job`.
    kind: String,
    /// The name, and what Kubernetes needs besides.
    metadata: Metadata,
    /// The spec in the words of the custom resource.
    spec: Value,
    /// Written by the controller; it is part of a resource that `kubectl get` printed.
    #[serde(default, rename = "status")]
    _status: IgnoredAny,
}

/// The part of a resource's metadata that matters without Kubernetes.
#[derive(Deserialize)]
struct Metadata {
    /// Its name.
    #[serde(default)]
    name: Option<String>,
}

/// The field that only a custom resource has.
#[derive(Deserialize)]
struct Head {
    #[serde(default, rename = "apiVersion")]
    api_version: Option<IgnoredAny>,
}

impl RunFile {
    /// Reads one run as YAML, of which JSON is a part, from a file or from standard input.
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        Self::parse(&only_document(path)?).map_err(|cause| unreadable(path, &cause))
    }

    /// Reads a run from each YAML document.
    pub(crate) fn read_all(path: &Path) -> Result<Vec<Self>, Failure> {
        let documents = documents(path)?;
        let parse = |(number, document): (usize, &Document)| {
            Self::parse(&document.in_place()).map_err(|cause| match documents.len() {
                1 => unreadable(path, &cause),
                _ => unreadable(
                    path,
                    &format!("document {number} (line {}): {cause}", document.line),
                ),
            })
        };
        (1..).zip(&documents).map(parse).collect()
    }

    fn parse(text: &str) -> Result<Self, String> {
        if !is_resource(text)? {
            return from_yaml(text);
        }
        let Manifest { api_version, kind, metadata, mut spec, _status } = from_yaml(text)?;
        if api_version != API_VERSION {
            return Err(format!("apiVersion is {api_version:?}, not {API_VERSION:?}"));
        }
        let spelling = Spelling::upgrade(&kind, &mut spec);
        for DeprecatedField { old, new, overrides } in &spelling.deprecated {
            if *overrides {
                return Err(format!("{new} and the deprecated {old} must not both be set"));
            }
            output::note(&format!("{old} is deprecated; use {new}"));
        }
        let budget = manifest::take_budget(&mut spec).map_err(|error| error.to_string())?;
        let (queue, spec) =
            manifest::run(&kind, spec).map_err(|it| spelling.error(it).to_string())?;
        Ok(Self { run_id: metadata.name, queue: Some(queue), budget, spec, spelling })
    }
}

fn is_resource(text: &str) -> Result<bool, String> {
    Ok(from_yaml::<Head>(text)?.api_version.is_some())
}

/// Reads the body of a request, as YAML or JSON. `of_resource` makes it from the name, the queue, the budget and the spec of a custom resource,
/// and returns `None` for another kind.
pub(crate) fn body<T: DeserializeOwned>(
    path: &Path,
    of_resource: impl FnOnce(String, String, Option<Budget>, RunSpec) -> Option<T>,
) -> Result<(T, Spelling), Failure> {
    let parse = |text: &str| -> Result<(T, Spelling), String> {
        if !is_resource(text)? {
            return Ok((from_yaml(text)?, Spelling::default()));
        }
        let RunFile { run_id, queue, budget, spec, spelling } = RunFile::parse(text)?;
        let body = of_resource(run_id.unwrap_or_default(), queue.unwrap_or_default(), budget, spec);
        Ok((body.ok_or("it is a resource of another kind")?, spelling))
    };
    parse(&only_document(path)?).map_err(|cause| unreadable(path, &cause))
}

/// The text of each document of a file, and its value if it is one of RingRift's resources.
pub(crate) fn objects(path: &Path) -> Result<Vec<(String, Option<Value>)>, Failure> {
    let read = |document: Document| {
        let object: Value = from_yaml(&document.in_place()).map_err(|it| unreadable(path, &it))?;
        Ok((document.text, (object["apiVersion"] == API_VERSION).then_some(object)))
    };
    documents(path)?.into_iter().map(read).collect()
}

/// One YAML document of a file.
struct Document {
    /// The line on which it begins.
    line: usize,
    text: String,
}

impl Document {
    /// Its text below blank lines, so that the parser's errors name the lines of the file.
    fn in_place(&self) -> String {
        "\n".repeat(self.line - 1) + &self.text
    }
}

/// The documents that are not empty. Each may have another type, so each is parsed alone. YAML
/// forbids `---` at the start of a line within a document.
fn documents(path: &Path) -> Result<Vec<Document>, Failure> {
    let text = text::read(path, FILE_BYTES_MAX).map_err(|cause| unreadable(path, &cause))?;
    let mut documents = Vec::<Document>::new();
    let mut has_begun = false;
    for (number, line) in text::lines(&text) {
        let after_marker = line
            .strip_prefix("---")
            .filter(|rest| rest.is_empty() || rest.starts_with([' ', '\t']));
        let content = after_marker.unwrap_or(line).trim();
        has_begun &= after_marker.is_none() && line != "...";
        if has_begun && let Some(document) = documents.last_mut() {
            document.text.extend(["\n", line]);
        } else if !matches!(content, "" | "...") && !content.starts_with(['#', '%']) {
            documents.push(Document { line: number, text: line.to_owned() });
            has_begun = true;
        }
    }
    // The marker after a document took its last line end, which belongs to a block scalar.
    let closed = if has_begun { documents.len() - 1 } else { documents.len() };
    for document in &mut documents[..closed] {
        document.text.push('\n');
    }
    match documents.len() {
        0 => Err(unreadable(path, "it is empty")),
        1..=DOCUMENTS_MAX => Ok(documents),
        _ => Err(unreadable(path, &format!("it has more than {DOCUMENTS_MAX} YAML documents"))),
    }
}

fn only_document(path: &Path) -> Result<String, Failure> {
    match &documents(path)?[..] {
        [document] => Ok(document.in_place()),
        all => Err(unreadable(
            path,
            &format!("it has {} YAML documents; this command takes one", all.len()),
        )),
    }
}

/// Names the field in an agent's refusal as the file spells it.
pub(crate) fn respelled(failure: impl Into<Failure>, spelling: &Spelling) -> Failure {
    let failure: Failure = failure.into();
    Failure { message: spelling.refusal(&failure.message), ..failure }
}

/// The refusal of a file that a flag names.
pub(crate) fn unreadable(path: &Path, cause: &str) -> Failure {
    Failure::usage(format!("cannot read {}: {cause}", path.display()))
}

#[cfg(test)]
mod tests {
    use ringrift_wire::pair::Limit;

    use super::*;

    #[test]
    fn a_gauntlet_is_read_from_yaml() {
        let text = "
run_id: nightly
queue: research
spec:
  gauntlet:
    candidate: {name: new, argv: [own], limit: {nodes: 800}}
    baselines:
      - {name: old, argv: [own], limit: {nodes: 400}}
    stop: {pairs_min: 10, pairs_max: 50}
";
        let file = RunFile::parse(text).unwrap();
        assert_eq!(file.run_id.as_deref(), Some("nightly"));
        assert_eq!(file.queue.as_deref(), Some("research"));
        let RunSpec::Gauntlet(gauntlet) = file.spec else { panic!("a gauntlet was written") };
        assert_eq!(gauntlet.candidate.limit, Limit::Nodes(800));
        assert_eq!((gauntlet.stop.pairs_min, gauntlet.stop.alpha_ppm), (Some(10), 50_000));
    }

    #[test]
    fn a_typing_error_is_not_taken_for_a_default() {
        let text = "{spec: {job: {argv: [x], completion: 3}}}";
        let error = RunFile::parse(text).unwrap_err();
        assert!(error.contains("completion"), "{error}");
    }

    #[test]
    fn a_custom_resource_is_a_run_with_its_name() {
        let text = "
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata: {name: sweep, namespace: lab, labels: {app: x}}
spec: {template: {command: [train]}, maxAttempts: 2, queueName: research}
";
        let file = RunFile::parse(text).unwrap();
        assert_eq!(
            (file.run_id.as_deref(), file.queue.as_deref()),
            (Some("sweep"), Some("research"))
        );
        assert!(matches!(file.spec, RunSpec::Job(job) if job.max_attempts == 2));
        let pod = text.replace("ringrift.dev/v1alpha1", "v1");
        assert!(RunFile::parse(&pod).unwrap_err().starts_with("apiVersion is \"v1\""));
    }

    #[test]
    fn fuzzed_resources_are_read_or_refused() {
        let resources = [
            include_str!("../../../examples/job.yaml"),
            include_str!("../../../examples/gauntlet.yaml"),
            include_str!("../../../examples/tournament.yaml"),
        ];
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        ringrift_support::fuzz::check(&resources, 3_000, |bytes| {
            RunFile::parse(&text(bytes)).is_ok()
        });
    }

    #[test]
    fn the_examples_of_the_first_release_mean_the_same_as_the_current_ones() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for name in ["job.yaml", "gauntlet.yaml", "tournament.yaml"] {
            let example_in = |directory: &str| {
                let text = std::fs::read_to_string(root.join(directory).join(name)).unwrap();
                RunFile::parse(&text.replace("/bin/ringrift", "ringrift")).unwrap()
            };
            let mut old = example_in("tests/support/examples-0");
            let new = example_in("examples");
            // Only the current ones request resources.
            old.spec.resources_mut().clone_from(new.spec.resources());
            assert_eq!((old.run_id, old.queue, old.spec), (new.run_id, new.queue, new.spec));
            assert!(new.spelling.deprecated.is_empty());
        }
    }
}
