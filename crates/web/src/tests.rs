mod jobs;
mod labels;
mod usage;

use std::collections::BTreeMap;

use ringrift_wire::run::RunStatus;
use ringrift_wire::status::{Status, WorkStats};
use ringrift_wire::usage::UsageOfRun;
use serde_json::{Value, json};

use crate::pages::action::Action;
use crate::pages::games::Lineup;
use crate::pages::item::ItemView;
use crate::pages::job::JobParts;
use crate::pages::overview::{Insight, Overview};
use crate::pages::pair::GameView;
use crate::pages::*;
use crate::{Made, Page};

/// 14:03:22 UTC.
const NOW: f64 = 1_766_239_402.0;
const MADE: Made = Made {
    at: NOW,
    age: None,
    leader_changed_at: None,
    needs: [0; 2],
    may_steer: true,
    may_drain: true,
    is_report: false,
};
/// A name that would be a program if a page took it as HTML.
const HOSTILE: &str = r#"<script>alert("x")</script><img src=x onerror='x'>"#;

/// Checks the rules for every page, and returns it.
fn sound(page: &Page, made: Made) -> String {
    let page = page.html(made).unwrap();
    let own = page.replace("<script defer src=\"/ui/assets/", "");
    for forbidden in [
        "<script",
        "<img",
        " style=",
        "http://",
        "https://",
        "{{",
        "{%",
        "NaN",
        "<tbody>\n</tbody>",
    ] {
        assert!(!own.contains(forbidden), "{forbidden} in {page}");
    }
    assert!(page.contains("14:03:22 UTC"), "{page}");
    page
}

fn read<T: serde::de::DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn unused() -> UsageOfRun {
    UsageOfRun {
        run_id: "hex".to_owned(),
        amounts: Default::default(),
        budget: None,
        training: None,
    }
}

fn assert_says(page: &str, facts: &[&str]) {
    for fact in facts {
        assert!(page.contains(fact), "{fact:?} is missing in {page}");
    }
}

/// Puts fields into an object.
fn with(mut object: Value, fields: Value) -> Value {
    let (Value::Object(into), Value::Object(fields)) = (&mut object, fields) else {
        panic!("two objects")
    };
    into.extend(fields);
    object
}

fn status(fields: Value) -> Status {
    let peer =
        |state: &str| json!({ "state": state, "http_address": "a:1", "swim_address": "a:2" });
    let raft = json!({
        "enabled": true, "available": true, "initialized": true, "is_leader": true, "leader_address": null,
        "work_queue_size": 0, "pending_jobs": 0,
    });
    let swim = json!({
        "enabled": true, "available": true, "started": true, "alive_count": 2, "suspected_count": 0,
        "failed_count": 0,
    });
    let status = json!({
        "node_id": "a1", "role": "leader", "leader_id": "a1", "alive_peers": 2, "voter_node_ids": ["a1", "a2"],
        "voter_quorum_size": 2, "voters_alive": 2, "voter_quorum_ok": true,
        "peers": { "a1": peer("alive"), "a2": peer("alive") },
        "swim_raft": {
            "membership_mode": "swim", "consensus_mode": "raft", "swim": swim, "raft": raft,
            "hybrid_status": { "swim_fallback_active": false, "raft_fallback_active": false },
        },
        "local_jobs": 0, "version": "1", "uptime_seconds": 1.0,
    });
    let gone = fields["gone"].as_str().map(str::to_owned);
    let mut status: Status = serde_json::from_value(with(status, fields)).unwrap();
    if let Some(name) = gone {
        status.peers.insert(name, serde_json::from_value(peer("failed")).unwrap());
    }
    status
}

fn run_of(kind: &str, fields: Value) -> RunStatus {
    let run = json!({
        "run_id": "sweep1", "queue": "default", "kind": kind, "phase": "active", "version": 1, "log_index": 1,
        "submitted_at": NOW - 1_080.0, "done": 79, "total": 200, "running": 6, "failed": 0,
        "message": "79 of 200 tasks; 6 running",
    });
    serde_json::from_value(with(run, fields)).unwrap()
}

fn matchup(fields: Value) -> Value {
    let matchup = json!({
        "contestants": ["new", "old"], "pairs_done": 412, "pairs_used": 412, "pairs_max": 2000,
        "pairs_expected": 155, "pentanomial": [9, 68, 234, 86, 15], "wins": 300, "draws": 300, "losses": 224,
        "score": 0.54, "elo": 13.3, "elo_lower": -9.1, "elo_upper": 35.4, "llr": 1.65, "llr_bounds": [-2.94, 2.94],
    });
    with(matchup, fields)
}

fn open(status: &Status, runs: &[RunStatus], made: Made) -> String {
    let nodes = [read(node(&[]))];
    let work = WorkStats { pending: 10_560, running: 154, ..WorkStats::default() };
    let insight = Insight::Open { runs, nodes: &nodes, idle: &[], events: &[] };
    sound(&overview::page(&Overview { status, work: Some(&work), insight }, made), made)
}

fn node(faults: &[&str]) -> Value {
    json!({
        "node_id": "a1", "capacity": { "cpu_milli": 1000, "memory_mib": 1, "gpu_devices": 4, "gpu_faults": faults }, "said_by": "agent",
        "reserved_cpu_milli": 0, "reserved_memory_mib": 0, "reserved_gpu_milli": 1500,
    })
}

fn path(outlook: Value) -> ringrift_wire::course::MatchupPath {
    let point = |pairs: u32, llr: f64, elo: Value| json!({ "pairs": pairs, "llr": llr, "elo": elo, "elo_lower": -9.1, "elo_upper": 35.4 });
    read(
        json!({ "matchup": 0, "points": [point(1, 0.1, Value::Null), point(200, -1.0, json!(2.0)), point(412, 1.65, json!(13.3))], "outlook": outlook }),
    )
}

fn ledger_pair(node: &str) -> ringrift_wire::run::LedgerPair {
    read(
        json!({ "matchup": 0, "index": 7, "work_id": "w9", "node": node, "scores": [1.0, 0.5], "moves_hashes": ["a", "b"] }),
    )
}

#[test]
fn a_new_cluster_shows_the_first_commands() {
    let page = open(&status(json!({})), &[], MADE);
    assert_says(
        &page,
        &[
            "<h1>Nothing needs you</h1>",
            "ringrift submit --wait",
            "2 of 2",
            "a1 leads",
            "1.5 of 4 reserved",
        ],
    );
    assert!(!page.contains("<table"), "an empty table tells nothing");
}

#[test]
fn the_overview_begins_with_what_needs_somebody() {
    let reason = json!([{ "reason": "no_node_large_enough", "message": "it needs 8 GPUs, and the largest node has 2" }]);
    let runs = [
        run_of("job", json!({ "run_id": "big", "running": 0, "waits": reason })),
        run_of(
            "job",
            json!({ "run_id": "broken", "phase": "failed", "failed": 1, "ended_at": NOW - 60.0, "message": "1 task failed" }),
        ),
        run_of(
            "job",
            json!({ "run_id": "long-ago", "phase": "failed", "ended_at": NOW - 200_000.0 }),
        ),
        run_of("gauntlet", json!({ "run_id": "gate", "matchups": [matchup(json!({}))] })),
    ];
    let status = status(json!({ "gone": "gpu-7" }));
    let page = open(&status, &runs, MADE);
    assert_says(
        &page,
        &[
            "<h1>3 things need you</h1>",
            "Tasks: 154 running, 10,560 waiting.",
            "✕ failed",
            "1 task failed",
        ],
    );
    assert_says(
        &page,
        &[
            "it needs 8 GPUs",
            "gpu-7",
            "2 days ago",
            r#"href="/ui/runs/gate""#,
            r#"cx="78.1%""#,
            "/ui/do/retry/broken",
        ],
    );
    let at = |text: &str| page.find(text).unwrap();
    assert!(at("broken") < at("▲ stuck") && at("▲ gone") < at("Running and waiting"), "{page}");
    assert_eq!(
        needs::counts(&status, &runs, &[read(node(&["GPU 1 fell off"]))], &[], MADE),
        [1, 3]
    );
    assert_says(
        &sound(&runs::page(&runs, "trouble", "", MADE), MADE),
        &["<h1>2 runs failed, 1 stuck</h1>", "Failed or stuck 3"],
    );
}

#[test]
fn a_page_without_a_leader_says_so_and_has_no_actions() {
    let lost = status(json!({ "leader_id": null, "voters_alive": 1 }));
    let made = Made { age: Some(250.0), ..MADE };
    let run = run_of("job", json!({}));
    assert_says(
        &open(&lost, std::slice::from_ref(&run), made),
        &["✕ no leader", "1 of 2 voters reply, and it needs 2", "▲ 4 min old", "sweep1"],
    );
    for (made, has_actions) in
        [(MADE, true), (made, false), (Made { may_steer: false, ..MADE }, false)]
    {
        assert_eq!(
            sound(&job::page(&run, &JobParts::default(), made), made)
                .contains("/ui/do/cancel/sweep1"),
            has_actions
        );
    }
}

#[test]
fn a_stranger_sees_counts_and_the_form() {
    let status = status(json!({}));
    let work = WorkStats { running: 1, ..WorkStats::default() };
    let page = sound(
        &overview::page(
            &Overview { status: &status, work: Some(&work), insight: Insight::Closed },
            MADE,
        ),
        MADE,
    );
    assert_says(
        &page,
        &[
            "<h1>The cluster works</h1>",
            "Tasks: 1 running, 0 waiting.",
            r#"type="password""#,
            "ringrift ui",
        ],
    );
    assert!(!page.contains("data-live"), "a refresh would not keep what was typed");
}

#[test]
fn the_page_of_a_job_says_why_it_waits() {
    let reason = json!([{ "reason": "no_room", "message": "no node has free capacity now" }]);
    let page = sound(
        &job::page(
            &run_of("job", json!({ "running": 0, "waits": reason })),
            &JobParts::default(),
            MADE,
        ),
        MADE,
    );
    assert_says(&page, &["No task runs: no node has free capacity now.", "ringrift why sweep1"]);
    assert!(!page.contains("retry"), "{page}");
}

#[test]
fn the_page_of_a_gauntlet_tells_how_sure_it_is() {
    let active = run_of("gauntlet", json!({ "done": 412, "matchups": [matchup(json!({}))] }));
    let open = path(json!({ "pass": 0.84, "pairs": [68, 155, 388], "pair_seconds": 2.5 }));
    let page = sound(
        &gauntlet::page(
            &active,
            &open,
            Some(gauntlet::Question { leads: [0.0, 2.5], is_normalised: true }),
            &Lineup::default(),
            &[ledger_pair("gpu-3")],
            MADE,
        ),
        MADE,
    );
    assert_says(
        &page,
        &[
            "<h1>Not decided yet; probably promoted in about 6 min</h1>",
            "new leads old by 13 Elo after 412 pairs.",
        ],
    );
    assert_says(
        &page,
        &[
            "between −9 and +35",
            "−9 to +35",
            r#"cx="78.1%""#,
            "+1.65",
            "● plays",
            "0 against 2.5",
            "~85 %",
            "68 to 388 in half",
        ],
    );
    assert_says(
        &page,
        &["pass at +2.94", "likely end", "/ui/runs/sweep1/pairs/0/7", "won one, drew one"],
    );

    let other = matchup(json!({ "decision": "inconclusive" }));
    let hopeless = run_of("gauntlet", json!({ "matchups": [matchup(json!({})), other] }));
    assert_says(
        &sound(&gauntlet::page(&hopeless, &open, None, &Lineup::default(), &[], MADE), MADE),
        &["<h1>Not decided yet</h1>"],
    );
}

#[test]
fn the_page_of_an_ended_gauntlet_has_its_verdict_and_faults() {
    let decided = matchup(json!({ "decision": "accept_h1", "llr": 3.0, "faults": [
        { "crashes": 0, "hangs": 0, "illegal_moves": 0, "time_losses": 0 },
        { "crashes": 2, "hangs": 0, "illegal_moves": 0, "time_losses": 0 },
    ] }));
    let ended = json!({
        "phase": "succeeded", "verdict": "promote", "ended_at": NOW - 60.0, "matchups": [decided],
        "failures": [{ "matchup": 0, "index": 7, "error": "the node was lost" }],
    });
    let page = sound(
        &gauntlet::page(
            &run_of("gauntlet", ended),
            &path(Value::Null),
            None,
            &Lineup::default(),
            &[],
            MADE,
        ),
        MADE,
    );
    assert_says(
        &page,
        &[
            "<h1>new passed: promote it</h1>",
            "✓ passed",
            "old lost by 2 crashes",
            "the node was lost",
        ],
    );
    assert!(!page.contains("cancel") && !page.contains("likely end"), "it has ended");
}

#[test]
fn a_report_and_a_plot_need_no_agent() {
    let run = run_of("gauntlet", json!({ "matchups": [matchup(json!({}))] }));
    let made = Made { at: NOW, is_report: true, ..Made::default() };
    let report = sound(
        &gauntlet::page(
            &run,
            &path(Value::Null),
            None,
            &Lineup::default(),
            &[ledger_pair("a")],
            made,
        ),
        made,
    );
    assert!(
        report.contains("--paper:")
            && report.contains("2025-12-20")
            && !report.contains("=\"/ui/assets")
            && !report.contains(" href=\"/"),
        "{report}"
    );
    let charts = gauntlet::charts(&run, &path(Value::Null));
    assert_eq!(Vec::from_iter(charts.iter().map(|it| it.name.as_str())), ["evidence", "elo"]);
    assert_says(
        &charts[0].svg().unwrap(),
        &["<svg xmlns=", "It stands at +1.65 after 412 pairs", "stroke: #1257a0"],
    );
    let mut png =
        png::Decoder::new(std::io::Cursor::new(charts[1].png().unwrap())).read_info().unwrap();
    let mut pixels = vec![0; png.output_buffer_size().unwrap()];
    png.next_frame(&mut pixels).unwrap();
    for colour in [[0x12, 0x57, 0xa0], [0xd5, 0xe4, 0xf4], [0x56, 0x60, 0x6b]] {
        assert!(
            pixels.chunks(3).filter(|pixel| *pixel == colour).count() > 100,
            "the line, the band or the labels lack {colour:x?}"
        );
    }
}

#[test]
fn the_page_of_a_tournament_has_the_table() {
    let player = |name: &str, place: u8, points: f64| json!({ "name": name, "place": place, "points": points, "games": 920, "wins": 400, "draws": 212, "losses": 308 });
    let ended = json!({
        "phase": "succeeded", "message": "1380 pairs; new is first", "matchups": [matchup(json!({}))],
        "standings": [player("new", 1, 506.0), player("old", 2, 430.0), player("older", 2, 430.0)],
    });
    let page =
        sound(&tournament::page(&run_of("tournament", ended), &Lineup::default(), &[], MADE), MADE);
    assert_says(
        &page,
        &["<h1>new is first</h1>", "506.0", ">54<", ">46<", "ringrift games sweep1"],
    );
    assert_eq!(page.matches(r#"<td class="n">2</td>"#).count(), 2, "two share a place: {page}");
}

#[test]
fn a_pair_shows_chess_or_stones_or_only_its_moves() {
    let run = run_of("gauntlet", json!({ "matchups": [matchup(json!({}))] }));
    let show = |moves: &[&str], positions: &[&str], ply| {
        let moves = moves.iter().map(|text| (*text).to_owned()).collect();
        let positions = positions.iter().map(|fen| (*fen).to_owned()).collect();
        sound(
            &pair::page(
                &run,
                &ledger_pair("a"),
                0,
                Ok(&GameView { ending: String::new(), moves, positions }),
                ply,
            ),
            MADE,
        )
    };
    let chess = show(&["Kb2"], &["7k/8/8/8/8/8/8/K7 w - -", "7k/8/8/8/8/8/1K6/8 b - -"], None);
    assert_says(
        &chess,
        &[
            "new won one, drew one against old",
            r#"2</th><td></td><td><span class="" role="img" aria-label="white king">"#,
        ],
    );
    let go = show(&["J9", "pass", "A1"], &[], Some(1));
    assert!(
        go.contains("move 1, of the first side") && !go.contains("move 3,") && !go.contains(">I<"),
        "{go}"
    );
    assert!(!show(&["take 3", "take 1", "a999"], &[], None).contains("The board"));
}

#[test]
fn names_and_errors_stay_text() {
    let hostile = json!({
        "run_id": HOSTILE, "queue": HOSTILE, "message": HOSTILE, "command": HOSTILE, "matchups": [matchup(json!({ "contestants": [HOSTILE, HOSTILE] }))],
        "waits": [{ "reason": HOSTILE, "message": HOSTILE }],
        "standings": [{ "name": HOSTILE, "points": 1.0, "games": 1, "wins": 1, "draws": 0, "losses": 0 }],
        "failures": [{ "matchup": 0, "index": 1, "error": HOSTILE }],
    });
    let task =
        json!({ "task": HOSTILE, "index": 1, "status": "failed", "attempts": 1, "error": HOSTILE });
    let texts = [HOSTILE.to_owned(), json!({ HOSTILE: HOSTILE.repeat(2) }).to_string()];
    let parts = jobs::sorted(&jobs::ended(texts), HOSTILE, false);
    let run = run_of(HOSTILE, hostile);
    let pairs = [ledger_pair(HOSTILE)];
    let name = HOSTILE.to_owned();
    let status = status(
        json!({ "node_id": HOSTILE, "leader_id": HOSTILE, "problem": HOSTILE, "gone": HOSTILE }),
    );
    let event = json!({ "seq": 1, "id": "a", "time": NOW, "kind": "note", "severity": HOSTILE, "message": HOSTILE, "version": 1, "data": { "run_id": HOSTILE } });
    let item = ItemView {
        name: name.clone(),
        run: None,
        task: read(task),
        item: None,
        attempt: None,
        output: Ok(name.clone()),
        utilization: Default::default(),
        files: vec![read(json!({ "path": HOSTILE, "digest": HOSTILE }))],
    };
    let game = GameView { ending: name.clone(), moves: vec![name.clone()], positions: vec![name] };
    let line = json!({ "name": HOSTILE, "elo": 1.0, "error": 2.0, "coin_error": 3.0, "games": 4, "points": 2.0, "above_next": 0.6 });
    let table = read(json!({
        "pool": "p", "conditions": HOSTILE, "players": 2, "games": 4, "updated_at": NOW, "groups": [{ "ratings": [line, line], "sweeps": [] }],
    }));
    let compare = |lead| {
        ratings::page(
            &table,
            &[],
            0,
            ratings::Comparison { players: [HOSTILE; 2].map(String::from), lead },
        )
    };
    for page in [
        compare(Ok(read(json!({ "elo": 1.0, "error": 2.0, "above": 0.6, "is_open": false })))),
        compare(Err(HOSTILE.to_owned())),
        job::page(&run, &parts, MADE),
        gauntlet::page(&run, &path(Value::Null), None, &Lineup::default(), &pairs, MADE),
        tournament::page(&run, &Lineup::default(), &pairs, MADE),
        pair::page(&run, &pairs[0], 0, Ok(&game), Some(0)),
        item::page(&item, MADE),
        runs::page(std::slice::from_ref(&run), HOSTILE, HOSTILE, MADE),
        nodes::page(
            &status,
            &read(json!({ "nodes": [node(&[HOSTILE])] })),
            &BTreeMap::new(),
            0,
            MADE,
        ),
        events::page(&[read(event)], false, &Default::default(), MADE),
        Action::Drain.ask_for_node(HOSTILE, 1),
        refusal(HOSTILE, HOSTILE, false),
        login::page(HOSTILE, Some(HOSTILE)),
    ] {
        assert_says(&sound(&page, MADE), &["alert("]);
    }
    assert!(!gauntlet::charts(&run, &path(Value::Null))[0].svg().unwrap().contains("<script"));
    assert_says(&open(&status, &[run], MADE), &["alert("]);
}

#[test]
fn a_log_has_classes_for_its_colors_and_no_control_characters() {
    let log = "\x1b[1;32mINFO\x1b[0m \x1b[37;41m<b>\x1b[38;2;0;0;0;49m black \x1b[2J";
    let output = Ok(log.to_owned());
    let view = ItemView {
        name: "w1".to_owned(),
        run: None,
        task: None,
        item: None,
        attempt: None,
        output,
        utilization: Default::default(),
        files: Vec::new(),
    };
    let html = r#"<pre class="log"><span class="green bold">INFO</span> <span class="red filled">"#;
    let page = sound(&item::page(&view, MADE), MADE);
    assert!(page.contains(&format!("{html}&#60;b&#62;</span> black \\u001b[2J</pre>")), "{page}");
}
