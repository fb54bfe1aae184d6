//! A program in several processes.

use super::*;

fn in_ranks(bench: &Bench, script: &str) -> Attempt {
    Attempt { ranks: Some(3), ..bench.shell(script) }
}

fn task_of_ranks(bench: &Bench, id: &str, script: &str) -> Attempt {
    Attempt { ranks: Some(3), ..bench.task(id, script) }
}

#[tokio::test]
async fn all_ranks_share_a_port_and_the_first_gives_the_result() {
    let bench = Bench::new();
    let script = r#"echo $RANK $LOCAL_RANK $WORLD_SIZE $MASTER_ADDR $MASTER_PORT >> $OUTSIDE/ranks
        sleep 0.$RANK; echo "{\"rank\": $RANK}""#;
    assert_eq!(
        to_the_end(&in_ranks(&bench, script)).await.result().rounded(),
        json!({ "rank": 0 })
    );
    let mut ranks = lines(&bench.at("ranks"));
    ranks.sort();
    let port: u16 = ranks[0].split_whitespace().last().unwrap().parse().unwrap();
    assert_eq!(ranks, [0, 1, 2].map(|rank| format!("{rank} {rank} 3 127.0.0.1 {port}\n")));
}

#[tokio::test]
async fn the_rank_that_causes_a_failure_ends_all_with_its_error() {
    for (failure, code, last_line) in [
        ("echo 'ValueError: no shard' >&2; exit 3", 3, "ValueError: no shard"),
        ("kill -9 $$", 137, "ringrift: rank 2 was ended by signal 9"),
    ] {
        let bench = Bench::new();
        let script = format!(
            "echo $$ >> $OUTSIDE/pids
            case $RANK in
            0) echo 'RuntimeError: Connection closed by peer' >&2; exit 1;;
            1) sleep 600;;
            2) until [ $(wc -l < $OUTSIDE/pids) = 3 ]; do sleep 0.1; done; sleep 0.5; {failure};;
            esac"
        );
        let finished = to_the_end(&in_ranks(&bench, &script)).await;
        assert_eq!(finished.ending, Ending::Exited { code });
        assert_eq!(finished.error().lines().last(), Some(last_line));
        assert!(!bench.pids(3).await.into_iter().any(is_there));
    }
}

#[tokio::test]
async fn a_rank_saves_at_an_eviction_while_other_ranks_die_and_its_workers_live() {
    let bench = Bench::new();
    let script = "sleep 600 & worker=$!
        [ $RANK = 0 ] && trap 'sleep 1; grep -q sleeping /proc/$worker/status && touch $OUTSIDE/saved; exit' TERM
        echo $worker >> $OUTSIDE/pids; wait";
    let stop = async {
        bench.pids(3).await;
        TIMEOUT
    };
    let finished = run(&in_ranks(&bench, script), never(), stop).await;
    assert_eq!((finished.ending, bench.at("saved").exists()), (Ending::Stopped, true));
    assert!(!bench.pids(3).await.into_iter().any(is_there));
}

#[tokio::test]
async fn persistent_ranks_all_get_each_task_and_stay_until_one_fails() {
    let bench = Bench::new();
    let script = r#"echo $$ >> $OUTSIDE/pids
        while read -r task; do
            id=$(echo "$task" | cut -d '"' -f 4)
            case $id/$RANK in
            w3/1) echo "{\"id\": \"$id\", \"error\": \"no shard\"}";;
            w3/*) sleep 600;;
            *) sleep 0.$RANK; echo "$task" >> $OUTSIDE/tasks; echo "{\"id\": \"$id\", \"result\": $RANK}";;
            esac
        done"#;
    for (id, seen) in [("w1", 3), ("w2", 6)] {
        let finished = to_the_end(&task_of_ranks(&bench, id, script)).await;
        assert_eq!(finished.result().rounded(), json!(0));
        assert_eq!(lines(&bench.at("tasks")).len(), seen);
    }
    let task: serde_json::Value = serde_json::from_str(&lines(&bench.at("tasks"))[5]).unwrap();
    assert!(task["env"]["MASTER_PORT"].as_str().unwrap().parse::<u16>().is_ok(), "{task}");
    let failed = to_the_end(&task_of_ranks(&bench, "w3", script)).await;
    assert_eq!(failed.error(), "rank 1: no shard");
    let pids = bench.pids(3).await;
    wait_until(|| !pids.iter().copied().any(is_there)).await;
}
