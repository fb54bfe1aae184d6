//! Checks whether a spec can be run. It is checked once, where it enters; all later code relies on it.

pub mod pair;

use std::collections::BTreeSet;

use ringrift_stats::Sprt;

pub use crate::check::SpecError;
use crate::check::{Checked, at_most, quoted, refuse_if, within};
use crate::gauntlet::stored::{GauntletSpec, Hypotheses, Stop};
use crate::job::stored::{JobSpec, Task};
use crate::limits;
use crate::play::rules::Rules;
use crate::play::stored::{Contestant, Openings, Play};
use crate::program::process;
use crate::resources::stored::{DEVICE_MILLI, Demand, Needs};
use crate::run::stored::RunSpec;
use crate::time::Span;

impl RunSpec {
    /// Refuses what no planner or runner could carry out.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn validate(&self) -> Result<(), SpecError> {
        match self {
            Self::Job(spec) => job(spec),
            Self::Gauntlet(spec) => {
                within("baselines", spec.baselines.len(), 1..=limits::CONTESTANTS_MAX - 1)?;
                let baselines = spec.baselines.iter().enumerate();
                let baselines = baselines.map(|(i, one)| (format!("baselines[{i}]"), one));
                let all = core::iter::once(("candidate".to_string(), &spec.candidate));
                contestants(all.chain(baselines), &spec.play)?;
                play(&spec.play)?;
                stop(&spec.stop)?;
                against_baselines(spec)?;
                in_all("stop.pairs_max", self, &spec.play)
            }
            Self::Tournament(spec) => {
                within("contestants", spec.contestants.len(), 1..=limits::CONTESTANTS_MAX)?;
                refuse_if(self.is_self_play() && self.has_own_runner(), "contestants", || {
                    "must be at least 2 with a runner; only a chess engine can play itself"
                        .to_owned()
                })?;
                let all = spec.contestants.iter().enumerate();
                contestants(all.map(|(i, one)| (format!("contestants[{i}]"), one)), &spec.play)?;
                play(&spec.play)?;
                within("pairs", spec.pairs, 1..=limits::RUN_ITEMS_MAX)?;
                in_all("pairs", self, &spec.play)
            }
        }
    }

    /// Narrows the window of a match-up to its share of the items that one run may have outstanding: of
    /// 20,000 each of the 2,016 match-ups between 64 players gets 9. The default window is 32.
    pub fn narrow_window(&mut self) {
        let matchups = u32::try_from(self.matchups()).unwrap_or(u32::MAX).max(1);
        let share = limits::RUN_OUTSTANDING_MAX / matchups;
        match self {
            Self::Job(_) => {}
            Self::Gauntlet(spec) => spec.play.window = spec.play.window.min(share),
            Self::Tournament(spec) => spec.play.window = spec.play.window.min(share),
        }
    }
}

fn job(spec: &JobSpec) -> Checked {
    let JobSpec {
        task,
        completions,
        parallelism,
        attempts_max,
        attempt_timeout,
        priority,
        needs: wanted,
        failures_max: _,
        task_deadline,
    } = spec;
    let Task {
        argv,
        env,
        workspace,
        each,
        persistent,
        retry_on,
        on_disconnect: _,
        grace: _,
        sigterm: _,
        processes,
    } = task;
    process::command("argv", argv)?;
    spec.program().check("")?;
    if *persistent {
        workspace.check_persistent("cwd")?;
    }
    if let Some(count) = *processes {
        within("processes", count, 1..=limits::RANKS_MAX)?;
        let gpus = wanted.demand.gpus_wanted_milli().div_ceil(1_000);
        refuse_if(gpus > 0 && count > gpus, "processes", || {
            format!("is {count}, but the task reserves {gpus} GPUs; each process needs its own")
        })?;
    }
    let bytes = words_bytes(argv) + entries_bytes(env);
    at_most("argv", "bytes with env", bytes, limits::PAYLOAD_BYTES_MAX)?;
    within("completions", *completions, 1..=limits::RUN_ITEMS_MAX)?;
    each.check(*completions, *persistent, argv.iter().chain(env.values()))?;
    within("parallelism", *parallelism, 1..=limits::RUN_OUTSTANDING_MAX)?;
    within("max_attempts", *attempts_max, 1..=limits::ATTEMPTS_MAX)?;
    let least = Span(1);
    let most = limits::ATTEMPT_TIMEOUT_MAX;
    refuse_if(!(least..=most).contains(attempt_timeout), "timeout_seconds", || {
        format!("must be above 0 and at most {most}, but is {attempt_timeout}")
    })?;
    if let Some(deadline) = task_deadline {
        refuse_if(
            !(least..=limits::DEADLINE_MAX).contains(deadline),
            "task_deadline_seconds",
            || format!("must be above 0 and at most {}, but is {deadline}", limits::DEADLINE_MAX),
        )?;
    }
    within("retry_on", retry_on.len(), 0..=limits::NEEDS_MAX)?;
    within("priority", *priority, 0..=limits::PRIORITY_MAX)?;
    needs(wanted)
}

fn needs(needs: &Needs) -> Checked {
    let Needs { capabilities, labels: _, demand: asked } = needs;
    within("capabilities", capabilities.len(), 0..=limits::NEEDS_MAX)?;
    for word in capabilities {
        at_most("labels", "bytes in one word", word.len(), limits::NAME_BYTES_MAX)?;
    }
    demand(asked)
}

/// As for items: a demand that no node could ever place is refused; one that is only large waits.
fn demand(demand: &Demand) -> Checked {
    let gpu_milli = demand.gpu_milli;
    refuse_if(!demand.is_placeable(), "resources.gpus", || {
        let device = u32::from(DEVICE_MILLI);
        let whole = gpu_milli / device;
        let part = gpu_milli % device;
        format!("must be a part of one device or whole devices, but is {whole}.{part:03}")
    })
}

/// Checks each contestant, and that no two share a name.
fn contestants<'a>(all: impl Iterator<Item = (String, &'a Contestant)>, play: &Play) -> Checked {
    let mut names = BTreeSet::new();
    let mut bytes = 0;
    for (field, one) in all {
        pair::contestant(&field, one, play.reply_timeout, play.plies_max)?;
        let taken = !names.insert(one.name.as_str());
        refuse_if(taken, &format!("{field}.name"), || {
            format!("must be unique, but {} is taken", quoted(&one.name))
        })?;
        bytes += one.name.len() + words_bytes(&one.argv) + entries_bytes(one.options.iter());
        let noun = "bytes with the contestants before it";
        at_most(&field, noun, bytes, limits::CONTESTANTS_BYTES_MAX)?;
    }
    play.bench.iter().flatten().try_for_each(|(name, _)| {
        refuse_if(!names.contains(name.as_str()), "play.bench", || {
            format!("names {}, which is not a contestant", quoted(name))
        })
    })
}

fn play(play: &Play) -> Checked {
    let Play {
        seed: _,
        openings,
        plies_max,
        reply_timeout,
        time_margin,
        rules,
        window,
        priority,
        demand: asked,
        workspace: _,
        unpinned,
        env,
        labels: _,
        capabilities,
        runner: argv,
        players,
        counts_repeats_once: _,
        bench,
        thread_cpus: _,
        batch: _,
        timeout: _,
    } = play;
    book(openings)?;
    runner(argv, openings)?;
    let players = players.unwrap_or(2);
    within("play.players", players, 2..=limits::GAME_PLAYERS_MAX)?;
    refuse_if(players > 2 && argv.is_empty(), "play.players", || {
        format!("is {players}, which needs play.runner: chess has two players")
    })?;
    pair::lengths("play.", openings.plies(), *plies_max)?;
    pair::reply_timeout("play.reply_timeout_seconds", *reply_timeout)?;
    pair::time_margin("play.time_margin_ms", *time_margin)?;
    pair::rules("play.", rules)?;
    let is_for_chess = !Rules { log_dialogue: false, ..*rules }.is_default();
    refuse_if(is_for_chess && !argv.is_empty(), "play.rules", || {
        "must have only log_dialogue with play.runner, since the others are for chess".into()
    })?;
    refuse_if(bench.is_some() && !argv.is_empty(), "play.bench", || {
        "must be left out with play.runner, since it is for chess engines".into()
    })?;
    within("play.window", *window, 1..=limits::RUN_OUTSTANDING_MAX)?;
    within("play.priority", *priority, 0..=limits::PRIORITY_MAX)?;
    play.program().check("play.")?;
    at_most("play.unpinned", "files", unpinned.len(), limits::PINS_MAX)?;
    at_most("play.unpinned", "bytes", words_bytes(unpinned), limits::PAYLOAD_BYTES_MAX)?;
    at_most("play.env", "bytes", entries_bytes(env), limits::PAYLOAD_BYTES_MAX)?;
    within("play.capabilities", capabilities.len(), 0..=limits::NEEDS_MAX)?;
    demand(asked)
}

/// The user's runner and numbered openings come together.
fn runner(argv: &[String], openings: &Openings) -> Checked {
    if matches!(openings, Openings::Numbered(_)) {
        return process::command("play.runner.argv", argv);
    }
    refuse_if(!argv.is_empty(), "play.openings", || {
        "must be left out with play.runner, since they are positions of chess".into()
    })
}

/// The texts were parsed as positions before.
fn book(openings: &Openings) -> Checked {
    let Openings::Book(positions) = openings else {
        return Ok(());
    };
    within("play.openings", positions.len(), 1..=limits::OPENINGS_MAX)?;
    let mut seen = BTreeSet::new();
    for position in positions.iter() {
        let bytes = position.len();
        at_most("play.openings", "bytes in one position", bytes, limits::POSITION_BYTES_MAX)?;
        refuse_if(!seen.insert(position), "play.openings", || {
            format!("must have no position twice, but has {} again", quoted(position))
        })?;
    }
    Ok(())
}

fn stop(stop: &Stop) -> Checked {
    let Stop { pairs_min, pairs_max, sprt, baselines: _ } = stop;
    within("stop.pairs_max", *pairs_max, 1..=limits::RUN_ITEMS_MAX)?;
    within("stop.pairs_min", *pairs_min, 0..=*pairs_max)?;
    let Sprt { model: _, elo0_milli, elo1_milli, alpha_ppm, beta_ppm } = sprt;
    hypotheses("stop", *elo0_milli, *elo1_milli)?;
    within("stop.alpha_ppm", *alpha_ppm, 1..=ERROR_PPM_MAX)?;
    within("stop.beta_ppm", *beta_ppm, 1..=ERROR_PPM_MAX)
}

fn hypotheses(field: &str, elo0_milli: i32, elo1_milli: i32) -> Checked {
    let elo = -limits::ELO_MILLI_MAX..=limits::ELO_MILLI_MAX;
    let upper = format!("{field}.elo1_milli");
    within(&format!("{field}.elo0_milli"), elo0_milli, elo.clone())?;
    within(&upper, elo1_milli, elo)?;
    refuse_if(elo0_milli >= elo1_milli, &upper, || {
        format!("must be above elo0_milli ({elo0_milli}), but is {elo1_milli}")
    })
}

fn against_baselines(spec: &GauntletSpec) -> Checked {
    for (name, Hypotheses { elo0_milli, elo1_milli }) in &spec.stop.baselines {
        let known = spec.baselines.iter().any(|baseline| baseline.name == *name);
        refuse_if(!known, "stop.baselines", || {
            format!("must name baselines of this gauntlet, but names {}", quoted(name))
        })?;
        hypotheses(&format!("stop.baselines.{name}"), *elo0_milli, *elo1_milli)?;
    }
    Ok(())
}

/// A test that errs in every second case, or more often, is a coin.
pub const ERROR_PPM_MAX: u32 = 499_999;

/// Checks that every pair of a match-up has an opening of its own, and what all match-ups together ask
/// for.
fn in_all(pairs_field: &str, spec: &RunSpec, play: &Play) -> Checked {
    let pairs = spec.pairs_max();
    let available = play.openings.available();
    let field = match &play.openings {
        Openings::Quiet(_) => "play.opening_plies",
        Openings::Book(_) => "play.openings",
        Openings::Stored(_) => "play.book",
        Openings::Numbered(_) => "play.runner.openings",
    };
    let (needed, noun) =
        if spec.is_self_play() { (2 * u64::from(pairs), "games") } else { (pairs.into(), "pairs") };
    refuse_if(needed > available, field, || {
        format!("gives {available} different openings, but {pairs_field} asks for {needed} {noun}")
    })?;
    let matchups = u64::try_from(spec.matchups()).unwrap_or(u64::MAX).max(1);
    let share = u64::from(limits::RUN_ITEMS_MAX) / matchups;
    refuse_if(u64::from(pairs) > share, pairs_field, || {
        format!("must be at most {share} with {matchups} match-ups, but is {pairs}")
    })
}

fn has_control(text: &str) -> bool {
    text.chars().any(char::is_control)
}

fn words_bytes(words: &[String]) -> usize {
    words.iter().map(String::len).sum()
}

fn entries_bytes<'a>(entries: impl IntoIterator<Item = (&'a String, &'a String)>) -> usize {
    entries.into_iter().map(|(name, value)| name.len() + value.len()).sum()
}
