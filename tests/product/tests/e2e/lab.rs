//! The cluster as its people see it: an administrator, and Anna, who is the admin of the namespace `lab` and nothing else.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use ringrift_harness::agents::built_programs;
use ringrift_product::cluster::{Kubernetes, Observation, TROUBLE_LIMIT, write_images};
use serde_json::{Value, json};

pub(crate) type Checked<T> = Result<T, Box<dyn std::error::Error>>;

/// An image of a user. It has Python, a shell and a few tools, and no file of RingRift.
pub(crate) const IMAGE: &str = "docker.io/library/python:3.13-slim";
/// An image in a registry, which is pulled for each pod.
pub(crate) const APP: &str = "registry.test/app:latest";
/// Two cores share three nodes, the control plane and the engines.
pub(crate) const LIMIT: Duration = Duration::from_secs(240);

pub(crate) struct Lab {
    pub(crate) cluster: Kubernetes,
    pub(crate) root: PathBuf,
    /// The folder of the cluster's files.
    pub(crate) state: PathBuf,
    /// The folder of the programs in RingRift's image.
    programs: PathBuf,
}

impl Lab {
    /// Runs `scenarios` in a new cluster. `more_images` is an argument for `tests/scripts/image/build-for-day-two`.
    pub(crate) fn run(
        more_images: Option<&str>,
        scenarios: impl FnOnce(&Self) -> Checked<()>,
    ) -> Checked<()> {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let built = built_programs();
        let programs = std::env::var_os("RINGRIFT_IMAGE_PROGRAMS").map_or(built, PathBuf::from);
        let images = tempfile::tempdir()?;
        println!("{}", write_images(images.path(), &programs)?);
        if let Some(which) = more_images {
            let mut build = Command::new(root.join("tests/scripts/image/build-for-day-two"));
            assert!(
                build.args([images.path(), &programs]).arg(which).status()?.success(),
                "no images of {which}"
            );
        }
        // Short, since paths of sockets are bounded; unique, since two checkouts may run this at once.
        let state = PathBuf::from(format!("/tmp/ringrift-e2e-{}", std::process::id()));
        let lab = Self { cluster: Kubernetes::up(&state, images.path())?, root, state, programs };
        std::fs::create_dir(lab.state.join("bin"))?;
        std::os::unix::fs::symlink(
            lab.programs.join("ringrift"),
            lab.state.join("bin/kubectl-ringrift"),
        )?;
        lab.shell(
            "kubectl create namespace lab
             kubectl label namespace lab pod-security.kubernetes.io/enforce=restricted
             kubectl create rolebinding anna --namespace lab --clusterrole admin --user anna",
        )?;
        if let Err(error) = scenarios(&lab) {
            println!("{}", lab.cluster.report());
            return Err(error);
        }
        lab.cluster.down()?;
        assert!(!lab.state.exists(), "the cluster left {}", lab.state.display());
        let mounts = std::fs::read_to_string("/proc/mounts")?;
        assert!(!mounts.contains(&*lab.state.to_string_lossy()), "mounts are left: {mounts}");
        Ok(())
    }

    /// Runs commands in the folder of the checkout. `kubectl` is the administrator's, and `anna` is Anna's.
    pub(crate) fn shell(&self, commands: &str) -> Checked<String> {
        let root = self.root.display();
        let state = self.state.display();
        let programs = self.programs.display();
        let script = format!(
            "set -eo pipefail; cd '{root}'; export STATE={state} PATH='{state}/bin:{programs}':$PATH
             anna() {{ kubectl --as anna --namespace lab \"$@\"; }}\n{commands}"
        );
        Ok(self.cluster.exec(&["bash", "-c", &script])?)
    }

    /// Like [`Self::shell`], and prints the output.
    pub(crate) fn show(&self, commands: &str) -> Checked<String> {
        let output = self.shell(commands)?;
        println!("$ {commands}\n{output}");
        Ok(output)
    }

    /// The beginning of a command for the first voter, with the cluster's secret. It needs no API server.
    pub(crate) fn command_line(&self) -> Checked<String> {
        let voter = self.shell("kubectl get pod --namespace ringrift ringrift-voter-0 --output jsonpath={.status.podIP}")?;
        Ok(format!("ringrift --agent {voter}:8770 --token {}", self.secret()?))
    }

    pub(crate) fn secret(&self) -> Checked<String> {
        self.shell("kubectl get secret --namespace ringrift ringrift-token --output jsonpath={.data.token} | base64 -d")
    }

    /// Gives each node a volume for a voter's claim, in a default StorageClass.
    pub(crate) fn add_volumes(&self) -> Checked<()> {
        let class = json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": true,
            "metadata": { "name": "local", "annotations": { "storageclass.kubernetes.io/is-default-class": "true" } },
        });
        self.shell(&format!("echo '{class}' | kubectl apply --filename -"))?;
        for node in ["node-1", "node-2", "node-3"] {
            let place =
                json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": [node] });
            let volume = json!({ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": node }, "spec": {
                "storageClassName": "local", "capacity": { "storage": "8Gi" }, "accessModes": ["ReadWriteOnce"], "local": { "path": "/var/lib/volume" },
                "nodeAffinity": { "required": { "nodeSelectorTerms": [{ "matchExpressions": [place] }] } },
            } });
            // The folder belongs to root, like a new disk.
            self.shell(&format!(
                "mkdir $STATE/{node}/lib/volume; echo '{volume}' | kubectl apply --filename -"
            ))?;
        }
        Ok(())
    }

    /// Pushes [`APP`] with this text in `/version`, and returns its digest.
    pub(crate) fn push_app(&self, version: &str) -> Checked<String> {
        self.shell(&format!(
            "tests/scripts/image/push-app $STATE '{}' {version}",
            self.programs.display()
        ))
    }

    /// The commands in a section of the page for administrators.
    pub(crate) fn commands_on_the_page(&self, heading: &str) -> Checked<String> {
        let page = std::fs::read_to_string(self.root.join("docs/operations/kubernetes.md"))?;
        let block = page
            .split_once(&format!("# {heading}\n"))
            .and_then(|(_, it)| it.split("```").nth(1)?.strip_prefix("sh kubernetes\n"));
        Ok(block.ok_or(format!("the section {heading} has no commands"))?.to_owned())
    }

    /// Adds tools of `tests/scripts/cluster/platform` to the cluster.
    pub(crate) fn add(&self, tools: &[&str]) -> Checked<()> {
        let add =
            |tool| self.shell(&format!("tests/scripts/cluster/platform $STATE {tool}")).map(drop);
        tools.iter().try_for_each(add)
    }

    /// The block of YAML with this beginning on the page for administrators, or on that for users.
    pub(crate) fn yaml_on_the_page(&self, beginning: &str) -> Checked<String> {
        let read = |page| std::fs::read_to_string(self.root.join(page));
        let page = read("docs/operations/kubernetes.md")? + &read("docs/guides/kubernetes.md")?;
        let mut blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n"));
        let block = blocks.find(|block| block.starts_with(beginning));
        Ok(block.ok_or(format!("no block of the page begins with `{beginning}`"))?.to_owned())
    }

    /// Anna applies an object.
    pub(crate) fn apply(&self, kind: &str, name: &str, spec: &Value) -> Checked<()> {
        let object = json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": kind, "metadata": { "name": name }, "spec": spec });
        self.shell(&format!("anna apply --server-side --filename - <<'END'\n{object}\nEND"))
            .map(drop)
    }

    /// Anna applies a pool that always has `runners` pods, and waits for them.
    pub(crate) fn warm_pool(&self, name: &str, runners: u32, slots: u32) -> Checked<()> {
        self.apply("RunnerPool", name, &json!({ "image": IMAGE, "runners": { "min": runners, "max": runners }, "slotsPerRunner": slots }))?;
        self.wait(&format!("rrp/{name}"), LIMIT, |status| status["state"] == "Steady").map(drop)
    }

    /// Anna applies a Job that runs in a pool.
    pub(crate) fn job(
        &self,
        name: &str,
        pool: &str,
        command: &[&str],
        completions: u32,
    ) -> Checked<()> {
        self.apply("Job", name, &json!({ "runnerPoolName": pool, "template": { "command": command }, "completions": completions }))
    }

    /// Waits until the status of an object in `lab` is as wanted, and returns the status.
    pub(crate) fn wait(
        &self,
        object: &str,
        limit: Duration,
        is_so: impl Fn(&Value) -> bool,
    ) -> Checked<Value> {
        self.wait_in("lab", object, limit, is_so)
    }

    /// Like [`Self::wait`], in any namespace.
    pub(crate) fn wait_in(
        &self,
        namespace: &str,
        object: &str,
        limit: Duration,
        is_so: impl Fn(&Value) -> bool,
    ) -> Checked<Value> {
        Ok(self.cluster.wait_for(&format!("the status of {object}"), limit, |cluster| {
            let text = cluster.kubectl(&[
                "get",
                "--namespace",
                namespace,
                object,
                "--output=jsonpath={.status}",
            ])?;
            let status = serde_json::from_str(&text).unwrap_or_default();
            Ok(if is_so(&status) { Observation::Found(status) } else { Observation::NotYet(text) })
        })?)
    }

    /// Waits until commands succeed and print nothing.
    pub(crate) fn wait_for_none(&self, commands: &str) -> Checked<()> {
        Ok(self.cluster.wait_for(&format!("`{commands}` prints nothing"), LIMIT, |_| {
            let output = self.shell(commands).unwrap_or_else(|error| error.to_string());
            Ok(if output.trim().is_empty() {
                Observation::Found(())
            } else {
                Observation::NotYet(output)
            })
        })?)
    }

    /// Waits for the end of an object, and returns its status if it is complete.
    pub(crate) fn complete(&self, object: &str) -> Checked<Value> {
        let status = self.wait(object, LIMIT, |status| holds(status, "Finished"))?;
        println!("{object}: {} {}", status["reason"], status["message"]);
        if holds(&status, "Complete") {
            Ok(status)
        } else {
            Err(format!("{object} failed: {status}").into())
        }
    }

    /// Waits until a Job has this reason, and these words in its message.
    pub(crate) fn trouble(&self, job: &str, reason: &str, words: &str) -> Checked<Value> {
        let begin = std::time::Instant::now();
        let is_named = |status: &Value| {
            status["reason"] == reason
                && status["message"].as_str().is_some_and(|it| it.contains(words))
        };
        let status = self.wait(&format!("rrj/{job}"), TROUBLE_LIMIT, is_named)?;
        println!("{job} after {:.1?}: {reason}: {}", begin.elapsed(), status["message"]);
        Ok(status)
    }
}

/// Whether a condition of a status is true.
pub(crate) fn holds(status: &Value, wanted: &str) -> bool {
    status["conditions"]
        .as_array()
        .into_iter()
        .flatten()
        .any(|it| it["type"] == wanted && it["status"] == "True")
}
