//! Specs that the API server itself accepts and refuses, by schema and CEL alone.

use ringrift_harness::agents::wait_for;
use ringrift_support::specs::{self, Part};
use serde_json::{Value, json};

use crate::api::world::{Checked, SOON, USERS, World};

/// A contestant that is in order.
const ENGINE: &str = "{name: a, command: [own], limit: {nodes: 10}}";

pub(crate) async fn install_definitions(world: &World) -> Checked<()> {
    let folder = world.file("crds/yaml");
    // A warning header is an error here: a newer server must not find fault with the schema.
    let create = ["--warnings-as-errors", "create", "--filename", &folder];
    println!("{}", world.api.kubectl(&create).await?);
    let wait = ["wait", "--for=condition=Established", "--timeout=30s", "--filename", &folder];
    world.api.kubectl(&wait).await?;
    Ok(())
}

pub(crate) async fn definitions_install_without_a_warning(world: &World) -> Checked<()> {
    // The description follows the definition after a moment.
    let explained = wait_for("kubectl explains", SOON, async || {
        let explain = ["explain", "gauntlets.spec.test", "--recursive"];
        match world.api.kubectl(&explain).await {
            Ok(text) => Ok(Some(text)),
            Err(error) => Err(error.to_string()),
        }
    })
    .await?;
    assert!(explained.contains("pairsMin"), "{explained}");
    let known = world.api.kubectl(&["api-resources", "--categories=ringrift"]).await?;
    for short in ["rre", "rrg", "rrj", "rro", "rrp", "rrq", "rrt", "rrtr"] {
        assert!(known.contains(short), "{short} is missing in {known}");
    }
    Ok(())
}

/// A spec, and a part of the refusal; nothing when it is accepted.
type Case = (&'static str, String, Option<&'static str>);

fn gauntlets() -> Vec<Case> {
    let with = |rest: &str| {
        format!("{{candidate: {{name: new, command: [own], limit: {{nodes: 9}}}}, {rest}}}")
    };
    let candidate = |candidate: &str| format!("{{candidate: {candidate}, baselines: [{ENGINE}]}}");
    let test = |test: &str| with(&format!("baselines: [{ENGINE}], test: {test}"));
    let play = |play: &str| with(&format!("baselines: [{ENGINE}], play: {play}"));
    let one_of = "exactly one of nodes, depth, moveTimeMilliseconds, clock must be set";
    [
        (with(&format!("baselines: [{ENGINE}]")), None),
        (with(&format!("baselines: [{ENGINE}, {ENGINE}]")), Some("Duplicate value")),
        (
            with("baselines: [{name: new, command: [own], limit: {nodes: 1}}]"),
            Some("candidate.name must not be"),
        ),
        (candidate("{name: new, command: [own], limit: {}}"), Some(one_of)),
        (candidate("{name: new, command: [own], limit: {nodes: 1, depth: 1}}"), Some(one_of)),
        (candidate("{name: new, command: [own], limit: {moveTimeMilliseconds: 50}}"), None),
        (candidate("{name: new, limit: {nodes: 1}}"), Some("command or engineName must be set")),
        (candidate("{name: 'a b', command: [own], limit: {nodes: 1}}"), Some("should match")),
        (candidate("{name: new, command: [own], nodes: 1}"), None),
        (candidate("{name: new, command: [own]}"), Some("exactly one limit")),
        (candidate("{name: new, command: [own], nodes: 1, depth: 1}"), Some("exactly one limit")),
        (play("{openingPlies: 1}, stop: {pairsMax: 18, elo1Milli: 500}"), None),
        (test("{elo1: '2.5'}, stop: {elo1Milli: 500}"), Some("must not both be set")),
        (test("{pairsMin: 10, pairsMax: 10}"), None),
        (test("{pairsMin: 11, pairsMax: 10}"), Some("pairsMin must be less than or equal")),
        (test("{pairsMin: 3000}"), Some("pairsMin must be less than or equal")),
        (test("{elo0: 5, elo1: '5.0'}"), Some("elo0 must be less than elo1")),
        (test("{model: Bayesian}"), Some("Unsupported value")),
        (test("{falsePromotion: 50%}"), Some("falsePromotion")),
        (play("{seed: -1}"), Some("greater than or equal to 0")),
        (play("{seed: 1.5}"), Some("must be of type integer")),
        (play("{openningPlies: 3}"), Some("unknown field")),
    ]
    .into_iter()
    .map(|(spec, refusal)| ("Gauntlet", spec, refusal))
    .collect()
}

fn jobs() -> Vec<Case> {
    let with = |rest: &str| format!("{{template: {{command: [/bin/true]}}{rest}}}");
    let env = |env: &str| format!("{{template: {{command: [/bin/true], env: {env}}}}}");
    [
        (with(""), None),
        ("{command: [x], env: [{name: A}], nodeLabels: {a: b}, queue: lab}".to_owned(), None),
        (with(", command: [x]"), Some("must not both be set")),
        (with(", queue: a, queueName: b"), Some("must not both be set")),
        (with(", placement: {nodeLabels: {pool: a100}}, resources: {cpu: 500m, memory: 1Gi, gpu: 1}"), None),
        (with(", placement: {nodeLabels: {pool: a100}}, runnerPoolName: gpu"), Some("the pool decides")),
        (with(", resources: {memory: much}"), Some("resources.memory")),
        ("{}".to_owned(), Some("Required value")),
        (env("[{name: A, value: b}, {name: B}]"), None),
        (env("[{name: A}, {name: A}]"), Some("Duplicate value")),
        (with(", completions: 0"), Some("greater than or equal to 1")),
        (with(", taskTimeoutSeconds: 1h"), Some("must be of type integer")),
    ]
    .into_iter()
    .map(|(spec, refusal)| ("Job", spec, refusal))
    .collect()
}

fn tournaments() -> Vec<Case> {
    let other = "{name: b, command: [own], limit: {depth: 2}}";
    [
        (format!("{{contestants: [{ENGINE}, {other}]}}"), None),
        (format!("{{contestants: [{ENGINE}, {ENGINE}]}}"), Some("Duplicate value")),
    ]
    .into_iter()
    .map(|(spec, refusal)| ("Tournament", spec, refusal))
    .collect()
}

/// Checks a case of the common table.
fn of_every_door((part, [fields, _], refused): specs::Case) -> Case {
    let engine = |name: &str| json!({ "name": name, "command": ["own"], "limit": { "nodes": 9 } });
    let gauntlet = |more: &Value| {
        specs::with(json!({ "candidate": engine("new"), "baselines": [engine("old")] }), more)
    };
    let (kind, spec) = match part {
        Part::Contestant => {
            let candidate = specs::with(engine("new"), &fields);
            ("Gauntlet", gauntlet(&json!({ "candidate": candidate })))
        }
        Part::Game => ("Gauntlet", gauntlet(&json!({ "play": fields }))),
        Part::Gauntlet => ("Gauntlet", gauntlet(&fields)),
        Part::Process | Part::Job => {
            ("Job", specs::with(json!({ "template": { "command": ["x"] } }), &fields))
        }
        Part::Tournament => ("Tournament", fields),
    };
    (kind, spec.to_string(), refused.map(|[said, _]| said))
}

pub(crate) async fn what_breaks_a_rule_is_refused_by_name(world: &World) -> Checked<()> {
    let shared = specs::cases().into_iter().map(of_every_door);
    let own = gauntlets().into_iter().chain(jobs()).chain(tournaments());
    let cases: Vec<Case> = own.chain(shared).collect();
    let count = cases.len();
    for (kind, spec, refusal) in cases {
        let manifest = format!(
            "{{apiVersion: ringrift.dev/v1alpha1, kind: {kind}, metadata: {{name: case}}, spec: {spec}}}"
        );
        let create = [
            "create",
            "--namespace",
            USERS,
            "--dry-run=server",
            "--validate=strict",
            "--filename=-",
        ];
        let answer = world.api.kubectl_with(&create, Some(&manifest)).await;
        match (answer, refusal) {
            (Ok(_), None) => {}
            (Ok(_), Some(refusal)) => {
                return Err(format!("{manifest}: not refused: {refusal}").into());
            }
            (Err(error), None) => return Err(format!("{manifest}: {error}").into()),
            (Err(error), Some(refusal)) => {
                let said = error.to_string();
                assert!(said.contains(refusal), "{manifest}: {refusal:?} is not in {said}");
            }
        }
    }
    println!("{count} specs were accepted or refused as they should");
    Ok(())
}

pub(crate) async fn the_work_of_a_spec_does_not_change(world: &World) -> Checked<()> {
    let job = |completions: u32| {
        format!(
            "{{apiVersion: ringrift.dev/v1alpha1, kind: Job, metadata: {{name: fixed}}, \
             spec: {{template: {{command: [/bin/true]}}, completions: {completions}}}}}"
        )
    };
    world.apply(&job(1)).await?;
    let stored = world.object("rrj/fixed").await?;
    assert_eq!(stored["spec"]["maxAttempts"], 1, "defaults are stored");
    let refused = match world.apply(&job(2)).await {
        Ok(()) => return Err("a changed spec was accepted".into()),
        Err(error) => error.to_string(),
    };
    assert!(refused.contains("completions must not change: create a new Job"), "{refused}");
    let label = ["label", "--namespace", USERS, "rrj/fixed", "team=lab"];
    world.api.kubectl(&label).await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/fixed"]).await?;
    Ok(())
}
