//! The crate with the definitions cannot use our other crates, so it has its own numbers. This test
//! compares them with those of the core: the agents must accept everything that the API server accepts.

use ringrift_spec::limits;
use ringrift_spec::play::opening::quiet;
use serde_json::Value;

/// The schema of a kind's spec.
pub(super) fn spec(kind: &str) -> Value {
    let definitions = ringrift_crds::all();
    let definition = definitions.iter().find(|one| one.spec.names.kind == kind).expect("a kind");
    let schema = serde_json::to_value(&definition.spec.versions[0].schema).expect("JSON");
    schema["openAPIV3Schema"]["properties"]["spec"].clone()
}

/// Compares the bounds of a spec, each given by its path and its keyword.
fn compare(spec: &Value, bounds: &[(&str, &str, u64)]) {
    for (path, keyword, wanted) in bounds {
        let found = path.split('/').fold(spec, |schema, name| match name {
            "[]" => &schema["items"],
            "{}" => &schema["additionalProperties"],
            field => &schema["properties"][field],
        });
        assert_eq!(found[keyword].as_f64(), Some(*wanted as f64), "{path} {keyword}");
    }
}

const WORDS: u64 = limits::TASK_WORDS_MAX as u64;
const ITEMS: u64 = limits::RUN_ITEMS_MAX as u64;
const OUTSTANDING: u64 = limits::RUN_OUTSTANDING_MAX as u64;
const PRIORITY: u64 = limits::PRIORITY_MAX as u64;
const PAYLOAD: u64 = limits::PAYLOAD_BYTES_MAX as u64;
const CONTESTANTS: u64 = limits::CONTESTANTS_MAX as u64;

#[test]
fn a_job_has_the_bounds_of_the_agents() {
    compare(
        &spec("Job"),
        &[
            ("template/command", "maxItems", WORDS),
            // The API server refuses a rule that might have to add up more.
            ("template/command/[]", "maxLength", PAYLOAD / 2),
            ("template/env", "maxItems", WORDS),
            ("template/env/[]/value", "maxLength", PAYLOAD / 2),
            ("completions", "maximum", ITEMS),
            ("parallelism", "maximum", OUTSTANDING),
            ("maxAttempts", "maximum", u64::from(limits::ATTEMPTS_MAX)),
            ("taskTimeoutSeconds", "maximum", limits::ATTEMPT_TIMEOUT_MAX.0 / 1_000),
            ("priority", "maximum", PRIORITY),
            ("placement/nodeLabels", "maxProperties", limits::NEEDS_MAX as u64),
            ("placement/nodeLabels/{}", "maxLength", limits::NAME_BYTES_MAX as u64),
            ("resources/gpu", "maximum", u64::from(limits::NODE_GPUS_MAX)),
            ("runnerPoolName", "maxLength", limits::POOL_NAME_BYTES_MAX as u64),
        ],
    );
}

#[test]
fn games_have_the_bounds_of_the_agents() {
    let gauntlet = spec("Gauntlet");
    let tournament = spec("Tournament");
    let elo = u64::from(limits::ELO_MILLI_MAX.unsigned_abs());
    let of_gauntlets = [
        ("baselines", "maxItems", CONTESTANTS - 1),
        ("test/pairsMax", "maximum", ITEMS),
        ("test/elo1", "maximum", elo / 1_000),
        ("candidate/limit/depth", "maximum", u64::from(limits::DEPTH_MAX)),
        // The API server refuses a rule that might have to add up as many as the agents take.
        ("candidate/options", "maxProperties", 64),
        ("candidate/command", "maxItems", limits::ENGINE_WORDS_MAX as u64),
        ("candidate/command/[]", "maxLength", limits::ENGINE_WORD_BYTES_MAX as u64),
    ];
    compare(&gauntlet, &of_gauntlets);
    compare(&tournament, &[("contestants", "maxItems", CONTESTANTS), ("pairs", "maximum", ITEMS)]);

    let openings: Vec<u64> = (0..=limits::OPENING_PLIES_MAX).map(quiet::available).collect();
    for spec in [&gauntlet, &tournament] {
        let of_both = [
            ("play/openingPlies", "maximum", u64::from(limits::OPENING_PLIES_MAX)),
            ("play/openings", "maxItems", limits::OPENINGS_MAX as u64),
            ("play/runner/openings", "default", ringrift_wire::any_game::OPENINGS_DEFAULT.into()),
            ("play/players", "maximum", u64::from(limits::GAME_PLAYERS_MAX)),
            ("play/pliesMax", "maximum", u64::from(limits::PLIES_MAX)),
            ("play/replyTimeoutSeconds", "maximum", limits::REPLY_TIMEOUT_MAX.0 / 1_000),
            ("play/timeMarginMilliseconds", "maximum", limits::TIME_MARGIN_MAX.0),
            ("parallelism", "maximum", OUTSTANDING),
            ("priority", "maximum", PRIORITY),
        ];
        compare(spec, &of_both);
        let rules = spec["x-kubernetes-validations"].to_string();
        for wanted in [format!("{openings:?}"), format!("<= {ITEMS}"), format!("<= {PAYLOAD}")] {
            assert!(rules.contains(&wanted), "{wanted} is missing in {rules}");
        }
    }
}

#[test]
fn loops_have_the_bounds_of_the_agents() {
    let of_trainings = [
        ("generations", "maximum", limits::GENERATIONS_MAX.into()),
        ("lag", "maximum", u64::from(limits::GENERATIONS_AHEAD_MAX) - 1),
        ("play/parallelism", "maximum", OUTSTANDING),
        ("train/maxAttempts", "maximum", limits::ATTEMPTS_MAX.into()),
        ("rating/pairs", "maximum", ITEMS),
    ];
    compare(&spec("Training"), &of_trainings);
    compare(
        &spec("Optimization"),
        &[
            ("confirm/pairsMax", "maximum", ITEMS),
            ("parameters", "maxItems", limits::SPSA_PARAMETERS_MAX as u64),
        ],
    );
}
