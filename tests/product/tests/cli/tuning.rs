//! Tunes whose ranges or values are wrong.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::any_game::{fixed_runner, typed};
use super::{one_agent, text};

const TIMEOUT: Duration = Duration::from_secs(120);
/// It crashes when it is given `Size=0`, and in its first search with `Divisor=0`.
const ENGINE: &str = r#"
while read -r command _ name _ value; do
  case $command in
    uci) printf 'option name %s type spin default 2 min 0 max 20\n' Divisor Size; echo uciok ;;
    isready) echo readyok ;;
    setoption) eval "$name=$value"; [ "${Size:-}" != 0 ] || exit 1 ;;
    position) case "$name $value" in *g1h1) move=g8h8 ;; *h8g8) move=g1h1 ;; *h1g1) move=h8g8 ;; *) move=h1g1 ;; esac ;;
    go) [ "${Divisor:-}" != 0 ] || exit 1; echo "bestmove $move" ;;
  esac
done"#;

/// Returns the flags that start it with these lines of OpenBench.
fn tune(dir: &Path, id: &str, lines: &str) -> String {
    let ranks = ["P7", "1P6", "2P5", "3P4"];
    let spec = json!({
        "engine": { "argv": ["sh", dir.join("engine.sh")], "limit": { "depth": 1 } },
        "pairs": 4, "duels": 2, "confirm": { "pairs_min": 2, "pairs_max": 2 },
        "play": { "openings": ranks.map(|rank| format!("7k/p7/8/8/8/8/{rank}/7K w - -")) },
    });
    let [spec_file, lines_file] = ["json", "txt"].map(|ending| dir.join(format!("{id}.{ending}")));
    std::fs::write(dir.join("engine.sh"), ENGINE).unwrap();
    std::fs::write(&spec_file, json!({ "optimization_id": id, "spec": spec }).to_string()).unwrap();
    std::fs::write(&lines_file, lines).unwrap();
    format!("-f {} --parameters {}", spec_file.display(), lines_file.display())
}

async fn ended(agent: &str, flags: &str) -> Value {
    let command = format!("optimization start --wait --json {flags}");
    super::json(&tokio::time::timeout(TIMEOUT, typed(agent, &command)).await.unwrap())
}

#[tokio::test]
async fn values_that_crash_lose_and_a_range_beyond_the_engines_is_clamped() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    for name in ["Divisor", "Size"] {
        let status =
            ended(&agent, &tune(dir.path(), name, &format!("{name}, int, 2, 0, 40, 3, 0.002")))
                .await;
        assert_eq!(
            (&status["forfeits"], &status["forfeiter"]),
            (&json!(8), &json!(format!("{name}=0")))
        );
        let warning =
            format!("the engine does not take {name} from 0 to 40, so its range is 0 to 20");
        assert_eq!(status["warnings"], json!([warning]));
        let lines = text(&typed(&agent, &format!("optimization show {name} --openbench")).await);
        assert_eq!(lines, format!("{name}, int, 2, 0, 20, 3, 0.002\n"));
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_tune_that_cannot_play_names_its_values_and_goes_on_with_another_range() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let flags = tune(dir.path(), "stuck", "Divisor, int, 0, 0, 0, 3, 0.002");
    assert!(typed(&agent, &format!("optimization start {flags}")).await.status.success());
    let names_values = async || {
        let shown = text(&typed(&agent, "optimization show stuck").await);
        shown.contains(" has Divisor=0").then_some(Some(())).ok_or(shown)
    };
    ringrift_harness::agents::wait_for("it names its values", TIMEOUT, names_values).await.unwrap();
    for (range, cause) in
        [("Other=1..2", "must name parameters"), ("Divisor=9..1", "must not be below min")]
    {
        let refused = typed(&agent, &format!("optimization update stuck {range}")).await;
        assert!(format!("{refused:?}").contains(cause), "{refused:?}");
    }
    assert!(typed(&agent, "optimization update stuck Divisor=1..20").await.status.success());
    let status = super::json(&typed(&agent, "optimization watch stuck --json").await);
    assert_eq!((&status["forfeits"], &status["parameters"][0]["value"]), (&json!(0), &json!("1")));
    let finding = status["confirmation"]["finding"].as_str().unwrap();
    assert!(finding.starts_with("the baseline start crashed"), "{finding}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_confirmation_against_initial_values_that_forfeit_ends_with_that_finding() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    fixed_runner(dir.path(), "'result': {'games': 2 * [{'score': 'win', 'fault': 'time_loss'}]}");
    let spec = json!({
        "engine": { "argv": ["e"], "limit": { "nodes": 1 } }, "pairs": 2, "duels": 2,
        "parameters": [{ "name": "Overhead", "start": 5, "min": 0, "max": 100 }],
        "play": { "runner": { "argv": ["python3", dir.path().join("runner.py")] } },
    });
    let file = dir.path().join("tune.json");
    std::fs::write(&file, json!({ "optimization_id": "late", "spec": spec }).to_string()).unwrap();
    let test = &ended(&agent, &format!("-f {}", file.display())).await["confirmation"];
    assert_eq!(test["verdict"], "inconclusive");
    assert!(
        test["finding"].as_str().unwrap().starts_with("the baseline start lost on time in"),
        "{test}"
    );
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
