use clap::Parser as _;
use ringrift_core::time::Moment;

use super::*;

/// The settings of a command line.
fn config(line: &str) -> Result<Config, ConfigError> {
    Config::from_args(args(line))
}

fn args(line: &str) -> Args {
    let words = ["ringrift-agent", "--data-dir", "/tmp/of-a-test"];
    Args::try_parse_from(words.into_iter().chain(line.split_whitespace())).unwrap()
}

fn refusal(line: &str) -> String {
    match config(line) {
        Err(error) => error.to_string(),
        Ok(config) => panic!("{line:?} must be refused, got {config:?}"),
    }
}

#[test]
fn only_the_ipv6_wildcard_falls_back_to_ipv4() {
    let listen =
        |text: &str, has_ipv6: bool| or_ipv4(text.parse().unwrap(), || has_ipv6).to_string();
    assert_eq!(listen("[::]:8770", true), "[::]:8770");
    assert_eq!(listen("[::]:8770", false), "0.0.0.0:8770");
    assert_eq!(listen("[::1]:8770", false), "[::1]:8770");
}

#[test]
fn no_flags_mean_an_own_cluster_on_loopback() {
    let config = config("").unwrap();
    assert_eq!(config.listen, "127.0.0.1:8770".parse().unwrap());
    assert_eq!((config.swim_port, config.raft_port), (7947, 4321));
    assert_eq!(config.entry, Entry::Found);
    assert_eq!(config.advertise.host, "127.0.0.1");
    assert!(!config.client && config.slots >= 1);
}

#[test]
fn a_proxy_counts_only_for_joining() {
    let founder = config("--proxy http://proxy:3128").unwrap();
    assert!(!founder.client && founder.proxy.is_none());
    let joiner = config("--proxy http://proxy:3128 --join a:1").unwrap();
    assert!(joiner.client && joiner.proxy.is_some());
}

#[test]
fn what_the_node_has_is_measured_unless_given() {
    let given = |line: &str| config(line).unwrap().given;
    assert_eq!(given(""), Given::default());
    assert_eq!(given("--cpus auto --memory-mib auto --gpus auto"), Given::default());
    let until = Some(Moment(1_798_135_200_000));
    let cpu_milli = Some(3_500);
    let memory_mib = Some(2_048);
    let all = Given { cpu_milli, memory_mib, gpu_devices: Some(2), until };
    let flags = "--cpus 3.5 --memory-mib 2048 --gpus 2 --until 2026-12-24T18:00:00Z";
    assert_eq!(given(flags), all);
    assert!(
        refusal("--until tomorrow").starts_with("--until is \"tomorrow\"; give a time such as")
    );
    let milli = |text: &str| given(&format!("--cpus {text}")).cpu_milli;
    assert_eq!(["0", "0.125", "65536"].map(milli), [Some(0), Some(125), Some(65_536_000)]);
}

#[test]
fn joining_takes_lists_and_addresses_in_either_form() {
    let config = config("--join a:1,http://b.c:2/,https://d:4 --join [::1]:3 --bootstrap").unwrap();
    let addresses = ["a:1", "b.c:2", "d:4", "[::1]:3"].map(str::to_owned).to_vec();
    assert_eq!(config.entry, Entry::Join { addresses, bootstrap: true });
}

#[test]
fn a_host_to_join_has_the_usual_port() {
    let config = config("--join a,10.0.0.1,::1,[::2]").unwrap();
    assert_eq!(config.join_addresses(), ["a:8770", "10.0.0.1:8770", "[::1]:8770", "[::2]:8770"]);
}

#[test]
fn mapped_ports_are_advertised() {
    for (flags, http, raft, swim) in [
        ("a", "a:8770", "a:4321", None),
        ("a:8770", "a:8770", "a:4321", None),
        ("fd00::1", "[fd00::1]:8770", "[fd00::1]:4321", None),
        ("[fd00::1]:41", "[fd00::1]:41", "[fd00::1]:4321", Some(41)),
        ("a:41 --advertise-raft-port 42 --advertise-swim-port 43", "a:41", "a:42", Some(43)),
    ] {
        let told = config(&format!("--advertise {flags}")).unwrap().advertise;
        assert_eq!([told.http_address(8770), told.raft_address(4321)], [http, raft]);
        assert_eq!(told.swim_port, swim, "{flags}");
    }
}

#[test]
fn of_agents_with_the_same_flags_one_bootstraps() {
    let same = "--join v-0.v:1,v-1.v:1 --bootstrap-host v-0.v";
    let bootstraps = |host: &str| match config(&format!("{same} --advertise {host}")).unwrap().entry
    {
        Entry::Join { addresses: _, bootstrap } => bootstrap,
        Entry::Found | Entry::Tethered { .. } => panic!("it joins"),
    };
    assert!(bootstraps("v-0.v"));
    assert!(!bootstraps("v-1.v"));
}

#[test]
fn contradictions_name_the_setting() {
    let cases = [
        ("--bootstrap", "--bootstrap"),
        ("--client", "--client"),
        ("--reset-if-cloned", "--join"),
        ("--client --join a:1 --bootstrap", "--bootstrap"),
        ("--cpus some", "--cpus"),
        ("--cpus 1.2345", "--cpus"),
        ("--cpus .5", "--cpus"),
        ("--cpus 65536.001", "--cpus"),
        ("--memory-mib=-1", "--memory-mib"),
        ("--gpu-devices 0-3", "--gpu-devices"),
        ("--gpus 65", "--gpus"),
        ("--zone a/b", "--zone"),
        ("--voters 2", "--voters"),
        ("--voters 4", "--voters"),
        ("--voters 7", "--voters"),
        ("--voters 0", "--voters"),
        ("--replace-voters-after 9", "--replace-voters-after"),
        ("--restarts-within 16", "--restarts-within"),
        ("--join 8770", "--join"),
        ("--advertise a:0", "--advertise"),
        ("--advertise a:70000", "--advertise"),
        ("--advertise a:1 --advertise-raft-port 1", "--advertise-raft-port"),
        ("--join a:0", "--join"),
        ("--join ftp://a:1", "--join"),
        ("--listen gpu-7:8770", "--listen"),
        ("--listen 127.0.0.1:4321", "--raft-port"),
        ("--proxy socks5://proxy:1080 --join a:1", "--proxy"),
        ("--advertise a/b", "--advertise"),
        ("--token a --token-file b", "--token-file"),
        ("--token a --insecure-no-token", "--insecure-no-token"),
        ("--token-file a --insecure-no-token", "--insecure-no-token"),
        ("--slots 100000", "--slots"),
        ("--task-user nobody-has-this-name", "--task-user"),
        ("--label gpu", "--label"),
        ("--label a=1,a=2", "--label"),
        ("--consensus-profile slow", "--consensus-profile"),
        ("--node-id a/b", "--node-id"),
        ("--match-program /nonexistent/runner", "--match-program"),
    ];
    for (line, setting) in cases {
        let refusal = refusal(line);
        assert!(refusal.contains(setting), "{line:?} answered {refusal:?}");
    }
}

#[test]
fn machines_over_ssh_are_named_by_their_host() {
    let hosts = |texts: &[&str]| {
        let mut args = args("");
        args.ssh.ssh_command = "ssh -p 2222".to_owned();
        args.ssh.ssh_hosts = texts.iter().map(|text| (*text).to_owned()).collect();
        Config::from_args(args)
    };
    let refusal = |text: &str| hosts(&[text]).unwrap_err().to_string();
    let Ssh { command, hosts: found } = hosts(&["anna@box", "gpu-9 --slots 4"]).unwrap().ssh;
    assert_eq!(command, ["ssh", "-p", "2222"]);
    let found: Vec<_> = found.iter().map(|host| (host.node_id.as_str(), &host.flags[..])).collect();
    assert_eq!(found, [("box", &[][..]), ("gpu-9", &["--slots".to_owned(), "4".to_owned()][..])]);
    assert!(
        refusal("-oProxyCommand=x").starts_with("--ssh is \"-oProxyCommand=x\"; give USER@HOST")
    );
    assert!(refusal("box --slots many").contains("invalid value 'many' for '--slots <N>'"));
    assert!(
        refusal("box --node-id x").contains("'--node-id <NAME>' cannot be used multiple times")
    );
    assert!(refusal("anna@a/b").contains("give it another one in ~/.ssh/config"));
    assert_eq!(hosts(&["a@box", "b@box"]).unwrap_err().to_string(), "--ssh names box twice");
}

#[test]
fn capabilities_are_names_in_lists_or_one_by_one() {
    let given = |line: &str| Vec::from_iter(config(line).unwrap().capabilities);
    assert_eq!(given("--capability cuda,avx512 --capability cuda,,x"), ["avx512", "cuda", "x"]);
    assert!(given("").is_empty());
    let count = limits::NEEDS_MAX;
    let most = (0..count).map(|n| format!("c{n}")).collect::<Vec<_>>().join(",");
    assert_eq!(given(&format!("--capability {most}")).len(), count);
    assert!(refusal("--capability !spot").contains("only an item's needs begin with '!'"));
    assert!(refusal(&format!("--capability {most},more")).contains("--capability is given"));
    let long = "x".repeat(limits::NAME_BYTES_MAX + 1);
    assert!(refusal(&format!("--capability {long}")).contains("--capability is \"x"));
}

#[test]
fn the_secret_is_given_or_found_or_expressly_absent() {
    let secret = |line: &str| config(line).unwrap().secret;
    assert_eq!(secret("--token s3cret"), SecretSource::Given(Secrets::parse("s3cret").unwrap()));
    assert_eq!(secret("--token-file /a/b"), SecretSource::File("/a/b".into()));
    assert_eq!(secret("--insecure-no-token"), SecretSource::Public);
    let makes = |line: &str| match secret(line) {
        SecretSource::Found { default: _, makes } => makes,
        other => panic!("{line:?}: {other:?}"),
    };
    assert!(makes("--listen 10.0.0.1:8770"));
    assert!(makes("--join a:1 --bootstrap"));
    assert!(!makes("--join a:1"), "it needs the secret of those that it joins");
    let printed = format!("{:?}", config("--token s3cret").unwrap());
    assert!(!printed.contains("s3cret"), "a secret is never printed");
}

#[test]
fn the_data_directory_follows_the_convention() {
    let found = |home: Option<&str>| {
        let mut args = args("");
        args.data_dir = None;
        args.xdg_state_home = None;
        args.home = home.map(Into::into);
        Config::from_args(args).map(|config| config.data_dir)
    };
    assert_eq!(found(Some("/h")).unwrap(), PathBuf::from("/h/.local/state/ringrift"));
    assert!(found(None).unwrap_err().to_string().contains("--data-dir"));
}

#[test]
fn the_unit_for_systemd_has_settings_that_the_agent_knows() {
    let unit = include_str!("../../../../../agent/systemd/ringrift-agent@.service");
    let value = |name: &str| unit.lines().find_map(|line| line.strip_prefix(name));
    let seconds = value("Environment=RINGRIFT_RESTARTS_WITHIN=").unwrap();
    let left = value("Environment=RINGRIFT_LEAVE_EXIT_CODE=").unwrap();
    let config = config(&format!("--restarts-within {seconds} --leave-exit-code {left}")).unwrap();
    assert_eq!(value("RestartPreventExitStatus="), Some(left), "one that has left stays stopped");
    assert!(!config.restarts_within.is_zero());
    assert_eq!(value("KillMode="), Some("process"), "systemd must not kill the tasks");
}

#[test]
fn the_mode_of_membership_follows_its_three_settings() {
    use ringrift_cluster::membership::Mode;
    let mode = |line: &str| config(line).unwrap().membership.mode;
    assert_eq!(mode("--swim-enabled true"), Mode::Swim);
    assert_eq!(mode("--swim-enabled true --membership-mode hybrid"), Mode::Hybrid);
    assert_eq!(mode("--swim-enabled false --membership-mode hybrid"), Mode::Http);
    assert_eq!(mode("--behind-nat --join a:1 --membership-mode swim"), Mode::BehindNat);
    assert_eq!(mode("--swim-enabled false --membership-mode swim"), Mode::Http);
    assert!(refusal("--behind-nat").contains("--join"));
    assert!(
        refusal("--peer-timeout 20").starts_with("--peer-timeout is 20s; it must be at least 30s")
    );
}

#[test]
fn an_idle_time_needs_a_unit_and_excludes_ssh() {
    for bad in ["10", "0s", "soon"] {
        assert!(refusal(&format!("--exit-when-idle {bad}")).ends_with("such as 10m"), "{bad}");
    }
    assert!(refusal("--exit-when-idle 1m --ssh a@localhost").contains("contradicts --ssh"));
}
