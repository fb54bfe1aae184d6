//! The token of a real agent, as other processes of its user see it.

use std::process::Command;

use crate::launcher::{AGENT, launch};

const TOKEN: &str = "a-token-that-nobody-shall-see";

#[tokio::test]
async fn a_token_is_neither_in_the_environment_nor_in_the_arguments() {
    let mut by_environment = tokio::process::Command::new(AGENT);
    let mut by_argument = tokio::process::Command::new(AGENT);
    by_environment.env("RINGRIFT_CLUSTER_AUTH_TOKEN", TOKEN);
    by_argument.args(["--token", TOKEN]);
    for mut command in [by_environment, by_argument] {
        let directory = tempfile::tempdir().unwrap();
        let (agent, _) = launch(command.args(["--slots", "0"]), directory.path()).await;
        for file in ["environ", "cmdline"] {
            let seen = std::fs::read(format!("/proc/{}/{file}", agent.id().unwrap())).unwrap();
            let seen = String::from_utf8_lossy(&seen).into_owned();
            assert!(!seen.is_empty() && !seen.contains(TOKEN), "{file}: {seen}");
        }
    }
}

#[test]
fn an_agent_whose_port_is_taken_leaves_no_secret_behind() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let home = tempfile::tempdir().unwrap();
    let ended = Command::new(AGENT)
        .args(["--slots", "0", "--swim-port", "0", "--raft-port", "0", "--listen"])
        .arg(taken.local_addr().unwrap().to_string())
        .env("HOME", home.path())
        .env_remove("XDG_STATE_HOME")
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&ended.stderr);
    assert!(!ended.status.success() && error.contains("in use"), "{error}");
    let folder = home.path().join(".local/state/ringrift");
    assert!(folder.join("node-id").exists() && !folder.join("token").exists());
}

#[test]
fn the_check_of_settings_names_their_sources_and_hides_the_token() {
    let mut agent = Command::new(AGENT);
    agent
        .args(["--check-config", "--token", "s3cret", "--voters", "5", "--legacy-api", "--until="])
        .env("RINGRIFT_SWIM_PING_INTERVAL", "1")
        .env_remove("RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD");
    let of_the_seeds = [
        ("RINGRIFT_RAFT_PORT", "4400"),
        ("RINGRIFT_SWIM_PORT", "7900"),
        ("RINGRIFT_P2P_HEARTBEAT_INTERVAL", "10"),
        ("RINGRIFT_P2P_PEER_TIMEOUT", "45"),
        ("RINGRIFT_P2P_ELECTION_TIMEOUT", "4"),
        ("RINGRIFT_P2P_LEADER_LEASE_DURATION", "80"),
        ("RINGRIFT_RAFT_FALLBACK_AFTER", "20"),
    ];
    let checked = agent.envs(of_the_seeds).output().unwrap();
    let said =
        String::from_utf8_lossy(&checked.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    for part in [
        "--voters 5 flag",
        "-interval 1 RINGRIFT_SWIM_PING_INTERVAL",
        "8770 default",
        "disk limit: 70 %",
        "failure timeout 8s",
    ] {
        assert!(said.contains(part), "{part}: {said}");
    }
    for (name, value) in of_the_seeds {
        assert!(said.contains(&format!(" {value} {name}")), "{name}: {said}");
    }
    assert!(checked.status.success() && !said.contains("s3cret"), "{checked:?}");
    assert!(String::from_utf8_lossy(&checked.stderr).contains("--until is empty"));
    let mut plain = Command::new(AGENT);
    plain
        .args(["--check-config", "--data-dir=not-yet"])
        .env_remove("RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD");
    let limit = format!("disk limit: {} %", ringrift_system::disk::default_limit(".".as_ref()));
    assert!(String::from_utf8_lossy(&plain.output().unwrap().stdout).contains(&limit));
    let mut without_file = Command::new(agent.get_program());
    assert!(
        !without_file
            .args(["--check-config", "--token-file", "/no/such"])
            .output()
            .unwrap()
            .status
            .success()
    );
    assert!(!agent.env("RINGRIFT_SWIM_FAILURE_TIMEOUT", "5").output().unwrap().status.success());
}
