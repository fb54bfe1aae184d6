//! Held against published and independently computed figures.

use SprtModel::{Logistic, Normalized};

use super::betting::log_evidence;
use super::likelihood::llr;
use super::sprt::InvalidTest;
use super::*;

fn close(name: &str, got: Option<f64>, want: f64, abs: f64) {
    let got = got.unwrap_or_else(|| panic!("{name}: no number, expected {want}"));
    let bound = abs.max(1e-5 * want.abs());
    assert!((got - want).abs() <= bound, "{name}: got {got}, expected {want}");
}

fn test(model: SprtModel, elo0: i32, elo1: i32) -> Test {
    let sprt = Sprt {
        model,
        elo0_milli: elo0 * 1_000,
        elo1_milli: elo1 * 1_000,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    Test::new(&sprt, 1).unwrap()
}

/// Score, Elo with half the width of its interval, nElo and likelihood of superiority.
fn check_fixed<const K: usize>(name: &str, counts: [u32; K], want: [f64; 5]) {
    let counts = Counts::from(counts);
    let got = Estimate::fixed(&counts).unwrap();
    let half = got.lower.zip(got.upper).map(|(lower, upper)| (upper - lower) / 2.0);
    let fields = [counts.score(), got.elo, half, nelo(&counts), got.los];
    for ((field, got), want) in ["score", "elo", "half", "nelo", "los"].iter().zip(fields).zip(want)
    {
        close(&format!("{name} {field}"), got, want, 1e-4);
    }
}

#[test]
fn estimates_of_a_fixed_length_agree_with_fastchess_and_van_den_bergh() {
    // fastchess, app/tests/elo_test.cpp.
    check_fixed("t1", [89, 123, 76], [0.477431, -15.693521, 30.458001, -20.75645, 0.155326]);
    check_fixed("t2", [96, 111, 136], [0.558309, 40.702458, 30.427218, 49.768415, 0.99601]);
    check_fixed("p1", [34, 54, 63, 64, 75], [0.57931, 55.57978, 27.65343, 57.9356, 0.99997]);
    // Van den Bergh, comparing_approximations.pdf, example 1.6.
    let counts = [729, 5_234, 10_174, 5_154, 898];
    check_fixed("p4", counts, [0.502907, 2.019906, 1.99447, 3.273835, 0.976429]);
}

fn check_interval(name: &str, got: Option<Estimate>, want: [Option<f64>; 3], abs: f64) {
    let got = got.unwrap();
    for (got, want) in [got.elo, got.lower, got.upper].into_iter().zip(want) {
        match want {
            Some(want) => close(name, got, want, abs),
            None => assert_eq!(got, None, "{name}"),
        }
    }
}

#[test]
fn estimates_after_a_stop_agree_with_fishtest() {
    let check = |name, test: Test, counts: [u32; 5], want: [f64; 3], los| {
        let got = test.estimate(&counts.into());
        check_interval(name, got, want.map(Some), 2e-3);
        close(name, got.and_then(|got| got.los), los, 1e-4);
    };
    let default = test(Normalized, 0, 30);
    check("n1", default, [6, 66, 216, 102, 6], [13.272, -0.946, 26.705], 0.96689);
    check("n2", default, [5, 50, 125, 46, 3], [-3.449, -21.019, 14.654], 0.35187);
    // Run as they are: fishtest, sprt.py and brownian.py.
    let narrow = Sprt {
        model: Logistic,
        elo0_milli: 200,
        elo1_milli: 900,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    let narrow = Test::new(&narrow, 1).unwrap();
    check("l1", narrow, [39, 2_226, 31_451, 2_412, 40], [0.8652, 0.1683, 1.5406], 0.992);
    let wide = test(Logistic, -3, 1);
    let counts = [10_789, 19_328, 33_806, 19_402, 10_543];
    check("l3", wide, counts, [-0.9925, -3.4885, 1.4886], 0.18803);
}

#[test]
fn evidence_and_live_intervals_agree_with_their_definition() {
    let check = |counts: [u32; 5], [stronger, weaker]: [f64; 2], want: [Option<f64>; 3]| {
        let counts = Pentanomial::from(counts);
        close("stronger", Some(log_evidence(&counts, 0.5)), stronger, 1e-5);
        close("weaker", Some(log_evidence(&counts.mirrored(), 0.5)), weaker, 1e-5);
        check_interval("live", Estimate::live(&counts), want, 1e-2);
    };
    let interval = [Some(15.803), Some(-5.112), Some(36.4)];
    check([6, 66, 216, 102, 6], [1.767231, -1.862673], interval);
    let interval = [Some(85.438), Some(19.26), Some(155.592)];
    check([0, 7, 18, 28, 3], [5.676112, -1.549038], interval);
}

#[test]
fn a_record_far_from_normal_gets_the_bounds_that_hold_for_every_record() {
    let empty = Pentanomial::default();
    assert_eq!((Estimate::live(&empty), Estimate::fixed(&empty)), (None, None));
    assert_eq!(test(Normalized, 0, 30).estimate(&empty), None);
    // Every game won: no number is honest, but a lower bound is.
    let perfect = Pentanomial::from([0, 0, 0, 0, 12]);
    let at_least = [None, Some(96.525), None];
    check_interval("live", Estimate::live(&perfect), at_least, 1e-2);
    check_interval("fixed", Estimate::fixed(&perfect), at_least, 1e-2);
    check_interval("stopped", test(Normalized, 0, 30).estimate(&perfect), at_least, 1e-2);
    // Every pair level: it looks as if there were no chance in it.
    let level = Pentanomial::from([0, 0, 20, 0, 0]);
    let wide = [Some(0.0), Some(-147.081), Some(147.081)];
    check_interval("fixed", Estimate::fixed(&level), wide, 1e-2);
    check_interval("stopped", test(Normalized, 0, 30).estimate(&level), wide, 1e-2);
    let one = Estimate::live(&Pentanomial::from([0, 0, 0, 1, 0])).unwrap();
    assert_eq!((one.lower, one.upper), (None, None), "one pair excludes nothing");
}

struct Ratio<const K: usize> {
    name: &'static str,
    model: SprtModel,
    counts: [u32; K],
    elo: [f64; 2],
    want: f64,
    closed: f64,
}

fn check_ratio<const K: usize>(case: &Ratio<K>) {
    close(case.name, llr(case.model, case.elo, &case.counts.into()), case.want, 2e-4);
    // The closed form is not what is used here, but it must be the right one when it is.
    let closed = super::likelihood::closed_form_llr(case.model, case.elo, &case.counts.into());
    close(&format!("{} closed", case.name), Some(closed), case.closed, 2e-4);
}

#[test]
fn ratios_of_games_agree_with_fastchess_and_fishtest() {
    let cases = [
        Ratio {
            name: "n3a",
            model: Normalized,
            counts: [36_027, 68_692, 36_433],
            elo: [0.0, 2.0],
            want: 0.923293,
            closed: 0.923291,
        },
        // Only wins: the closed form is wrong by a factor of 900.
        Ratio {
            name: "n3c",
            model: Normalized,
            counts: [0, 0, 4_250],
            elo: [0.0, 10.0],
            want: 120.548268,
            closed: 0.132682,
        },
        Ratio {
            name: "l3a",
            model: Logistic,
            counts: [21_184, 40_708, 21_404],
            elo: [0.5, 2.5],
            want: -1.571889,
            closed: -1.571825,
        },
    ];
    cases.iter().for_each(check_ratio);
}

#[test]
fn ratios_of_pairs_agree_with_the_published_ones() {
    let case = |name, model, counts, elo, want, closed| Ratio::<5> {
        name,
        model,
        counts,
        elo,
        want,
        closed,
    };
    let cases = [
        // fastchess, app/tests/sprt_test.cpp; six digits by fishtest, LLRcalc.py.
        case("n5a", Normalized, [365, 16618, 36229, 16974, 390], [0.0, 2.0], 2.250368, 2.250395),
        case("l5a", Logistic, [223, 9863, 21279, 10037, 246], [0.5, 2.5], -3.074126, -3.073995),
        // OpenBench, stats.py, its own example.
        case("n5d", Normalized, [39, 8843, 26675, 9240, 44], [0.5, 2.5], 2.941675, 2.941877),
        // Van den Bergh, comparing_approximations.pdf, example 1.6.
        case("v1", Logistic, [729, 5234, 10174, 5154, 898], [-0.5, 1.5], 2.936964, 2.93533),
        case("v3", Logistic, [1746, 11875, 23034, 11679, 1820], [-0.5, 1.5], -2.936411, -2.936728),
        case("v5", Logistic, [504, 6686, 20525, 6609, 557], [0.25, 1.75], -2.949029, -2.949765),
        // fishtest, stat_util.py, its own example.
        case("f1", Logistic, [10789, 19328, 33806, 19402, 10543], [-3.0, 1.0], 2.131068, 2.131028),
    ];
    cases.iter().for_each(check_ratio);
}

#[test]
fn a_larger_upper_hypothesis_never_needs_more_won_pairs() {
    for model in [Normalized, Logistic] {
        let pairs = |elo1| {
            let test = test(model, 0, elo1);
            (1..500)
                .find(|won| test.status(&Pentanomial::from([0, 0, 0, 0, *won])) == Status::AcceptH1)
        };
        let needed: Vec<_> = (10..=1_000).rev().step_by(10).map(pairs).collect();
        assert!(needed[0] == Some(5) && needed.is_sorted(), "{model:?} {needed:?}");
    }
}

#[test]
fn a_hypothesis_beyond_the_allowed_range_has_a_fit() {
    // This record makes fastchess loop (issue 877) and fishtest raise.
    let record = Pentanomial::from([20, 0, 0, 0, 0]);
    let far = [-1_500.0, -500.0];
    close("normalized", llr(Normalized, far, &record), -0.918143, 2e-4);
    close("logistic", llr(Logistic, far, &record), -1.0838, 2e-4);
    assert_eq!(llr(Normalized, [0.0, 5.0], &Pentanomial::default()), None);
}

#[test]
fn every_small_record_has_finite_figures_at_far_bounds_too() {
    let mut seen = 0_u32;
    for code in 0..4_u32.pow(5) {
        let counts: [u32; 5] =
            std::array::from_fn(|i| [0, 1, 7, 100_000][(code >> (2 * i)) as usize & 3]);
        let counts = Pentanomial::from(counts);
        let mut estimates = vec![Estimate::live(&counts), Estimate::fixed(&counts)];
        for elo in [[0.0, 30.0], [-1_000.0, 1_000.0], [900.0, 1_000.0], [-1e9, 1e9]] {
            for model in [Normalized, Logistic] {
                let got = llr(model, elo, &counts);
                assert!(got.is_none_or(f64::is_finite), "{counts:?} {elo:?}");
                seen += u32::from(got.is_some());
            }
        }
        for (elo0, elo1) in [(0, 30), (-1_000, 1_000), (900, 1_000), (-1_000, -999)] {
            estimates.extend([Normalized, Logistic].map(|m| test(m, elo0, elo1).estimate(&counts)));
        }
        for Estimate { elo, lower, upper, los } in estimates.into_iter().flatten() {
            let figures = [elo, lower, upper, los];
            assert!(figures.into_iter().flatten().all(f64::is_finite), "{counts:?} {figures:?}");
            let ends = [lower, elo, upper].into_iter().flatten();
            assert!(ends.is_sorted(), "{counts:?} {figures:?}");
        }
    }
    assert!(seen > 7_000, "only {seen} records had a ratio");
}

#[test]
fn a_ratio_mirrors_when_the_sides_do() {
    let counts = [3, 40, 91, 52, 8];
    let mut mirrored = counts;
    mirrored.reverse();
    for model in [Normalized, Logistic] {
        let ours = llr(model, [-4.0, 11.0], &Pentanomial::from(counts)).unwrap();
        let theirs = llr(model, [-11.0, 4.0], &Pentanomial::from(mirrored)).unwrap();
        assert!((ours + theirs).abs() < 1e-9, "{ours:?} {theirs:?}");
    }
}

#[test]
fn bounds_are_walds_and_a_decision_needs_more_than_the_bound() {
    let bounds = Bounds::wald(0.05, 0.05).unwrap();
    close("lower", Some(bounds.lower), -2.944439, 1e-5);
    close("upper", Some(bounds.upper), 2.944439, 1e-5);
    let bounds = Bounds::wald(0.05, 0.10).unwrap();
    close("lower", Some(bounds.lower), -2.251292, 1e-5);
    close("upper", Some(bounds.upper), 2.890372, 1e-5);
    for (alpha, beta) in [(0.0, 0.1), (0.1, 0.0), (0.5, 0.5), (f64::NAN, 0.1)] {
        assert_eq!(Bounds::wald(alpha, beta), None);
    }
    let test = test(Normalized, 0, 30);
    assert_eq!(test.status(&Pentanomial::default()), Status::Continue);
    assert_eq!(test.status(&Pentanomial::from([5, 5, 5, 5, 5])), Status::Continue);
    assert_eq!(test.status(&Pentanomial::from([0, 10, 100, 60, 10])), Status::AcceptH1);
    assert_eq!(test.status(&Pentanomial::from([10, 60, 100, 10, 0])), Status::AcceptH0);
}

#[test]
fn a_test_that_could_not_decide_is_refused() {
    let good = Sprt {
        model: Normalized,
        elo0_milli: 0,
        elo1_milli: 30_000,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    assert!(Test::new(&good, 1).is_ok());
    let bad = [
        Sprt { elo1_milli: 0, ..good },
        Sprt { alpha_ppm: 0, ..good },
        Sprt { beta_ppm: 950_000, ..good },
    ];
    assert!(bad.iter().all(|spec| Test::new(spec, 1) == Err(InvalidTest)));
}

#[test]
fn match_ups_share_the_chance_of_a_false_rejection() {
    let sprt = Sprt {
        model: Normalized,
        elo0_milli: 0,
        elo1_milli: 30_000,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    assert_eq!(Test::new(&sprt, 1).unwrap().bounds(), Bounds::wald(0.05, 0.05).unwrap());
    assert_eq!(Test::new(&sprt, 4).unwrap().bounds(), Bounds::wald(0.05, 0.0125).unwrap());
}

#[test]
fn expected_lengths_follow_walds_identities() {
    let half_way = test(Normalized, 0, 5).expectation(0.0, 2.5).unwrap();
    close("pass", Some(half_way.pass), 0.5, 1e-9);
    close("pairs", Some(half_way.pairs), 20_930.7, 2.1);
    let at_bound = test(Normalized, 0, 20).expectation(0.0, 20.0).unwrap();
    close("pass", Some(at_bound.pass), 0.95, 1e-9);
    close("pairs", Some(at_bound.pairs), 799.7, 0.08);
    assert_eq!(test(Logistic, 0, 5).expectation(0.0, 0.0), None);
    // No drift overflows, whatever its sign and size, and there is no jump where the formulas meet.
    for nelo in [-1e6, -30.0, -1e-3, 2.5 - 1e-6, 2.5 + 1e-6, 2.6, 1e6] {
        let expected = test(Normalized, 0, 5).expectation(0.0, nelo).unwrap();
        assert!((0.0..=1.0).contains(&expected.pass), "{nelo}: {expected:?}");
        assert!(expected.pairs > 0.0 && expected.pairs < 20_931.0, "{nelo}: {expected:?}");
    }
}

#[test]
fn a_test_needs_the_fewer_pairs_the_further_it_has_come() {
    let test = test(Normalized, 0, 30);
    let to_go = |counts: [u32; 5]| test.pairs_to_go(&counts.into()).unwrap();
    // Half-way between the hypotheses, where a test takes longest: 2.944^2 / 0.1221^2.
    assert_eq!(to_go([0; 5]), 582);
    // Both records show 30 nElo; the second is further up.
    assert_eq!((to_go([2, 22, 72, 34, 2]), to_go([4, 44, 144, 68, 4])), (247, 124));
    assert_eq!(to_go([6, 66, 216, 102, 6]), 0, "this one has passed");
    let won = |pairs: u32| [0, 0, 0, 0, pairs];
    let end = (1..99).find(|pairs| test.status(&won(*pairs).into()) == Status::AcceptH1);
    assert_eq!(
        (end, 12 + to_go(won(12))),
        (Some(26), 26),
        "also for a contestant that wins every game"
    );
}

#[test]
fn pairs_are_counted_by_their_half_points() {
    let mut counts = Pentanomial::default();
    let scores = [Score::Loss, Score::Draw, Score::Win];
    for first in scores {
        for second in scores {
            counts.add([first, second]);
        }
    }
    assert_eq!(<[u32; 5]>::from(counts), [1, 2, 3, 2, 1]);
}

#[test]
fn no_interval_contradicts_its_likelihood() {
    let test = test(Logistic, 0, 100);
    for number in 1..2_000 {
        let counts = Pentanomial::from([
            number % 2,
            number / 2 % 2,
            number / 4 % 4,
            number / 16 % 5,
            number / 80,
        ]);
        for it in [Estimate::fixed(&counts), test.estimate(&counts)].into_iter().flatten() {
            assert!(
                it.los.is_none_or(|los| (los > 0.975) == (it.lower > Some(0.0))),
                "{counts:?}: {it:?}"
            );
        }
    }
}
