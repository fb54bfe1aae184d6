//! Machines without an agent run tasks over SSH: a real OpenSSH server, an agent that copies itself there, and broken
//! connections.
//!
//! The server's users have their home in a folder of the test, so nothing is left on this machine.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ringrift_client::Client;
use ringrift_harness::agents::{Binaries, Cluster, free_port, wait_for};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(90);

/// An OpenSSH server with a key that it accepts, and the settings of a client for it.
struct Server {
    process: Child,
    options: String,
}

impl Server {
    fn start(dir: &Path) -> Self {
        let at = |name: &str| dir.join(name).display().to_string();
        for key in ["host", "user"] {
            let made = Command::new("ssh-keygen")
                .args(["-qt", "ed25519", "-N", "", "-f", &at(key)])
                .status();
            assert!(made.unwrap().success());
        }
        let home = dir.join("home");
        fs::create_dir(&home).unwrap();
        let port = free_port().unwrap();
        // Compressing a debug build of the agent takes ten seconds of CPU time for each machine.
        let server = format!(
            "Port {port}\nListenAddress 127.0.0.1\nHostKey {}\nAuthorizedKeysFile {}\nStrictModes no\nUsePAM no\n\
             PermitRootLogin yes\nPidFile none\nCompression no\nForceCommand cd {home} && HOME={home} exec sh -c \
             \"$SSH_ORIGINAL_COMMAND\"\n",
            at("host"),
            at("user.pub"),
            home = home.display()
        );
        fs::write(at("server"), server).unwrap();
        let key = fs::read_to_string(at("host.pub")).unwrap();
        fs::write(at("known"), format!("[127.0.0.1]:{port} {key}")).unwrap();
        let client = format!(
            "Host stranger\nUserKnownHostsFile /dev/null\nStrictHostKeyChecking no\nHost *\nUserKnownHostsFile {}\n\
             HostName 127.0.0.1\nPort {port}\nIdentityFile {}\nGlobalKnownHostsFile /dev/null\nControlMaster auto\n\
             ControlPath {}\nControlPersist 10m\n",
            at("known"),
            at("user"),
            at("master")
        );
        fs::write(at("client"), client).unwrap();
        // The server refuses to start without its folder.
        fs::create_dir_all("/run/sshd").unwrap();
        let log = fs::File::create(at("server.log")).unwrap();
        let process = Command::new("/usr/sbin/sshd")
            .args(["-D", "-e", "-f", &at("server")])
            .stdin(Stdio::null())
            .stderr(log)
            .spawn();
        Self { process: process.unwrap(), options: format!("ssh -F {}", at("client")) }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _gone = self.process.kill();
        let _gone = self.process.wait();
    }
}

/// The agents that were started in the home of the server's user.
fn far_agents(home: &Path) -> Vec<Pid> {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let is_agent = |at: &Path| {
        let program = fs::read_link(at.join("exe")).unwrap_or_default();
        let line = fs::read_to_string(at.join("cmdline")).unwrap_or_default();
        // It starts another one for a moment, which looks for GPUs.
        program.ends_with("ringrift-agent")
            && line.ends_with("tethered\0")
            && fs::read_link(at.join("cwd")).is_ok_and(|it| it == home)
    };
    let agents = processes.filter(|process| is_agent(&process.path()));
    agents.filter_map(|it| Pid::from_raw(it.file_name().to_str()?.parse().ok()?)).collect()
}

/// The connections of an agent that carry tasks.
fn connections(agent: u32) -> Vec<Pid> {
    let threads = fs::read_dir(format!("/proc/{agent}/task")).into_iter().flatten().flatten();
    let children = threads.filter_map(|it| fs::read_to_string(it.path().join("children")).ok());
    let children: String = children.collect();
    let carries = |pid: &&str| {
        let line = fs::read_to_string(format!("/proc/{pid}/cmdline"));
        line.is_ok_and(|line| line.contains("tethered"))
    };
    let carrying = children.split_ascii_whitespace().filter(carries);
    carrying.filter_map(|pid| Pid::from_raw(pid.parse().ok()?)).collect()
}

/// Kills these processes, and waits for two other ones.
async fn kill_and_await(what: &str, find: impl Fn() -> Vec<Pid>) {
    let killed = find();
    assert_eq!(killed.len(), 2, "{what}");
    killed.iter().for_each(|process| kill_process(*process, Signal::KILL).unwrap());
    let others = || async {
        let now = find();
        Ok((now.len() == 2 && !now.iter().any(|process| killed.contains(process))).then_some(()))
    };
    wait_for(&format!("there are other {what}"), LIMIT, others).await.unwrap();
}

async fn until(client: &Client, what: &str, path: &str, is_true: impl Fn(&Value) -> bool) -> Value {
    let found = wait_for(what, LIMIT, || async {
        let value: Value = client.get(path).await.map_err(|error| error.to_string())?;
        if is_true(&value) { Ok(Some(value)) } else { Err(value.to_string()) }
    });
    found.await.unwrap()
}

/// Starts an agent without slots, and waits until the machines `box` and `other` offer theirs.
async fn agent_with_machines(server: &Server, dir: &Path) -> (Cluster, Client) {
    let options =
        ["box --slots 2 --disk-limit 100", "other --slots 2 --disk-limit 100", "stranger"];
    let mut flags = vec!["--ssh-command".to_owned(), server.options.clone()];
    flags.extend(options.iter().flat_map(|host| ["--ssh".to_owned(), (*host).to_owned()]));
    let binaries = Binaries::locate(None).unwrap();
    let cluster = Cluster::start_with(binaries, dir, 1, 0, &flags).unwrap();
    cluster.wait_until_agreed(1, LIMIT).await.unwrap();
    let client = cluster.client().unwrap();
    let offer = |nodes: &Value| nodes["nodes"].as_array().is_some_and(|nodes| nodes.len() == 2);
    until(&client, "two machines offer what they have", "/nodes", offer).await;
    (cluster, client)
}

async fn submit(client: &Client, run_id: &str, job: Value) {
    let run = json!({ "run_id": run_id, "spec": { "job": job } });
    let _accepted: Value = client.post("/runs", &run).await.unwrap();
}

async fn end_of(client: &Client, run_id: &str) -> Value {
    until(client, "the run ends", &format!("/runs/{run_id}"), |run| run["phase"] != "active").await
}

#[tokio::test]
async fn tasks_over_ssh_are_held_to_their_memory_and_their_time() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (mut cluster, client) = agent_with_machines(&server, dir.path()).await;

    let hog = ["python3", "-c", "import time; taken = b'x' * (400 << 20); time.sleep(600)"];
    submit(&client, "hog", json!({ "argv": hog, "resources": { "memory_mib": 100 } })).await;
    submit(&client, "slow", json!({ "argv": ["sleep", "600"], "timeout_seconds": 1 })).await;
    for (run_id, cause) in [("hog", "MiB of memory"), ("slow", "within 1.0 s")] {
        let run = end_of(&client, run_id).await;
        assert!(run["failures"][0]["error"].as_str().unwrap().contains(cause), "{run}");
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_task_on_a_machine_that_is_cut_off_ends_before_another_machine_begins_it() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (mut cluster, client) = agent_with_machines(&server, dir.path()).await;

    // The first program holds a lock for as long as it lives, and the second one fails if the lock is taken. A lost machine
    // costs no attempt, so that failure would use up the only one.
    let script =
        "exec 9>>$DIR/lock; flock -n 9 || exit 1; mkdir $DIR/first && exec sleep 600; true";
    let env = json!({ "DIR": dir.path() });
    submit(&client, "once", json!({ "argv": ["sh", "-c", script], "env": env, "max_attempts": 1 }))
        .await;
    let runs = || async { Ok(dir.path().join("first").exists().then_some(())) };
    wait_for("the first attempt runs", LIMIT, runs).await.unwrap();
    let item: Value = client.get("/work/once%2F0").await.unwrap();
    let holder = item["claimed_by"].as_str().unwrap();
    let settings = fs::read_to_string(dir.path().join("client")).unwrap();
    let unreachable = format!("Host {holder}\nProxyCommand false\n{settings}");
    fs::write(dir.path().join("client"), unreachable).unwrap();
    for connection in connections(cluster.agents[0].pid().unwrap()) {
        kill_process(connection, Signal::KILL).unwrap();
    }
    let run = end_of(&client, "once").await;
    assert_eq!(run["phase"], "succeeded", "{run}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn machines_without_an_agent_run_tasks_and_games_and_survive_broken_connections() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let home = dir.path().join("home");
    let (mut cluster, client) = agent_with_machines(&server, dir.path()).await;

    // A task outlives the connection of its machine, and its agent there.
    let begun = dir.path().join("begun");
    let script = "echo $$ >> $DIR/begun; until [ -e $DIR/go ]; do sleep 0.1; done; echo done";
    let job = json!({ "argv": ["sh", "-c", script], "env": { "DIR": dir.path() } });
    submit(&client, "long", job).await;
    let runs = || async { Ok(begun.exists().then_some(())) };
    wait_for("the task runs", LIMIT, runs).await.unwrap();
    let agent = cluster.agents[0].pid().unwrap();
    kill_and_await("connections", || connections(agent)).await;
    let both = || async { Ok((far_agents(&home).len() == 2).then_some(())) };
    wait_for("there are two agents again", LIMIT, both).await.unwrap();
    kill_and_await("agents on the other machines", || far_agents(&home)).await;
    fs::write(dir.path().join("go"), "").unwrap();
    let run = end_of(&client, "long").await;
    assert_eq!(run["phase"], "succeeded", "{run}");
    assert_eq!(fs::read_to_string(&begun).unwrap().lines().count(), 1, "it began once");
    assert_eq!(client.get_text("/work/long%2F0/logs").await.unwrap(), "done\n");

    let own = |name: &str| json!({ "name": name, "argv": ["own"], "limit": { "depth": 1 } });
    let tournament = json!({ "job_id": "cup", "contestants": [own("a"), own("b")], "pairs": 20 });
    let start = json!({ "hosts": ["box"], "tournament": tournament });
    let state: Value = client.post("/tournament/ssh_start", &start).await.unwrap();
    assert_eq!(state["workers"], json!(["box"]), "{state}");
    let has_ended = |state: &Value| state["status"] == "completed";
    let path = "/tournament/ssh_status?job_id=cup";
    until(&client, "the tournament ends", path, has_ended).await;
    let ledger: Value = client.get("/runs/cup/ledger").await.unwrap();
    let pairs = ledger["pairs"].as_array().unwrap();
    assert!(pairs.len() == 20 && pairs.iter().all(|pair| pair["node"] == "box"), "{ledger}");
    let endless =
        json!({ "job_id": "league", "contestants": [own("a"), own("b")], "pairs": 5_000 });
    let start = json!({ "hosts": ["box"], "tournament": endless });
    client.post::<_, Value>("/tournament/ssh_start", &start).await.unwrap();
    until(&client, "a pair is played", "/runs/league", |run| run["done"].as_u64() > Some(0)).await;
    client
        .post::<_, Value>("/tournament/ssh_cancel", &json!({ "job_id": "league" }))
        .await
        .unwrap();
    assert_eq!(end_of(&client, "league").await["phase"], "cancelled");

    let log = fs::read_to_string(&cluster.agents[0].log).unwrap();
    assert!(log.contains("Host key verification failed"), "{log}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
    let none = || async { Ok(far_agents(&home).is_empty().then_some(())) };
    wait_for("no agent is left there", LIMIT, none).await.unwrap();
}

#[tokio::test]
async fn machines_over_ssh_exchange_blobs_and_hand_them_over_when_they_leave() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (mut cluster, client) = agent_with_machines(&server, dir.path()).await;
    let drain = async |node: &str, leave: bool| {
        let order = json!({ "reason": "returned", "leave": leave });
        let _: Value = client.put(&format!("/nodes/{node}/drain"), &order).await.unwrap();
    };
    drain("other", false).await;
    let write = ["sh", "-c", "echo kept > $0", "ringrift-output:out"];
    submit(&client, "write", json!({ "argv": write })).await;
    assert_eq!(end_of(&client, "write").await["phase"], "succeeded");

    drain("box", true).await;
    let has_left = |status: &Value| status["peers"]["box"]["state"] == "failed";
    until(&client, "the machine has left", "/status", has_left).await;
    let _: Value = client.delete("/nodes/other/drain", &()).await.unwrap();
    let blobs: Value = client.get("/data?all=true").await.unwrap();
    let input = format!("ringrift-data:{}", blobs["blobs"][0]["digest"].as_str().unwrap());
    submit(&client, "read", json!({ "argv": ["grep", "kept", input] })).await;
    assert_eq!(end_of(&client, "read").await["phase"], "succeeded");
    let agent = cluster.agents[0].pid().unwrap();
    let only_one = || async { Ok((connections(agent).len() == 1).then_some(())) };
    wait_for("only the other machine is connected", LIMIT, only_one).await.unwrap();
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
