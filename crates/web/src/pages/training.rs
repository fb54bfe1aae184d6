//! The pages of Trainings: whether the model gets stronger, and what the loop does now.

mod crosstable;
mod curves;
mod usage;

use ringrift_core::training::Stage;
use ringrift_wire::run::RunStatus;
use ringrift_wire::training::{
    GenerationState, GenerationStatus, ReignStatus, RevisionStatus, StepCurves, TrainingStatus,
    TrainingSummary,
};
use ringrift_wire::usage::UsageOfRun;

use super::action::Action;
use super::run;
use crate::figures::{amount, count, interval, moment, or_dash, signed};
use crate::frame::{Made, Page, Section};
use crate::parts::chart::{Captions, Chart, Pen};
use crate::parts::table::{Cell, Table};
use crate::parts::{Link, Mark, Need, Part, Step};

/// Generations in the chart.
pub const GENERATIONS_DRAWN: usize = 200;
/// Champions and changes in the history.
const ROWS_MAX: usize = 10;
/// Generations in the table: those whose runs are kept.
const GENERATIONS_LISTED: usize = 16;
/// Metrics on the page, which the browser fetches again every few seconds.
const METRICS_DRAWN: usize = 48;
/// Characters of a change in its table; the tooltip has more.
const CHANGE_CHARS_MAX: usize = 200;
/// The start of a digest, which is enough to recognise a model.
const DIGEST_CHARS: usize = 8;

/// The list of all Trainings.
#[must_use]
pub fn list(trainings: &[TrainingSummary], made: Made) -> Page {
    let row = |it: &TrainingSummary| {
        [
            Cell::link(Link::run(&it.training_id)),
            Cell::of(it.phase.to_string()),
            Cell::of(or_dash(it.champion.map(|model| format!("g{model}")))),
            Cell::of(format!(
                "{} of {}",
                count(it.settled.into()),
                count(it.generations_max.into())
            )),
            Cell::of(count(it.games)),
            Cell::of(moment(it.started_at, made.at)),
        ]
    };
    if trainings.is_empty() {
        let command =
            Part::command("This starts one from a file:", "ringrift training start loop.py");
        return Page::new(
            Section::Training,
            "No model is trained yet",
            "A Training plays, trains and evaluates in a loop.",
        )
        .with(command);
    }
    let columns = [
        ("Training", ""),
        ("State", ""),
        ("Champion", "n"),
        ("Generations", "n m"),
        ("Games", "n m"),
        ("Since", "n m"),
    ];
    Page::new(Section::Training, amount(trainings.len() as u64, "Training"), "")
        .with(Table::new(columns, trainings.iter().map(row)).slim().under("Trainings", ""))
}

/// The page of one Training. `run` is the same Training as a run, and `kept` has the ids of its runs that still exist.
#[must_use]
pub fn page(
    status: &TrainingStatus,
    run: &RunStatus,
    kept: &[String],
    newest: &StepCurves,
    used: &UsageOfRun,
    made: Made,
) -> Page {
    let TrainingSummary { phase, settled, generations_max, games, champion, .. } = &status.summary;
    let rating = status
        .generations
        .iter()
        .find(|it| Some(it.generation) == *champion)
        .and_then(|it| it.rating);
    let answer = match (champion, rating) {
        (None, _) => "There is no model yet".to_owned(),
        (Some(0), _) => "The first model is still the champion".to_owned(),
        (Some(model), Some([elo, error])) => format!(
            "g{model} is champion, {}\u{a0}±\u{a0}{error:.0} Elo over {}",
            signed(elo, 0),
            anchor(status)
        ),
        (Some(model), None) => format!("g{model} is champion, and not rated yet"),
    };
    let trend = status.trend().map(|words| format!("; {words}")).unwrap_or_default();
    let lead = format!(
        "The Training is {phase}: {} of {} generations, {}{trend}.",
        count((*settled).into()),
        count((*generations_max).into()),
        amount(*games, "game")
    );
    let doubts = [
        (
            status.has_sweep,
            "Some champions won all their games against older ones, so the true gain may be far larger.",
        ),
        (
            status.has_cycle,
            "The games contradict one rating for each model, so take the ratings as rough.",
        ),
    ];
    let rollback =
        status.champion_before().and_then(|_| Action::Rollback.button(&run.run_id, made));
    let [of_usage, beside_usage] = usage::columns(status, used);
    Page {
        section: Some(Section::Training),
        path: vec![Link::new("Training", "/ui/trainings")],
        ..run::head_with(run, answer, lead, made, rollback)
    }
    .with(warnings(status))
    .with([Part::Steps(steps(status))])
    .with(status.why.iter().cloned().map(Part::Note))
    .with(strength(status).map(Part::Chart))
    .with(
        doubts.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| Part::Note(text.to_owned())),
    )
    .with(curves::scores(status).into_iter().map(Part::Chart))
    .split(of_usage, beside_usage)
    .with(metrics(status))
    .with(within_step(newest))
    .with(crosstable::parts(status))
    .with(changes(status, made))
    .with(generations(status, kept))
    .with(champions(status, made))
}

/// All plots of a Training.
#[must_use]
pub fn charts(status: &TrainingStatus, used: &UsageOfRun) -> Vec<Chart> {
    strength(status)
        .into_iter()
        .chain(curves::scores(status))
        .chain(curves::metrics(status))
        .chain(usage::charts(status, used))
        .collect()
}

fn anchor(status: &TrainingStatus) -> &str {
    status.rating_anchor.as_deref().unwrap_or("the first model")
}

fn warnings(status: &TrainingStatus) -> Option<Part> {
    let need = |text: &String| Need {
        mark: Mark::warn("warning"),
        subject: Link::run(&status.summary.training_id),
        text: format!("warns: {text}"),
        since: String::new(),
        buttons: Vec::new(),
    };
    (!status.warnings.is_empty()).then(|| Part::Needs(status.warnings.iter().map(need).collect()))
}

fn metrics(status: &TrainingStatus) -> Vec<Part> {
    let mut charts = curves::metrics(status);
    let text = match charts.len() {
        0 => return Vec::new(),
        1..=METRICS_DRAWN => "This exports the metrics of all generations:".to_owned(),
        all => format!("These are {METRICS_DRAWN} of {all} metrics. This exports all of them:"),
    };
    charts.truncate(METRICS_DRAWN);
    let command = format!("ringrift training metrics {} --csv", status.summary.training_id);
    [Part::Charts(charts)].into_iter().chain(Part::command(&text, command)).collect()
}

fn within_step(newest: &StepCurves) -> Vec<Part> {
    let charts = Vec::from_iter(curves::by_step(newest).take(METRICS_DRAWN));
    let remark = if newest.is_final { "by step" } else { "by step, so far" };
    let heading = Part::heading(&format!("The training of g{}", newest.generation), remark);
    if charts.is_empty() { Vec::new() } else { vec![heading, Part::Charts(charts)] }
}

fn changes(status: &TrainingStatus, made: Made) -> Vec<Part> {
    let row = |it: &RevisionStatus| {
        let fields = Vec::from_iter(it.fields.iter().map(ToString::to_string)).join("; ");
        [
            Cell::of(format!("r{}", it.revision)),
            Cell::of(format!("g{}", it.generation)),
            Cell::verbatim(&fields, CHANGE_CHARS_MAX),
            Cell::of(or_dash(it.by.clone())),
            Cell::of(moment(it.at, made.at)),
        ]
    };
    let columns = [("Revision", "t"), ("From", "t"), ("Change", ""), ("By", "m"), ("Time", "n m")];
    Table::new(columns, status.revisions.iter().rev().take(ROWS_MAX).map(row))
        .under("Last changes", "vertical lines mark them in the plots")
}

fn generations(status: &TrainingStatus, kept: &[String]) -> Vec<Part> {
    let columns = [
        ("Model", "t"),
        ("State", ""),
        ("Elo against the champion", "n"),
        ("Pairs", "n m"),
        ("Strength, Elo", "n m"),
        ("Positions", "n w"),
        ("Loss", "n m"),
        ("Validation loss", "n w"),
    ];
    let open = status.generations.iter().filter(|it| it.generation > status.summary.settled);
    let listed = status.generations.iter().rev().take(open.count() + GENERATIONS_LISTED);
    Table::new(columns, listed.map(|it| generation(it, &status.summary.training_id, kept))).under(
        "Last generations",
        "with 95 % confidence intervals; a model links to its runs while they are kept",
    )
}

fn champions(status: &TrainingStatus, made: Made) -> Vec<Part> {
    let reign = |ReignStatus { model, since, cause, reason, by, after: _ }: &ReignStatus| {
        let by = or_dash(by.clone());
        let reason = or_dash(reason.clone());
        [format!("g{model}"), moment(*since, made.at), cause.to_string(), by, reason].map(Cell::of)
    };
    let history = Table::new(
        [("Model", "t"), ("Since", "t"), ("Cause", ""), ("By", "m"), ("Reason", "m")],
        status.history.iter().rev().take(ROWS_MAX).map(reign),
    );
    let mut parts = history.slim().under("Last champions", "");
    let digest = status.summary.champion_digest.iter();
    parts.extend(
        digest.flat_map(|digest| Part::command("The digest of the current champion:", digest)),
    );
    parts
}

fn steps(status: &TrainingStatus) -> Vec<Step> {
    let judged = Vec::from_iter(status.last_judged());
    let step = |(name, stage): (&'static str, Stage)| {
        let run = status.runs.iter().find(|run| stage.is_of(&run.run_id));
        let cell = run.map(|run| {
            Cell::link(Link::run(&run.run_id))
                .more(run.standstill().map_or(&run.message, |it| &it.message))
        });
        Step { name, is_now: run.is_some(), cell: cell.unwrap_or_default() }
    };
    let promoted = format!(
        "{} of the last {} were",
        judged.iter().filter(|it| it.was_promoted()).count(),
        judged.len()
    );
    let last = Step {
        name: "Promote",
        is_now: false,
        cell: Cell::default().more(if judged.is_empty() { "" } else { &promoted }),
    };
    let prepare = step(("Prepare", Stage::Prepare));
    let learning = if prepare.is_now { prepare } else { step(("Train", Stage::Train)) };
    vec![step(("Play", Stage::Play)), learning, step(("Test", Stage::Gate)), last]
}

fn generation(it: &GenerationStatus, id: &str, kept: &[String]) -> [Cell; 8] {
    let prefix = format!("{id}.g{}.", it.generation);
    let link =
        kept.iter().any(|run| run.starts_with(&prefix)).then(|| format!("/ui/runs?q={prefix}"));
    let digest = it.model.as_deref().and_then(|it| it.rsplit(':').next()?.get(..DIGEST_CHARS));
    let verdict = match it.state {
        _ if it.generation == 0 && it.was_promoted() => "first".to_owned(),
        GenerationState::Champion | GenerationState::Retired => "✓ promoted".to_owned(),
        _ => it.state.to_string().replace('_', " "),
    };
    let [elo, lower, upper] = it
        .gate
        .as_ref()
        .map_or([None; 3], |it| [it.elo, it.elo_lower, it.elo_upper].map(|elo| elo.map(f64::from)));
    let loss = |name: &str| Cell::of(or_dash(it.metrics.get(name).map(|it| curves::number(it.0))));
    [
        Cell { link, ..Cell::of(format!("g{}", it.generation)) }.more(digest.unwrap_or_default()),
        Cell::of(verdict).more(it.findings.join("; ")),
        Cell::of(or_dash(elo.map(|elo| signed(elo, 0)))).more(interval(elo, lower, upper)),
        Cell::of(or_dash(it.gate.as_ref().map(|gate| count(gate.pairs.into())))),
        Cell::of(or_dash(it.rating.map(|[elo, error]| format!("{} ± {error:.0}", signed(elo, 0))))),
        Cell::of(or_dash(it.window.map(count))),
        loss("loss"),
        loss("holdout_loss"),
    ]
}

/// The strength of the champions by generation; `None` before the first rating.
fn strength(status: &TrainingStatus) -> Option<Chart> {
    let rating =
        |model: u32| status.generations.iter().find(|entry| entry.generation == model)?.rating;
    let champions = || {
        status
            .generations
            .iter()
            .filter(|model| model.was_promoted())
            .filter_map(|model| Some((model, model.rating?)))
    };
    let reigned =
        || champions().filter(|(champion, _)| champion.state != GenerationState::RolledBack);
    if champions().count() <= 1 {
        return None;
    }
    let (newest, [elo, error]) = reigned().next_back()?;
    // A model that was not promoted has met only the champion of its time.
    let other = |model: &GenerationStatus| {
        if model.was_promoted() {
            return None;
        }
        let gate = model.gate.as_ref()?;
        Some([f64::from(model.generation), rating(gate.against)?[0] + f64::from(gate.elo?)])
    };
    let others = || status.generations.iter().filter_map(other);
    let values = champions()
        .flat_map(|(_, [elo, error])| [elo - error, elo + error])
        .chain(others().map(|[_, elo]| elo))
        .chain(status.baselines.values().map(|[elo, _]| *elo));
    let [low, high] = values.fold([elo; 2], |[low, high], value| [low.min(value), high.max(value)]);
    let first = f64::from(status.generations.first()?.generation);
    let at = f64::from(newest.generation);
    let last = f64::from(status.summary.settled).max(at);
    let room = 0.1 * (high - low).max(10.0);
    let words = format!("g{}, {} ± {error:.0}", newest.generation, signed(elo, 0));
    let dots = if others().next().is_some() { "; small dots were not promoted" } else { "" };
    let remark = format!("Elo over {}, with 95 % confidence interval{dots}", anchor(status));
    let ends = [[first, last + 0.03 * (last - first).max(1.0)], [low - room, high + room]];
    let mut chart = Chart::new(
        Captions { name: "strength", title: "Strength", unit: "generation" },
        remark,
        format!("The last rated champion is {words} Elo."),
        ends,
    );
    for (champion, [elo, error]) in champions() {
        let at = f64::from(champion.generation);
        chart.draw(Pen::Whisker, [[at, elo - error], [at, elo + error]]);
        chart.draw(Pen::Dots, [[at, elo]]);
    }
    let mut line: Vec<[f64; 2]> = Vec::new();
    for (champion, [elo, _]) in reigned() {
        line.extend(line.last().map(|before| [f64::from(champion.generation), before[1]]));
        line.push([f64::from(champion.generation), elo]);
    }
    chart.draw(Pen::Data, line);
    others().for_each(|dot| chart.draw(Pen::SmallDots, [dot]));
    for (name, [elo, _]) in &status.baselines {
        chart.draw(Pen::Bound, ends[0].map(|at| [at, *elo]));
        chart.write([first, *elo], [8, -6], "say", name.clone());
    }
    curves::mark_changes(&mut chart, status);
    chart.point_out([at, elo], words);
    Some(chart)
}
