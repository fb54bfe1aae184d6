//! The Go runner as the gate of a Training.

use std::fs;
use std::time::Duration;

use ringrift_harness::agents::wait_for;
use serde_json::json;

use super::any_game::typed;
use super::{json, one_agent, text};

/// It passes, after it has read its net for as many seconds as that file says.
const ENGINE: &str = r#"[ -z "$1" ] || sleep $(cat "$0") || exit
    while read id word rest; do
        case $word in genmove) reply=pass ;; final_score) reply=W+7.5 ;; quit) exit ;; *) reply= ;; esac
        printf '=%s %s\n\n' $id "$reply"
    done"#;

fn training(id: &str, engine: &str, first_load_seconds: u32) -> String {
    let write = |seconds: u32| {
        let script = format!(r#"mkdir "$RINGRIFT_OUT"; echo {seconds} > "$RINGRIFT_OUT/net""#);
        json!({ "argv": ["sh", "-c", script] })
    };
    let runner = ["ringrift-match", "gtp", "--size", "7", "--", "sh", "-c", ENGINE];
    let spec = json!({
        "generations": 1, "generation": { "games": 1 }, "rating": { "back": [] },
        "initial": { "program": write(first_load_seconds) }, "play": write(0), "train": write(0),
        "gate": {
            "argv": ["sh", "-c", engine, "{model}/net", "{limit}"], "limit": { "nodes": 1 },
            "batch_pairs": 4, "stop": { "pairs_max": 4 },
            "play": { "runner": { "argv": runner }, "reply_timeout_seconds": 1 },
        },
    });
    json!({ "training_id": id, "spec": spec }).to_string()
}

#[tokio::test]
async fn it_plays_batches_with_an_engine_that_loads_slowly_and_advises_a_field() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let file = dir.path().join("training.json");
    let start = format!("training start --json -f {}", file.display());
    fs::write(&file, training("silent", "sleep 600", 0)).unwrap();
    json(&typed(&agent, &start).await);
    fs::write(&file, training("slow", ENGINE, 7)).unwrap();
    let ended = json(&typed(&agent, &format!("{start} --wait")).await);
    assert_eq!(ended["generations"][1]["gate"]["pairs"], 4, "{ended}");

    let advice = "no reply in GTP within 30000 ms; if it only starts slowly, raise gate.play.reply_timeout_seconds";
    let advises = || async {
        let shown = text(&typed(&agent, "training show silent").await);
        shown.contains(advice).then_some(Some(())).ok_or(shown)
    };
    wait_for(advice, Duration::from_secs(120), advises).await.unwrap();
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
