//! The environment of every scenario: the API server with the definitions and the chart's own roles, an
//! agent, and controllers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ringrift_client::Client;
use ringrift_harness::agents::{built_programs, wait_for};
use ringrift_harness::program::{Program, free_port};
use ringrift_product::apiserver::ApiServer;
use ringrift_wire::run::RunStatus;
use serde_json::Value;

pub(crate) type Checked<T> = Result<T, Box<dyn std::error::Error>>;

/// Where the release would be installed.
pub(crate) const SYSTEM: &str = "ringrift-system";
/// Where people's objects are.
pub(crate) const USERS: &str = "default";
/// A run of the examples on a busy machine.
pub(crate) const RUN_LIMIT: Duration = Duration::from_secs(300);
/// Something that the controller does within a look or two.
pub(crate) const SOON: Duration = Duration::from_secs(60);
/// That of the tokens with which people serve themselves.
pub(crate) const AUDIENCE: &str = "ringrift:test";
const TOKEN: &str = "of-the-api-tier";

/// An agent, which is a cluster of its own.
pub(crate) struct Agent {
    name: &'static str,
    pub(crate) port: u16,
    pub(crate) client: Client,
    process: Option<Program>,
}

impl Agent {
    pub(crate) fn new(name: &'static str) -> Checked<Self> {
        let port = free_port()?;
        let address = format!("127.0.0.1:{port}");
        let client = Client::new(&[address], Some(TOKEN.to_owned()), Duration::from_secs(5))?;
        Ok(Self { name, port, client, process: None })
    }

    /// Ends the agent as a person would.
    pub(crate) async fn stop(&mut self) -> Checked<()> {
        if let Some(agent) = self.process.take() {
            let ended = agent.stop(Duration::from_secs(20)).await?;
            let well = ended.is_some_and(|status| status.success());
            if !well {
                return Err(format!("{} ended with {ended:?}", self.name).into());
            }
        }
        Ok(())
    }
}

/// Everything.
pub(crate) struct World {
    pub(crate) api: ApiServer,
    pub(crate) agent: Agent,
    /// For the controllers that start next.
    pub(crate) has_self_service: bool,
    /// The controllers by name, each with the address of its probes and metrics.
    controllers: BTreeMap<String, (Program, Client)>,
    root: PathBuf,
}

impl World {
    pub(crate) async fn start() -> Checked<Self> {
        let begin = Instant::now();
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize()?;
        let api = ApiServer::start().await?;
        std::fs::write(api.dir().join("token"), TOKEN)?;
        let agent = Agent::new("agent")?;
        let mut world =
            Self { api, agent, has_self_service: false, controllers: BTreeMap::new(), root };
        world.start_agent().await?;
        println!("an API server and an agent are ready after {:?}", begin.elapsed());
        Ok(world)
    }

    /// Starts the agent that most scenarios use (again, with the data that it had).
    pub(crate) async fn start_agent(&mut self) -> Checked<()> {
        self.agent.process = Some(self.launch(&self.agent).await?);
        Ok(())
    }

    /// Starts another agent.
    pub(crate) async fn start_other_agent(&self, agent: &mut Agent) -> Checked<()> {
        agent.process = Some(self.launch(agent).await?);
        Ok(())
    }

    /// Where an agent keeps its data.
    pub(crate) fn data_of(&self, agent: &Agent) -> PathBuf {
        self.api.dir().join(agent.name)
    }

    async fn launch(&self, agent: &Agent) -> Checked<Program> {
        let arguments = [
            format!("--listen=127.0.0.1:{}", agent.port),
            format!("--data-dir={}", self.data_of(agent).display()),
            format!("--token-file={}", self.api.dir().join("token").display()),
            "--swim-port=0".to_owned(),
            "--raft-port=0".to_owned(),
            "--slots=2".to_owned(),
            "--gpus=0".to_owned(),
            "--price=36000".to_owned(),
        ];
        let path = self.binary("ringrift-agent")?;
        let process = Program::start(agent.name, &path, &arguments, &[], self.api.dir())?;
        wait_for("the agent leads", SOON, async || {
            let status = agent.client.status().await.map_err(|error| error.to_string())?;
            Ok(status.leader_id)
        })
        .await?;
        Ok(process)
    }

    /// A program of ours, from the folder of the build.
    pub(crate) fn binary(&self, name: &str) -> Checked<PathBuf> {
        let folder =
            std::env::var_os("RINGRIFT_BIN_DIR").map_or_else(built_programs, PathBuf::from);
        let path = folder.join(name);
        if path.is_file() {
            return Ok(path);
        }
        let path = path.display();
        Err(format!("{path} is missing; run `make debug`").into())
    }

    /// A file of the repository.
    pub(crate) fn file(&self, path: &str) -> String {
        self.root.join(path).display().to_string()
    }

    /// Starts a controller for the agent that most scenarios use.
    pub(crate) async fn start_controller(&mut self, name: &str) -> Checked<()> {
        self.start_controller_in(SYSTEM, self.agent.port, name).await
    }

    /// Starts a controller of the installation in `namespace`. It has the rights of the chart's service
    /// account and no others.
    pub(crate) async fn start_controller_in(
        &mut self,
        namespace: &str,
        agent_port: u16,
        name: &str,
    ) -> Checked<()> {
        let kubeconfig = self.account(namespace).await?;
        let port = free_port()?;
        let mut arguments = vec![
            // Without TLS, since the agents of an earlier version in this test have no certificate.
            format!("--agents=http://127.0.0.1:{agent_port}"),
            format!("--token-file={}", self.api.dir().join("token").display()),
            format!("--namespace={namespace}"),
            "--orphans-every=2".to_owned(),
            format!("--identity={name}"),
            format!("--listen=127.0.0.1:{port}"),
        ];
        arguments.extend(self.has_self_service.then(|| format!("--self-service={AUDIENCE}")));
        let path = self.binary("ringrift-controller")?;
        let environment = [("KUBECONFIG", kubeconfig.as_path())];
        let log = format!("controller-{name}");
        let program = Program::start(&log, &path, &arguments, &environment, self.api.dir())?;
        let probes = Client::new(&[format!("127.0.0.1:{port}")], None, Duration::from_secs(5))?;
        wait_for(&format!("controller {name} is ready"), SOON, async || {
            match probes.get_text("/readyz").await {
                Ok(_) => Ok(Some(())),
                Err(error) => Err(error.to_string()),
            }
        })
        .await?;
        self.controllers.insert(name.to_owned(), (program, probes));
        Ok(())
    }

    /// Takes a controller's process out of the world, to end it.
    pub(crate) fn controller(&mut self, name: &str) -> Checked<Program> {
        let found = self.controllers.remove(name);
        Ok(found.ok_or_else(|| format!("no controller {name}"))?.0)
    }

    /// Whether the controller still runs and says that it is alive.
    pub(crate) async fn is_alive(&mut self, name: &str) -> Checked<bool> {
        let found = self.controllers.get_mut(name);
        let (program, probes) = found.ok_or_else(|| format!("no controller {name}"))?;
        Ok(program.is_running() && probes.get_text("/healthz").await.is_ok())
    }

    pub(crate) fn signal(&self, name: &str, signal: rustix::process::Signal) -> Checked<()> {
        let found = self.controllers.get(name);
        Ok(found.ok_or_else(|| format!("no controller {name}"))?.0.signal(signal)?)
    }

    /// The most memory that a controller has had, in MiB.
    pub(crate) fn peak_mib(&self, name: &str) -> Checked<u64> {
        let pid = self
            .controllers
            .get(name)
            .and_then(|(program, _)| program.pid())
            .ok_or("no such controller")?;
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).ok_or("no VmHWM")?;
        Ok(line.trim_end_matches("kB").trim().parse::<u64>()? / 1_024)
    }

    /// The value of a metric, all its labels together.
    pub(crate) async fn metric(&self, name: &str, metric: &str) -> Checked<f64> {
        let found = self.controllers.get(name);
        let (_, probes) = found.ok_or_else(|| format!("no controller {name}"))?;
        let text = probes.get_text("/metrics").await?;
        let lines = text.lines().filter(|line| line.starts_with(metric));
        Ok(lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
    }

    /// The kubeconfig of the chart's service account for the controller, with the chart's own roles: a
    /// right that is missing there fails the scenarios.
    pub(crate) async fn account(&self, namespace: &str) -> Checked<PathBuf> {
        let name = format!("controller-of-{namespace}");
        let path = self.api.dir().join(format!("{name}.conf"));
        if path.is_file() {
            return Ok(path);
        }
        self.api.kubectl(&["create", "namespace", namespace]).await?;
        let mut arguments = vec!["template", "ringrift"];
        let chart = self.file("charts/ringrift");
        arguments.extend([
            chart.as_str(),
            "--namespace",
            namespace,
            "--set",
            "auth.token=of-a-test",
        ]);
        let shown: Vec<String> = [
            "clusterrole",
            "clusterrolebinding",
            "queues-clusterrole",
            "role",
            "rolebinding",
            "serviceaccount",
        ]
        .map(|file| format!("--show-only=templates/controller-{file}.yaml"))
        .to_vec();
        arguments.extend(shown.iter().map(String::as_str));
        let manifests = self.api.tools.helm(&arguments).await?;
        self.api.kubectl_with(&["apply", "--filename=-"], Some(&manifests)).await?;
        let create = ["create", "token", "ringrift-controller", "--namespace", namespace];
        let token = self.api.kubectl(&create).await?;
        Ok(self.api.write_kubeconfig(&name, token.trim())?)
    }

    pub(crate) async fn apply(&self, manifest: &str) -> Checked<()> {
        let apply = ["apply", "--namespace", USERS, "--filename=-"];
        self.api.kubectl_with(&apply, Some(manifest)).await?;
        Ok(())
    }

    /// An object as it is stored.
    pub(crate) async fn object(&self, name: &str) -> Checked<Value> {
        let get = ["get", "--namespace", USERS, name, "--output=json"];
        Ok(serde_json::from_str(&self.api.kubectl(&get).await?)?)
    }

    /// Waits until an object is as wanted, and gives it.
    pub(crate) async fn wait(
        &self,
        name: &str,
        wanted: &str,
        limit: Duration,
        is_so: impl Fn(&Value) -> bool,
    ) -> Checked<Value> {
        let condition = format!("{name}: {wanted}");
        let found = wait_for(&condition, limit, async || match self.object(name).await {
            Ok(object) if is_so(&object) => Ok(Some(object)),
            Ok(object) => Err(object["status"].to_string()),
            Err(error) => Err(error.to_string()),
        });
        Ok(found.await?)
    }

    /// Waits until an object has ended, and gives it when it ended well.
    pub(crate) async fn complete(&self, name: &str) -> Checked<Value> {
        let ended = |object: &Value| holds(object, "Complete") || holds(object, "Failed");
        let object = self.wait(name, "has ended", RUN_LIMIT, ended).await?;
        if holds(&object, "Complete") {
            println!("{name}: {} {}", object["status"]["reason"], object["status"]["message"]);
            Ok(object)
        } else {
            Err(format!("{name} failed: {}", object["status"]).into())
        }
    }

    /// The run of an object, as the agents see it.
    pub(crate) async fn run(&self, object: &Value) -> Checked<RunStatus> {
        let run_id = object["status"]["runId"].as_str().ok_or("no run in status")?;
        Ok(self.agent.client.run(run_id).await?)
    }

    pub(crate) async fn logs(&self) -> String {
        let objects = self.api.kubectl(&["get", "ringrift", "--all-namespaces"]).await;
        let mut logs = objects.unwrap_or_else(|error| error.to_string());
        logs.push_str(&self.api.logs());
        logs.extend(self.agent.process.as_ref().map(Program::tail));
        logs.extend(self.controllers.values().map(|(program, _)| program.tail()));
        logs
    }

    /// Ends everything politely; what has to be killed fails the test.
    pub(crate) async fn end(mut self) -> Checked<()> {
        for (name, (program, _)) in std::mem::take(&mut self.controllers) {
            let ended = program.stop(Duration::from_secs(15)).await?;
            let well = ended.is_some_and(|status| status.success());
            if !well {
                return Err(format!("controller {name} ended with {ended:?}").into());
            }
        }
        self.agent.stop().await?;
        Ok(self.api.stop().await?)
    }
}

/// A file to which tasks append lines: as many as ran, however often each of them did.
pub(crate) struct Trace(PathBuf);

impl Trace {
    pub(crate) fn new(world: &World, name: &str) -> Self {
        Self(world.api.dir().join(format!("{name}.trace")))
    }

    /// A Job of which each task appends a line.
    pub(crate) fn job(&self, name: &str, completions: u32) -> String {
        format!(
            "apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata: {{name: {name}}}
spec: {{template: {{command: [/bin/sh, -c, 'echo {name} >> {}']}}, completions: {completions}}}
",
            self.0.display()
        )
    }

    /// The lines, in order of the alphabet.
    pub(crate) fn lines(&self) -> Vec<String> {
        let text = std::fs::read_to_string(&self.0).unwrap_or_default();
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }
}

/// Whether a condition of an object is true.
pub(crate) fn holds(object: &Value, wanted: &str) -> bool {
    condition(object, wanted)["status"] == "True"
}

/// A condition of an object; null when it is absent.
pub(crate) fn condition<'a>(object: &'a Value, wanted: &str) -> &'a Value {
    let conditions = object["status"]["conditions"].as_array();
    let mut found = conditions.into_iter().flatten().filter(|one| one["type"] == wanted);
    found.next().unwrap_or(&Value::Null)
}

/// A Job of `/bin/sleep`.
pub(crate) fn sleepers(name: &str, seconds: u32, completions: u32) -> String {
    format!(
        "apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata: {{name: {name}}}
spec: {{template: {{command: [/bin/sleep, '{seconds}']}}, completions: {completions}, parallelism: 2}}
"
    )
}
