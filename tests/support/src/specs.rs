//! Good and bad specs, as one table for all checks: the API server, the agents' HTTP interface, the worker
//! and the game runner. Their tests use this table, so a missing check in one of them is found.

use serde_json::{Value, json};

/// Where the fields of a case stand. A door skips the parts that never come to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// In a contestant, whose other fields are in order.
    Contestant,
    /// In what a pair of games is told about its length.
    Game,
    /// In a program with its environment.
    Process,
    /// In a Job, which has a command.
    Job,
    /// In a Gauntlet, which has a candidate and a baseline.
    Gauntlet,
    /// In a Tournament, which has two contestants.
    Tournament,
}

/// The fields as a custom resource has them and as the agents have them; for a case that must be refused
/// the name that either refusal has to hold. Null takes a field away.
pub type Case = (Part, [Value; 2], Option<[&'static str; 2]>);

/// The whole table.
pub fn cases() -> Vec<Case> {
    let in_template = |(part, [object, agents], refusal): Case| {
        (part, [json!({ "template": with(json!({ "command": ["x"] }), &object) }), agents], refusal)
    };
    let processes = processes().into_iter().map(in_template).collect();
    [contestants(), limits(), games(), processes, jobs(), gauntlets(), rates(), tournaments()]
        .concat()
}

/// `whole` with the fields of a case.
pub fn with(mut whole: Value, fields: &Value) -> Value {
    for (name, value) in fields.as_object().into_iter().flatten() {
        whole[name] = value.clone();
    }
    if let Some(whole) = whole.as_object_mut() {
        whole.retain(|_, value| !value.is_null());
    }
    whole
}

fn refused(
    part: Part,
    object: Value,
    said: &'static str,
    agents: Value,
    field: &'static str,
) -> Case {
    (part, [object, agents], Some([said, field]))
}

fn accepted(part: Part, object: Value, agents: Value) -> Case {
    (part, [object, agents], None)
}

fn contestants() -> Vec<Case> {
    let good = |object, agents| accepted(Part::Contestant, object, agents);
    let command = |words: Value| {
        let agents = json!({ "argv": words });
        refused(Part::Contestant, json!({ "command": words }), "command", agents, "argv")
    };
    let options = |options: Value| {
        let same = json!({ "options": options });
        refused(Part::Contestant, same.clone(), "options", same, "options")
    };
    let name = |name: &str| {
        let same = json!({ "name": name });
        refused(Part::Contestant, same.clone(), "name", same, "name")
    };
    let longest = "x".repeat(4_096);
    let many = |count: usize| -> Value { (0..count).map(|at| (format!("o{at}"), "1")).collect() };
    let named = |bytes: usize| json!({ "options": { "n".repeat(bytes): "" } });
    vec![
        name(""),
        name("a\nquit"),
        command(json!([])),
        command(json!([""])),
        command(json!([" "])),
        command(json!(["own", "-x"])),
        command(json!(["engine", "a\0b"])),
        command(json!(vec!["x"; 65])),
        command(json!(["engine", format!("{longest}x")])),
        // 4,100 bytes in 1,025 characters.
        command(json!(["engine", "\u{1d11e}".repeat(1_025)])),
        good(json!({ "command": vec!["x"; 64] }), json!({ "argv": vec!["x"; 64] })),
        good(json!({ "command": ["e", longest, ""] }), json!({ "argv": ["e", longest, ""] })),
        options(json!({ "": "1" })),
        options(json!({ "a value b": "1" })),
        options(json!({ "Hash": "1\nquit" })),
        options(json!({ "n".repeat(129): "" })),
        options(many(1_089)),
        good(json!({ "options": many(64) }), json!({ "options": many(64) })),
        good(named(128), named(128)),
    ]
}

fn limits() -> Vec<Case> {
    let bad = |object, said, agents, field| refused(Part::Contestant, object, said, agents, field);
    let good = |object, agents| accepted(Part::Contestant, object, agents);
    vec![
        bad(
            json!({ "limit": { "nodes": 0 } }),
            "nodes",
            json!({ "limit": { "nodes": 0 } }),
            "limit",
        ),
        bad(
            json!({ "limit": { "depth": 246 } }),
            "depth",
            json!({ "limit": { "depth": 246 } }),
            "limit",
        ),
        good(json!({ "limit": { "depth": 245 } }), json!({ "limit": { "depth": 245 } })),
        // An engine is silent for 10 s at most.
        bad(
            json!({ "limit": { "moveTimeMilliseconds": 10_000 } }),
            "moveTimeMilliseconds",
            json!({ "limit": { "movetime_ms": 10_000 } }),
            "limit",
        ),
        good(
            json!({ "limit": { "clock": "0+1" } }),
            json!({ "limit": { "clock": { "base_ms": 0, "increment_ms": 1_000 } } }),
        ),
        good(
            json!({ "limit": { "clock": "40/30:00+30" } }),
            json!({ "limit": { "clock": { "base_ms": 1_800_000, "increment_ms": 30_000, "moves": 40 } } }),
        ),
        bad(
            json!({ "limit": { "clock": "40/0+0" } }),
            "clock",
            json!({ "limit": { "clock": { "base_ms": 0, "moves": 40 } } }),
            "limit",
        ),
        good(
            json!({ "limit": { "clock": "10+0.1" } }),
            json!({ "limit": { "clock": { "base_ms": 10_000, "increment_ms": 100 } } }),
        ),
        good(
            json!({ "limit": { "moveTimeMilliseconds": 9_999 } }),
            json!({ "limit": { "movetime_ms": 9_999 } }),
        ),
    ]
}

fn games() -> Vec<Case> {
    let names = |object: &'static str, agents: &'static str| {
        let bad = move |value: u32| {
            refused(Part::Game, json!({ object: value }), object, json!({ agents: value }), agents)
        };
        let good = move |value: u32| {
            accepted(Part::Game, json!({ object: value }), json!({ agents: value }))
        };
        (bad, good)
    };
    let (opening, opening_fits) = names("openingPlies", "opening_plies");
    let (plies, plies_fit) = names("pliesMax", "plies_max");
    let (margin, margin_fits) = names("timeMarginMilliseconds", "time_margin_ms");
    vec![
        opening(19),
        opening_fits(18),
        // The opening has 8.
        plies(8),
        plies_fit(9),
        plies(2_001),
        plies_fit(2_000),
        margin(10_001),
        margin_fits(10_000),
    ]
}

fn processes() -> Vec<Case> {
    let command = |words: Value| {
        let agents = json!({ "argv": words });
        refused(Part::Process, json!({ "command": words }), "command", agents, "argv")
    };
    let one = |name: &str, value: &str| {
        let object = json!({ "env": [{ "name": name, "value": value }] });
        refused(Part::Process, object, "env", json!({ "env": { name: value } }), "env")
    };
    let folder = |path: &str| {
        let agents = json!({ "cwd": path });
        refused(Part::Process, json!({ "workingDir": path }), "workingDir", agents, "cwd")
    };
    let longest = format!("/{}", "x".repeat(4_094));
    let variables = |count: usize| {
        let names = || (0..count).map(|at| format!("V{at}"));
        let listed: Value = names().map(|name| json!({ "name": name, "value": "" })).collect();
        let mapped: Value = names().map(|name| (name, "")).collect();
        [json!({ "env": listed }), json!({ "env": mapped })]
    };
    vec![
        command(json!([])),
        command(json!([""])),
        command(json!([" "])),
        command(json!(["sh", "a\0b"])),
        command(json!(vec!["x"; 257])),
        (
            Part::Process,
            [json!({ "command": vec!["x"; 256] }), json!({ "argv": vec!["x"; 256] })],
            None,
        ),
        folder("exp"),
        folder("/a\0b"),
        folder(&format!("/{}", "x".repeat(4_095))),
        accepted(Part::Process, json!({ "workingDir": longest }), json!({ "cwd": longest })),
        accepted(Part::Process, json!({ "command": ["sh", ""] }), json!({ "argv": ["sh", ""] })),
        one("", ""),
        one("A=B", ""),
        one("A\0", ""),
        one("A", "\0"),
        (Part::Process, variables(257), Some(["env", "env"])),
        (Part::Process, variables(256), None),
    ]
}

fn jobs() -> Vec<Case> {
    let number = |object: &'static str, agents: &'static str, most: u32| {
        let with = |value: u32| [json!({ object: value }), json!({ agents: value })];
        [(Part::Job, with(most + 1), Some([object, agents])), (Part::Job, with(most), None)]
    };
    let command = |bytes: usize| {
        let arguments = ["a".repeat(32_768), "a".repeat(32_767)];
        let words = json!(["x".repeat(bytes - 65_535), arguments[0], arguments[1]]);
        [json!({ "template": { "command": words } }), json!({ "argv": words })]
    };
    let labels = |bytes: usize| {
        let labels = json!({ "pool": "\u{e9}".repeat(bytes / 2) });
        [json!({ "placement": { "nodeLabels": labels } }), json!({ "labels": labels })]
    };
    let numbers = [
        number("completions", "completions", 1_000_000),
        number("parallelism", "parallelism", 20_000),
        number("maxAttempts", "max_attempts", 100),
        number("taskTimeoutSeconds", "timeout_seconds", 2_678_400),
        number("priority", "priority", 100),
        number("graceSeconds", "grace_seconds", 3_600),
    ];
    let table = json!([{ "lr": 0.1, "big": true }, { "lr": "low", "big": false }]);
    let words = ["train", "{lr}"];
    let others = vec![
        accepted(
            Part::Job,
            json!({ "template": { "command": words, "each": table } }),
            json!({ "argv": words, "each": table }),
        ),
        accepted(
            Part::Job,
            json!({ "template": { "command": ["x"], "mode": "Stream", "workingDir": "/", "output": ["plots"] },
                "maxFailures": 3, "onDisconnect": "Continue" }),
            json!({ "argv": ["x"], "persistent": true, "cwd": "/", "output": ["plots"],
                "max_failures": 3, "on_disconnect": "continue" }),
        ),
        (Part::Job, command(65_537), Some(["command", "argv"])),
        (Part::Job, command(65_536), None),
        (Part::Job, labels(130), Some(["nodeLabels", "labels"])),
        (Part::Job, labels(128), None),
        refused(
            Part::Job,
            json!({ "template": { "command": ["x"], "env": [{ "name": "RINGRIFT_RUN", "value": "" }] } }),
            "RINGRIFT_",
            json!({ "env": { "RINGRIFT_RUN": "" } }),
            "env",
        ),
        refused(
            Part::Job,
            json!({ "resources": { "gpu": "1500m" } }),
            "resources.gpu",
            json!({ "resources": { "gpus": 1.5 } }),
            "resources.gpus",
        ),
        accepted(
            Part::Job,
            json!({ "resources": { "cpu": "500m", "memory": "1.5Gi", "gpu": 2, "disk": "1G" }, "retryOn": ["exit:75", "memory"] }),
            json!({ "resources": { "cpu": 0.5, "memory_mib": 1_536, "gpus": 2.0, "disk_free_mib": 954 }, "retry_on": ["exit:75", "memory"] }),
        ),
        refused(
            Part::Job,
            json!({ "retryOn": ["rain"] }),
            "retryOn",
            json!({ "retry_on": ["rain"] }),
            "retry_on",
        ),
    ];
    [numbers.concat(), others].concat()
}

/// Contestants in both spellings.
fn players(count: usize) -> [Value; 2] {
    let names = || (0..count).map(|at| format!("p{at}"));
    let object = |name| json!({ "name": name, "command": ["own"], "limit": { "nodes": 9 } });
    let agents = |name| json!({ "name": name, "argv": ["own"], "limit": { "nodes": 9 } });
    [names().map(object).collect(), names().map(agents).collect()]
}

fn gauntlets() -> Vec<Case> {
    let against = |count: usize, pairs_max: u32| {
        let [object, agents] = players(count);
        [
            json!({ "baselines": object, "test": { "pairsMax": pairs_max }, "parallelism": 20_000 }),
            json!({ "baselines": agents, "stop": { "pairs_max": pairs_max }, "play": { "window": 20_000 } }),
        ]
    };
    let bad = |object, said, agents, field| refused(Part::Gauntlet, object, said, agents, field);
    let play = |object: Value, said, agents: Value, field| {
        refused(Part::Gauntlet, json!({ "play": object }), said, json!({ "play": agents }), field)
    };
    let hypotheses = |name: &str, elo1: i32| {
        [
            json!({ "test": { "baselines": { name: { "elo0": 0, "elo1": format!("0.{elo1:03}") } } } }),
            json!({ "stop": { "baselines": { name: { "elo0_milli": 0, "elo1_milli": elo1 } } } }),
        ]
    };
    vec![
        (Part::Gauntlet, against(0, 100), Some(["baselines", "baselines"])),
        (Part::Gauntlet, against(64, 100), Some(["baselines", "baselines"])),
        (Part::Gauntlet, against(63, 15_874), Some(["pairsMax", "stop.pairs_max"])),
        (Part::Gauntlet, against(63, 15_873), None),
        (Part::Gauntlet, hypotheses("nobody", 1), Some(["test.baselines", "stop.baselines"])),
        (Part::Gauntlet, hypotheses("old", 0), Some(["baselines", "stop.baselines.old"])),
        (Part::Gauntlet, hypotheses("old", 1), None),
        bad(
            json!({ "test": { "pairsMin": 11, "pairsMax": 10 } }),
            "pairsMin",
            json!({ "stop": { "pairs_min": 11, "pairs_max": 10 } }),
            "stop.pairs_min",
        ),
        bad(
            json!({ "parallelism": 0 }),
            "parallelism",
            json!({ "play": { "window": 0 } }),
            "play.window",
        ),
        play(json!({ "workingDir": "exp" }), "workingDir", json!({ "cwd": "exp" }), "play.cwd"),
        bad(
            json!({ "parallelism": 20_001 }),
            "parallelism",
            json!({ "play": { "window": 20_001 } }),
            "play.window",
        ),
        play(
            json!({ "replyTimeoutSeconds": 3_601 }),
            "replyTimeoutSeconds",
            json!({ "reply_timeout_seconds": 3_601 }),
            "play.reply_timeout_seconds",
        ),
        // There are 324 openings of two plies, and 2,000 pairs by default.
        play(
            json!({ "openingPlies": 2 }),
            "openingPlies",
            json!({ "opening_plies": 2 }),
            "play.opening_plies",
        ),
    ]
}

fn rates() -> Vec<Case> {
    let bad = |object, said, agents, field| refused(Part::Gauntlet, object, said, agents, field);
    vec![
        bad(
            json!({ "test": { "falsePromotion": "0.0%" } }),
            "falsePromotion",
            json!({ "stop": { "alpha_ppm": 0 } }),
            "stop",
        ),
        bad(
            json!({ "test": { "falseRejection": "50%" } }),
            "falseRejection",
            json!({ "stop": { "beta_ppm": 500_000 } }),
            "stop",
        ),
        accepted(
            Part::Gauntlet,
            json!({ "test": { "elo0": "-1.5", "elo1": 5, "falsePromotion": "0.1%" } }),
            json!({ "stop": { "elo0_milli": -1_500, "elo1_milli": 5_000, "alpha_ppm": 1_000 } }),
        ),
    ]
}

fn tournaments() -> Vec<Case> {
    let among = |count: usize, more: [Value; 2]| {
        let [mut object, mut agents] = more;
        [object["contestants"], agents["contestants"]] = players(count);
        [object, agents]
    };
    let pairs = |pairs: u32| [json!({ "pairs": pairs }), json!({ "pairs": pairs })];
    let defaults = || [json!({}), json!({})];
    let refusal = Some(["contestants", "contestants"]);
    let by_runner = |openings: u32, book: &[&str]| {
        ["command", "argv"].map(|words| {
            json!({ "pairs": 30, "play": { "runner": { words: ["hexzero"], "openings": openings }, "openings": book } })
        })
    };
    vec![
        (Part::Tournament, among(2, by_runner(30, &[])), None),
        (
            Part::Tournament,
            among(2, by_runner(29, &[])),
            Some(["runner.openings", "play.runner.openings"]),
        ),
        (
            Part::Tournament,
            among(2, by_runner(30, &["4k3/8/8/8/8/8/4P3/4K3 w - -"])),
            Some(["with runner", "play.openings"]),
        ),
        (Part::Tournament, among(0, defaults()), refusal),
        (Part::Tournament, among(1, defaults()), None),
        (Part::Tournament, among(65, defaults()), refusal),
        (Part::Tournament, among(36, defaults()), None),
        (Part::Tournament, among(64, defaults()), None),
        (Part::Tournament, among(64, pairs(496)), None),
        (Part::Tournament, among(64, pairs(497)), Some(["pairs", "pairs"])),
        (Part::Tournament, among(2, pairs(1_000_000)), None),
        (Part::Tournament, among(2, pairs(0)), Some(["pairs", "pairs"])),
    ]
}
