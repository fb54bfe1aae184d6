//! Labels follow the data.

use ringrift_wire::run::RunFailure;

use super::*;

fn gauntlet_page(fields: Value, outlook: Value) -> String {
    let run = run_of("gauntlet", json!({ "matchups": [matchup(fields)] }));
    sound(&gauntlet::page(&run, &path(outlook), None, &Lineup::default(), &[], MADE), MADE)
}

#[test]
fn a_raw_estimate_is_not_called_corrected() {
    for (elo, is_corrected) in [(13.3, false), (11.0, true)] {
        let page = gauntlet_page(json!({ "decision": "accept_h1", "elo": elo }), Value::Null);
        assert_eq!(page.contains("corrected for the stop"), is_corrected, "{elo}");
    }
}

#[test]
fn a_forecast_tells_rejection_from_running_out_of_pairs() {
    let page = |inconclusive: f64, pairs: [u32; 3]| {
        gauntlet_page(
            json!({}),
            json!({ "pass": 0.15, "inconclusive": inconclusive, "pairs": pairs }),
        )
    };
    assert_says(
        &page(0.85, [1_588; 3]),
        &["probably inconclusive", "~85 % inconclusive", "until the limit of pairs"],
    );
    assert_says(&page(0.0, [10, 20, 30]), &["probably rejected", "~85 % reject"]);
}

#[test]
fn only_a_promotion_gets_a_tick() {
    for verdict in ["promote", "reject", "inconclusive"] {
        let run = run_of("gauntlet", json!({ "phase": "succeeded", "verdict": verdict }));
        assert_eq!(
            sound(&runs::page(&[run], "all", "", MADE), MADE).contains('✓'),
            verdict == "promote"
        );
    }
}

#[test]
fn a_training_that_stands_still_is_not_listed_as_running() {
    for (fields, sign) in [
        (json!({ "suspended": true }), "○"),
        (json!({ "reason": RunFailure::NeedsAttention }), "▲ needs attention"),
    ] {
        let page = sound(&runs::page(&[run_of("training", fields)], "all", "", MADE), MADE);
        assert!(page.contains(sign) && !page.contains('●'), "{page}");
    }
}

#[test]
fn an_open_interval_has_no_bar() {
    for (bounds, words, has_bar) in [
        (json!({}), "no bounds yet", false),
        (json!({ "elo_lower": 5.0 }), "at least +5", false),
        (json!({ "elo_lower": 5.0, "elo_upper": 90.0 }), "+5 to +90", true),
    ] {
        let player = json!({ "name": "a", "points": 3.0, "games": 4, "wins": 3, "draws": 0, "losses": 1, "elo": 50.0 });
        let run = run_of("tournament", json!({ "standings": [with(player, bounds)] }));
        let page = sound(&tournament::page(&run, &Lineup::default(), &[], MADE), MADE);
        assert_says(&page, &[words]);
        assert_eq!(page.contains("dotplot"), has_bar, "{words}");
    }
}

#[test]
fn an_optimization_shows_its_verdict_and_values() {
    let status = read(json!({
        "optimization_id": "tune", "queue": "default", "method": "spsa", "phase": "complete", "started_at": NOW,
        "pairs": 64, "pairs_max": 64, "forfeits": 0,
        "confirmation": { "verdict": "reject", "pairs": 20, "elo": -9, "elo_lower": -30, "elo_upper": 12 },
        "parameters": [{ "name": HOSTILE, "min": 0, "max": 900, "step": 45, "value": "312", "history": [{ "pairs": 0, "value": 250 }] }],
    }));
    let page =
        optimization::page(&status, &run_of("optimization", json!({ "phase": "succeeded" })), MADE);
    assert_says(&sound(&page, MADE), &["did not pass", "−30 to +12", "alert(", ">312<", ">250<"]);
}

pub(super) fn generation(number: u32) -> Value {
    json!({
        "generation": number, "state": "rejected", "player": 0, "games": 1, "positions": 1, "excluded": false,
        "task_seconds": 1, "model": "blake3:0123456789",
    })
}

pub(super) fn training_with(fields: Value) -> ringrift_wire::training::TrainingStatus {
    let program = json!({ "argv": [], "env": {} });
    let status = json!({
        "training_id": "hex", "queue": "default", "phase": "complete", "started_at": NOW, "settled": 12,
        "generations_max": 12, "games": 2, "champion": 0, "champion_digest": "blake3:abcdefabcdef", "why": [], "runs": [],
        "history": [], "has_cycle": false, "has_sweep": false, "seed": 1, "play": program, "train": program,
    });
    read(with(status, fields))
}

#[test]
fn the_crosstable_shows_a_loss_to_a_much_older_champion() {
    let generations = (20..40).map(|number| {
        let meetings = json!({ format!("g{}", number - 1): 0.75, "g1": 0.9, "g2": 0.25 });
        with(
            generation(number),
            json!({ "state": "retired", "rating": [0, 10], "meetings": meetings }),
        )
    });
    let status = training_with(json!({ "generations": Vec::from_iter(generations) }));
    let page = sound(
        &training::page(
            &status,
            &run_of("training", json!({})),
            &[],
            &Default::default(),
            &unused(),
            MADE,
        ),
        MADE,
    );
    assert_says(&page, &[">g2</th>", ">g38</th>"]);
    assert!(!page.contains(">g1</th>"), "{page}");
}

#[test]
fn each_metric_has_a_plot_with_its_gaps_and_the_changes() {
    let values = [json!(-0.25), json!("Infinity"), json!(0.5), json!(0.25)];
    let generations = (1..).zip(values).map(|(number, value)| {
        let huge = f64::MAX * if number == 1 { -1.0 } else { 1.0 };
        let metrics = json!({ HOSTILE: value, "huge": huge, "zero": 0 });
        with(generation(number), json!({ "metrics": metrics, "scores": { "mcts": 0.75 } }))
    });
    let fields = json!([{ "path": "settings.lr", "old": 0.01, "new": HOSTILE }]);
    let status = training_with(json!({
        "generations": Vec::from_iter(generations), "warnings": ["no role asks for a GPU"],
        "revisions": [{ "revision": 1, "generation": 3, "at": NOW, "fields": fields }],
    }));
    let page = sound(
        &training::page(
            &status,
            &run_of("training", json!({})),
            &[],
            &Default::default(),
            &unused(),
            MADE,
        ),
        MADE,
    );
    assert_says(
        &page,
        &["0.25 in g4; not finite in 1 generation", ">Infinity</text>", ">−0.2</text>"],
    );
    assert_says(&page, &["Champions against mcts", "g4, 75 %", "settings.lr", "asks for a GPU"]);
    assert_eq!(page.matches(">r1</text>").count(), 4, "{page}");
}

#[test]
fn a_generation_has_its_digest_and_links_to_kept_runs() {
    let status = training_with(json!({ "generations": [generation(11), generation(12)] }));
    let run = run_of("training", json!({ "run_id": "hex" }));
    let page = sound(
        &training::page(
            &status,
            &run,
            &["hex.g12.gate".to_owned()],
            &Default::default(),
            &unused(),
            MADE,
        ),
        MADE,
    );
    assert_says(&page, &["/ui/runs?q=hex.g12.", ">g11 <small>01234567<", "blake3:abcdefabcdef"]);
}

#[test]
fn a_busy_node_shows_its_load_and_slots() {
    let mut status = status(json!({}));
    status.peers.get_mut("a1").unwrap().facts = read(json!({
        "measured_at": NOW, "age_seconds": 0, "version": "1", "settings_hash": "", "role": "leader", "slots": 2, "load": 1.94,
    }));
    let page = nodes::page(
        &status,
        &read(json!({ "nodes": [node(&[])] })),
        &[("a1".to_owned(), 2)].into(),
        0,
        MADE,
    );
    assert_says(&sound(&page, MADE), &[">1.9<", ">2 <small>2 slots<"]);
}

#[test]
fn every_node_of_a_large_cluster_is_on_some_page() {
    let mut status = status(json!({}));
    let peer = status.peers["a1"].clone();
    status.peers = (0..450).map(|at| (format!("w{at:03}"), peer.clone())).collect();
    let from = |offset| {
        let none = read(json!({ "nodes": [] }));
        sound(&nodes::page(&status, &none, &[].into(), offset, MADE), MADE)
    };
    assert_says(&from(200), &["201 to 400", "w200", "w399", "offset=0", "offset=400"]);
    assert_says(&from(usize::MAX), &["401 to 450", "w449", "offset=200"]);
    assert!(!from(0).contains("Previous nodes") && !from(400).contains("Next nodes"));
}

#[test]
fn a_node_with_unusual_results_is_marked() {
    let run = run_of("gauntlet", json!({ "matchups": [matchup(json!({}))] }));
    for is_unusual in [false, true] {
        let mut path = path(Value::Null);
        path.nodes = read(json!([{
            "node": "hot-1", "pairs": 9, "pentanomial": [9, 0, 0, 0, 0], "faulty_pairs": 9,
            "unusual_scores": false, "unusual_faults": is_unusual,
        }]));
        let page = sound(&gauntlet::page(&run, &path, None, &Lineup::default(), &[], MADE), MADE);
        assert_eq!((page.contains("hot-1"), page.contains("▲ faults")), (true, is_unusual));
    }
}
