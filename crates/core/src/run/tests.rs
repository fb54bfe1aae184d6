//! Each rule refuses, and names its field.

use ringrift_spec::gauntlet::stored::GauntletSpec;
use ringrift_spec::play::stored::Limit;
use ringrift_spec::tournament::stored::TournamentSpec;

use super::validate::*;
use super::*;
use crate::limits;
use crate::plan::tests::{gauntlet, job, tournament};
use crate::queue::resources::Demand;
use crate::time::Span;

fn refused(spec: RunSpec) -> (String, String) {
    let SpecError { field, problem } = spec.validate().unwrap_err();
    (field, problem)
}

fn clock(seconds: u64) -> Limit {
    Limit::Clock { base: Span::seconds(seconds), increment: Span(0), moves: 0 }
}

fn job_with(change: impl FnOnce(&mut JobSpec)) -> RunSpec {
    let RunSpec::Job(mut spec) = job(10, 3) else { panic!() };
    change(&mut spec);
    RunSpec::Job(spec)
}

fn gauntlet_with(change: impl FnOnce(&mut GauntletSpec)) -> RunSpec {
    let RunSpec::Gauntlet(mut spec) = gauntlet(2, 8, 10, 100) else { panic!() };
    change(&mut spec);
    RunSpec::Gauntlet(spec)
}

fn tournament_with(change: impl FnOnce(&mut TournamentSpec)) -> RunSpec {
    let RunSpec::Tournament(mut spec) = tournament(3, 8, 10) else { panic!() };
    change(&mut spec);
    RunSpec::Tournament(spec)
}

#[test]
fn sound_specs_pass() {
    for spec in [job(10, 3), gauntlet(2, 8, 10, 100), tournament(3, 8, 10), tournament(64, 9, 496)]
    {
        assert_eq!(spec.validate(), Ok(()));
    }
}

#[test]
fn whatever_could_be_placed_somewhere_may_be_asked_for() {
    for gpu_milli in [1, 999, 1_000, 64_000] {
        let asked =
            Demand { cpu_milli: u32::MAX, memory_mib: u32::MAX, gpu_milli, ..Demand::default() };
        for spec in [
            job_with(|job| job.needs.demand = asked),
            gauntlet_with(|g| g.play.demand = asked),
            tournament_with(|t| t.play.demand = asked),
        ] {
            assert_eq!(spec.validate(), Ok(()));
        }
    }
}

#[test]
fn a_job_must_be_something_that_can_run() {
    let cases = [
        (job_with(|job| job.task.argv.clear()), "argv"),
        (job_with(|job| job.task.argv[0].clear()), "argv"),
        (job_with(|job| job.task.argv = vec![" ".into()]), "argv"),
        (job_with(|job| job.task.argv = vec!["sh".into(), "a\0b".into()]), "argv[1]"),
        (job_with(|job| job.task.argv = vec!["x".into(); limits::TASK_WORDS_MAX + 1]), "argv"),
        (job_with(|job| job.task.argv.push("x".repeat(limits::PAYLOAD_BYTES_MAX))), "argv"),
        (job_with(|job| drop(job.task.env.insert("A=B".into(), "c".into()))), "env"),
        (job_with(|job| drop(job.task.env.insert("A".into(), "\0".into()))), "env.A"),
        (
            job_with(|job| drop(job.task.env.insert("RINGRIFT_RUN".into(), "x".into()))),
            "env.RINGRIFT_RUN",
        ),
        (job_with(|job| job.completions = 0), "completions"),
        (job_with(|job| job.completions = limits::RUN_ITEMS_MAX + 1), "completions"),
        (job_with(|job| job.parallelism = 0), "parallelism"),
        (job_with(|job| job.attempts_max = 0), "max_attempts"),
        (job_with(|job| job.attempt_timeout = Span(0)), "timeout_seconds"),
        (job_with(|job| job.attempt_timeout = Span::seconds(32 * 86_400)), "timeout_seconds"),
        (job_with(|job| job.priority = 101), "priority"),
        (job_with(|job| drop(job.needs.labels.insert("gpu".into(), "x".repeat(129)))), "labels"),
        (job_with(|job| job.needs.demand.gpu_milli = 1_500), "resources.gpus"),
    ];
    for (spec, field) in cases {
        assert_eq!(refused(spec.clone()).0, field, "{spec:?}");
    }
    let (_, problem) = refused(job_with(|job| job.priority = 101));
    assert_eq!(problem, "must be 0 to 100, but is 101");
    let (_, problem) = refused(job_with(|job| job.needs.demand.gpu_milli = 2_050));
    assert_eq!(problem, "must be a part of one device or whole devices, but is 2.050");
}

#[test]
fn engines_stay_if_the_run_has_a_folder_and_neither_has_a_clock_or_must_restart() {
    let keeps = |change: fn(&mut GauntletSpec)| {
        let with_folder = |spec: &mut GauntletSpec| {
            spec.play.workspace.cwd = Some("/engines".into());
            change(spec);
        };
        gauntlet_with(with_folder).keeps_engines(0)
    };
    assert!(keeps(|_| {}));
    assert!(keeps(|it| it.candidate.options = [("Hash".into(), "16".into())].into()));
    assert!(!keeps(|it| it.play.workspace.cwd = None));
    assert!(!keeps(|it| it.play.runner = ["stones".into()].into()));
    assert!(!keeps(|it| it.baselines[0].limit = clock(10)));
    assert!(!keeps(|it| it.candidate.options = [("Restart".into(), "true".into())].into()));
    assert!(!keeps(|it| it.baselines[0].options = [("Protocol".into(), "xboard".into())].into()));
}

#[test]
fn a_gauntlet_must_be_able_to_decide() {
    let cases = [
        (gauntlet_with(|g| g.baselines.clear()), "baselines"),
        (gauntlet_with(|g| g.baselines[1].name = "candidate".into()), "baselines[1].name"),
        (gauntlet_with(|g| g.candidate.name = " ".into()), "candidate.name"),
        (gauntlet_with(|g| g.baselines[0].argv.clear()), "baselines[0].argv"),
        (gauntlet_with(|g| g.candidate.limit = Limit::Nodes(0)), "candidate.limit"),
        (
            gauntlet_with(|g| g.candidate.limit = Limit::MoveTime(Span::seconds(10))),
            "candidate.limit",
        ),
        (
            gauntlet_with(|g| g.candidate.options.push("Hash".into(), "1\nquit".into())),
            "candidate.options",
        ),
        (gauntlet_with(|g| g.play.plies_max = 8), "play.plies_max"),
        (gauntlet_with(|g| g.candidate.limit = Limit::Depth(246)), "candidate.limit"),
        (gauntlet_with(|g| g.candidate.limit = clock(0)), "candidate.limit"),
        (gauntlet_with(|g| g.candidate.limit = clock(99_999)), "candidate.limit"),
        (gauntlet_with(|g| g.play.openings = Openings::Quiet(19)), "play.opening_plies"),
        (gauntlet_with(|g| g.play.openings = Openings::Numbered(1 << 30)), "play.runner.argv"),
        (gauntlet_with(|g| g.play.runner = ["hexzero".into()].into()), "play.openings"),
        (gauntlet_with(|g| g.play.players = Some(1)), "play.players"),
        (gauntlet_with(|g| g.play.players = Some(3)), "play.players"),
        (gauntlet_with(|g| g.play.reply_timeout = Span(0)), "play.reply_timeout_seconds"),
        (gauntlet_with(|g| g.play.window = 0), "play.window"),
        (gauntlet_with(|g| g.play.demand.gpu_milli = 2_001), "resources.gpus"),
        (gauntlet_with(|g| g.play.window = limits::RUN_OUTSTANDING_MAX + 1), "play.window"),
        (gauntlet_with(|g| g.stop.pairs_max = 0), "stop.pairs_max"),
        (gauntlet_with(|g| g.stop.pairs_max = limits::RUN_ITEMS_MAX), "stop.pairs_max"),
        (gauntlet_with(|g| g.stop.pairs_min = 101), "stop.pairs_min"),
        (gauntlet_with(|g| g.stop.sprt.elo1_milli = 0), "stop.elo1_milli"),
        (gauntlet_with(|g| g.stop.sprt.elo0_milli = -2_000_000), "stop.elo0_milli"),
        (gauntlet_with(|g| against(g, "nobody", 0, 1)), "stop.baselines"),
        (gauntlet_with(|g| against(g, "baseline-0", 5, 5)), "stop.baselines.baseline-0.elo1_milli"),
        (gauntlet_with(|g| g.stop.sprt.alpha_ppm = 0), "stop.alpha_ppm"),
        (gauntlet_with(|g| g.stop.sprt.beta_ppm = 500_000), "stop.beta_ppm"),
    ];
    for (spec, field) in cases {
        assert_eq!(refused(spec.clone()).0, field, "{spec:?}");
    }
}

fn against(spec: &mut GauntletSpec, baseline: &str, elo0_milli: i32, elo1_milli: i32) {
    spec.stop.baselines.insert(baseline.into(), Hypotheses { elo0_milli, elo1_milli });
}

#[test]
fn every_pair_needs_an_opening_of_its_own() {
    let gives = |openings: Openings, pairs_max: u32| {
        gauntlet_with(|g| {
            g.play.openings = openings;
            g.stop.pairs_min = 1;
            g.stop.pairs_max = pairs_max;
        })
    };
    let book = |texts: &[&str]| {
        Openings::Book(texts.iter().map(ToString::to_string).collect::<Vec<_>>().into())
    };
    for (sound, pairs) in
        [(Openings::Quiet(0), 1), (Openings::Quiet(2), 324), (book(&["a", "b"]), 2)]
    {
        assert_eq!(gives(sound.clone(), pairs).validate(), Ok(()));
        assert!(gives(sound, pairs + 1).validate().is_err());
    }
    let (field, problem) = refused(gives(Openings::Quiet(1), 2_000));
    assert_eq!(field, "play.opening_plies");
    assert_eq!(problem, "gives 18 different openings, but stop.pairs_max asks for 2000 pairs");
    let long = "x".repeat(limits::POSITION_BYTES_MAX + 1);
    for bad in [book(&[]), book(&["a", "a"]), book(&[long.as_str()])] {
        assert_eq!(refused(gives(bad, 1)).0, "play.openings");
    }
    let short = tournament_with(|t| {
        t.play.openings = Openings::Quiet(1);
        t.pairs = 19;
    });
    assert_eq!(refused(short).0, "play.opening_plies");
}

#[test]
fn a_tournament_needs_players_and_an_end() {
    let many = |players| (0..players).map(|i| crate::plan::tests::contestant(&format!("p{i}")));
    let cases = [
        (tournament_with(|t| t.contestants.clear()), "contestants"),
        (tournament_with(|t| t.contestants = many(65).collect()), "contestants"),
        (tournament_with(|t| t.contestants[2].name = "player-0".into()), "contestants[2].name"),
        (tournament_with(|t| t.pairs = 0), "pairs"),
        (tournament_with(|t| t.play.demand.gpu_milli = 1_001), "resources.gpus"),
        (tournament_with(|t| t.contestants = many(64).collect()), ""),
        (tournament(64, 9, 497), "pairs"),
    ];
    for (spec, field) in cases {
        let got = spec.validate().err().map_or(String::new(), |error| error.field);
        assert_eq!(got, field, "{:?}", spec.matchups());
    }
}

#[test]
fn match_ups_share_what_a_run_may_have_outstanding() {
    let window = |mut spec: RunSpec| {
        assert_eq!(spec.validate(), Ok(()));
        spec.narrow_window();
        spec.play().map(|play| play.window)
    };
    assert_eq!(window(tournament(35, 32, 5)), Some(32), "595 match-ups have room for more");
    assert_eq!(window(tournament(36, 32, 5)), Some(31), "630 match-ups would have 20,160 pairs");
    assert_eq!(window(tournament(64, 32, 5)), Some(9));
    assert_eq!(window(gauntlet(2, limits::RUN_OUTSTANDING_MAX, 10, 100)), Some(10_000));
    assert_eq!(window(job(10, 3)), None);
}

#[test]
fn all_contestants_together_fit_a_log_entry() {
    let large = |t: &mut TournamentSpec| {
        for one in &mut t.contestants {
            // Three times as much is more than an entry may have.
            one.argv[0] = "engine".into();
            one.argv.extend(vec!["x".repeat(limits::ENGINE_WORD_BYTES_MAX); 9]);
        }
    };
    assert_eq!(refused(tournament_with(large)).0, "contestants[2]");
}

#[test]
fn whatever_validation_accepts_a_test_can_be_made_of() {
    let widest = gauntlet_with(|g| {
        g.stop.sprt.elo0_milli = -limits::ELO_MILLI_MAX;
        g.stop.sprt.elo1_milli = limits::ELO_MILLI_MAX;
        g.stop.sprt.alpha_ppm = ERROR_PPM_MAX;
        g.stop.sprt.beta_ppm = 1;
    });
    assert_eq!(widest.validate(), Ok(()));
    let RunSpec::Gauntlet(spec) = widest else { panic!() };
    assert!(spec.test(0).is_some());
}

#[test]
fn new_fields_of_a_program_need_format_10_and_a_snapshot_is_an_input() {
    use serde_json::json;

    use crate::command::Command;
    use crate::data::{BlobId, DataWord};

    let upload = BlobId([7; 32]);
    for (field, value, format) in [
        ("cwd", json!("/"), 2),
        ("upload", json!(upload), 10),
        ("output", json!(["plots"]), 10),
        ("on_disconnect", json!("continue"), 10),
        ("grace", json!(0), 10),
        ("sigterm", json!("main"), 12),
    ] {
        let stored = json!({ "Job": {
            "task": { "argv": ["x"], "env": {}, field: value }, "needs": crate::queue::item::Needs::default(),
            "completions": 1, "parallelism": 1, "attempts_max": 1, "attempt_timeout": 1, "priority": 0,
        } });
        let spec: RunSpec = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(json!(spec), stored);
        let is_input = spec.data_words().unwrap().contains(&DataWord::Input(upload));
        assert_eq!(is_input, field == "upload");
        let run = "r".parse().unwrap();
        let queue = "q".parse().unwrap();
        assert_eq!(Command::SubmitRun { run, queue, spec }.format(), format, "{field}");
    }
}

#[test]
fn a_long_clock_needs_no_longer_reply_timeout() {
    let classical =
        Limit::Clock { base: Span::seconds(7_200), increment: Span::seconds(30), moves: 40 };
    assert!(gauntlet_with(|it| it.candidate.limit = classical).validate().is_ok());
}

#[test]
fn threads_reserve_cpus_unless_the_run_names_its_own() {
    for (threads, named, reserved) in [("4", 0, 4_000), ("1", 0, 0), ("4", 500, 500)] {
        let mut spec = gauntlet_with(|it| {
            it.baselines[0].options.push("Threads".into(), threads.into());
            it.play.demand.cpu_milli = named;
        });
        spec.reserve_threads();
        assert_eq!(spec.needs().demand.cpu_milli, reserved);
    }
}
