//! Stored clusters, as the command line and Python choose among them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use ringrift_harness::agents::{Binaries, SECRET};
use tokio::process::Command;

use super::{json, one_agent, ringrift, text};

type Variables<'a> = &'a [(&'a str, &'a str)];

async fn python_path() -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/python-path");
    let output = Command::new(script).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// A machine on which no agent runs.
struct Laptop(tempfile::TempDir);

impl Laptop {
    fn file(&self) -> PathBuf {
        self.0.path().join(".config/ringrift/clusters.json")
    }

    async fn run(&self, mut command: Command, variables: Variables<'_>) -> Output {
        command
            .env("HOME", self.0.path())
            .env_remove("XDG_CONFIG_HOME")
            .env_remove("XDG_STATE_HOME");
        command.envs(variables.iter().copied());
        command.stdin(Stdio::null()).kill_on_drop(true).output().await.unwrap()
    }

    async fn ringrift(&self, line: &str, variables: Variables<'_>) -> Output {
        let mut command = Command::new(Binaries::locate(None).unwrap().cli());
        command.args(line.split_whitespace());
        self.run(command, variables).await
    }

    async fn refusal(&self, line: &str) -> String {
        let output = self.ringrift(line, &[]).await;
        assert!(!output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    /// The number of tasks of the run `mark`, on which the command line and Python must agree.
    async fn finds(&self, cluster: Option<&str>, variables: Variables<'_>) -> Option<String> {
        let flag = cluster.map(|name| format!("--cluster {name}")).unwrap_or_default();
        let by_command = self.ringrift(&format!("get mark --json {flag}"), variables).await;
        let argument = cluster.map(|name| format!("cluster={name:?}")).unwrap_or_default();
        let program = format!(
            "import json, pickle, ringrift\n\
             client = pickle.loads(pickle.dumps(ringrift.Client({argument})))\n\
             print(json.dumps(client.run('mark').status()))"
        );
        let mut python = Command::new("python3");
        python.env("PYTHONPATH", python_path().await).args(["-B", "-c", &program]);
        let by_python = self.run(python, variables).await;
        let [one, other] = [&by_command, &by_python]
            .map(|output| output.status.success().then(|| json(output)["total"].to_string()));
        assert_eq!(one, other, "{by_command:?}\n{by_python:?}");
        one
    }
}

/// Gives the cluster a run `mark` with this many tasks, and returns a token of it.
async fn mark(agent: &str, count: &str) -> String {
    let submitted =
        ringrift(agent, &["submit", "--run-id", "mark", "--count", count, "true"]).await;
    assert!(submitted.status.success(), "{submitted:?}");
    let made = ringrift(agent, &["token", "create", "anna", "--role", "read"]).await;
    assert!(!String::from_utf8_lossy(&made.stderr).contains("rrt_"), "notes go to logs: {made:?}");
    text(&made).trim().to_owned()
}

#[tokio::test]
async fn flags_and_variables_win_over_the_current_cluster() {
    let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let (mut first_cluster, first) = one_agent(dirs[0].path()).await;
    let (mut second_cluster, second) = one_agent(dirs[1].path()).await;
    let laptop = Laptop(tempfile::tempdir().unwrap());
    for (agent, count, name) in [(&first, "1", "one"), (&second, "2", "two")] {
        let line = format!("login {agent} --name {name} --token {}", mark(agent, count).await);
        json(&laptop.ringrift(&format!("{line} --json"), &[]).await);
    }
    assert_eq!(fs::metadata(laptop.file()).unwrap().permissions().mode() & 0o777, 0o600);
    let as_url = format!("http://{first}");
    let agents = "RINGRIFT_AGENTS";
    let token = "RINGRIFT_CLUSTER_AUTH_TOKEN";
    let cases: [(Option<&str>, Variables<'_>, Option<&str>); 11] = [
        (None, &[], Some("2")),
        (Some("one"), &[], Some("1")),
        (Some("three"), &[], None),
        (None, &[("RINGRIFT_CLUSTER", "one")], Some("1")),
        (None, &[(agents, &first)], Some("1")),
        (None, &[(agents, &as_url), (token, SECRET)], Some("1")),
        (None, &[(token, SECRET)], Some("2")),
        (Some("two"), &[(agents, &first), (token, "of another cluster")], Some("2")),
        (None, &[("RINGRIFT_CLUSTER", "one"), (token, "of-another-cluster")], None),
        // The stored token would be valid there, and must not be sent.
        (None, &[(agents, &as_url)], None),
        (None, &[(agents, &as_url), ("RINGRIFT_CLUSTER", "one")], None),
    ];
    for (cluster, variables, expected) in cases {
        let found = laptop.finds(cluster, variables).await;
        assert_eq!(found.as_deref(), expected, "{cluster:?} {variables:?}");
    }

    let listed = laptop.ringrift("clusters use one --json", &[]).await;
    assert!(!text(&listed).contains("rrt_"), "{listed:?}");
    assert_eq!(json(&listed)["clusters"][0]["current"], true);
    assert_eq!(laptop.finds(None, &[]).await.as_deref(), Some("1"));
    assert!(laptop.ringrift("logout", &[]).await.status.success());
    assert_eq!(laptop.finds(Some("one"), &[]).await, None);
    assert_eq!(laptop.finds(Some("two"), &[]).await.as_deref(), Some("2"));
    assert_eq!(first_cluster.stop().await, Vec::<String>::new());
    assert_eq!(second_cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_bad_login_or_a_damaged_file_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let laptop = Laptop(tempfile::tempdir().unwrap());
    let token = mark(&agent, "1").await;
    let login = format!("login {agent} --token {token}");
    assert!(text(&laptop.ringrift(&login, &[]).await).starts_with("logged in to 127.0.0.1,"));
    let stored = fs::read_to_string(laptop.file()).unwrap();
    let join_token = text(&ringrift(&agent, &["ca", "invite"]).await);
    for (line, cause) in [
        (format!("login {agent}"), "on standard input"),
        (format!("login {agent} --token other"), "different secret"),
        (format!("login {agent} --token {token}0"), "expired or was revoked"),
        (format!("login {agent} --token {join_token}"), "for agents or workers"),
        (format!("login http://{agent} --token {token}"), "without TLS"),
        (format!("{login} --name local"), "stands for the agent"),
        (format!("{login} --ca-file /etc/passwd"), "certificates in PEM"),
        (format!("{login} --proxy socks5://127.0.0.1:1"), "--proxy must be"),
        ("clusters use other".to_owned(), "only 127.0.0.1, local"),
        ("logout other".to_owned(), "only 127.0.0.1, local"),
    ] {
        let said = laptop.refusal(&line).await;
        assert!(said.contains(cause), "{line}: {said}");
    }
    assert_eq!(fs::read_to_string(laptop.file()).unwrap(), stored);

    for variable in ["RINGRIFT_CLUSTER_AUTH_TOKEN", "RINGRIFT_CLUSTER_AUTH_TOKEN_FILE"] {
        let of_another = [(variable, "of-another-cluster")];
        let without_token = laptop.ringrift(&format!("login {agent}"), &of_another).await;
        assert!(String::from_utf8_lossy(&without_token.stderr).contains("on standard input"));
        assert!(laptop.ringrift(&login, &of_another).await.status.success());
    }
    let task = ringrift(&agent, &["submit", "--wait", "printenv", "RINGRIFT_CLUSTER"]).await;
    assert_eq!(text(&task).lines().next(), Some("local"), "tasks follow no login: {task:?}");

    let damaged = format!(r#"{{"clusters": "{token}"}}"#);
    fs::write(laptop.file(), &damaged).unwrap();
    for line in ["ls", "clusters", &login] {
        let said = laptop.refusal(line).await;
        assert!(said.contains("clusters.json: line 1") && !said.contains(&token), "{said}");
    }
    assert_eq!(fs::read_to_string(laptop.file()).unwrap(), damaged);
    let given = [("RINGRIFT_AGENTS", agent.as_str()), ("RINGRIFT_CLUSTER_AUTH_TOKEN", SECRET)];
    assert_eq!(laptop.finds(None, &given).await.as_deref(), Some("1"));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
