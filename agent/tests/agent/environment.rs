//! The environment variables of a real agent.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::Command;

use clap::CommandFactory as _;
use ringrift_node::settings::args::Args;

/// Whether the agent succeeds, and its output with single blanks.
fn agent(flags: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringrift-agent"));
    command.args(flags.split(' ')).env_clear().env("HOME", "/nonexistent");
    let output = command.envs(variables.iter().copied()).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), Vec::from_iter(text.split_whitespace()).join(" "))
}

#[test]
fn every_empty_variable_counts_as_unset() {
    let command = Args::command();
    let names = command.get_arguments().filter_map(|it| it.get_env()?.to_str());
    let names = names.filter(|name| *name != "HOME").chain(["RINGRIFT_P2P_PORT", "RINGRIFT_SLOT"]);
    let empty = Vec::from_iter(names.map(|name| (name, "")));
    assert_eq!(agent("--check-config", &empty), (true, agent("--check-config", &[]).1));
}

#[test]
fn the_variables_of_the_original_apply_unless_ours_do() {
    let original = [
        ("RINGRIFT_P2P_PEERS", "http://127.0.0.2:1,127.0.0.3:1"),
        ("RINGRIFT_P2P_HOST", "0.0.0.0"),
        ("RINGRIFT_P2P_PORT", "9000"),
        ("RINGRIFT_P2P_STATE_DIR", "/nonexistent/p2p"),
        ("RINGRIFT_ADVERTISE_HOST", "127.0.0.4"),
    ];
    let (succeeds, text) = agent("--check-config", &original);
    assert!(succeeds && !text.contains("no effect"), "{text}");
    for line in [
        "--join http://127.0.0.2:1,127.0.0.3:1 RINGRIFT_P2P_PEERS",
        "--listen 0.0.0.0:9000 RINGRIFT_P2P_HOST, RINGRIFT_P2P_PORT",
        "--data-dir /nonexistent/p2p RINGRIFT_P2P_STATE_DIR",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let ours = [("RINGRIFT_JOIN", "127.0.0.5:1"), ("RINGRIFT_LISTEN", "127.0.0.1:2")];
    let (_, text) = agent("--check-config", &[&original[..], &ours].concat());
    for line in [
        "--join 127.0.0.5:1",
        "RINGRIFT_P2P_PEERS has no effect",
        "RINGRIFT_P2P_PORT has no effect",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
}

#[test]
fn an_unknown_variable_is_logged_without_its_value() {
    // The wrong flag ends the agent after the warning.
    let (_, log) = agent("--voters 2", &[("RINGRIFT_TOKN", "s3cret"), ("RINGRIFT_QUEUE", "a")]);
    assert!(log.contains("RINGRIFT_TOKN"), "{log}");
    assert!(!log.contains("s3cret") && !log.contains("RINGRIFT_QUEUE"), "{log}");
}

#[test]
fn an_agent_stays_with_the_data_that_it_has() {
    let state = tempfile::tempdir().unwrap();
    std::fs::create_dir(state.path().join("ringrift")).unwrap();
    std::fs::write(state.path().join("ringrift/node-id"), "a").unwrap();
    let state = state.path().to_str().unwrap();
    let (_, text) = agent(
        "--check-config",
        &[("XDG_STATE_HOME", state), ("RINGRIFT_P2P_STATE_DIR", "/nonexistent/p2p")],
    );
    assert!(text.contains(&format!("data directory: {state}/ringrift")), "{text}");
    assert!(text.contains("RINGRIFT_P2P_STATE_DIR has no effect"), "{text}");
}
