//! A Training for people: first whether it gets stronger, then what it does now, then its generations.

use ringrift_wire::training::{
    GenerationState, GenerationStatus, ModelFile, ReignStatus, RemovalStatus, RevisionStatus,
    TrainingAction, TrainingList, TrainingPhase, TrainingStatus, TrainingSummary,
};
use ringrift_wire::usage::words::USED_UP;

use crate::output;
use crate::output::follow::Concerns;

/// The width of the longest bar, and the Elo of one step while the last rating is not known yet.
const BAR_STEPS_MAX: u8 = 24;
const ELO_OF_STEP: f64 = 100.0;
/// Generations after which a watcher prints a champion without its rating.
const RATING_TIMEOUT: u32 = 3;

fn short(digest: &str) -> &str {
    digest.split(':').next_back().and_then(|digits| digits.get(..12)).unwrap_or(digest)
}

fn champion(summary: &TrainingSummary) -> String {
    let both = summary.champion.zip(summary.champion_digest.as_deref());
    both.map_or_else(
        || "none yet".to_owned(),
        |(model, digest)| format!("g{model} {}", short(digest)),
    )
}

pub(super) fn summary(it: &TrainingSummary) {
    let TrainingSummary { training_id, phase, settled, generations_max, games, .. } = it;
    output::line(&format!(
        "{training_id} is {phase}: {settled} of {generations_max} generations, {games} games, champion {}",
        champion(it)
    ));
}

pub(super) fn entered(after: &TrainingSummary) {
    summary(after);
    output::note("the model takes the place of the next one that would be trained");
}

/// The summary, and what the order has done if the summary does not show that.
pub(super) fn ordered(action: &TrainingAction, after: &TrainingSummary) {
    summary(after);
    let done = match action {
        TrainingAction::Rollback(new) => format!(
            "g{} is the champion again, and all newer games have left the replay buffer",
            new.model
        ),
        TrainingAction::Retrain { model, .. } => format!("the trainer continues from g{model}"),
        TrainingAction::Drop { model } => {
            format!("g{model} is dropped, and the trainer continues from the champion")
        }
        TrainingAction::DropGames { generation, shards: indexes, .. } => {
            format!("took {} of g{generation} out of the replay buffer", games(indexes))
        }
        _ => return,
    };
    output::note(&done);
}

pub(super) fn list(TrainingList { trainings }: &TrainingList) {
    if trainings.is_empty() {
        return output::line("no Trainings; start one with `ringrift training start FILE`");
    }
    let mut table =
        output::table(&["training", "phase", "generations", "games", "champion", "started"]);
    for it in trainings {
        let generations = format!("{}/{}", it.settled, it.generations_max);
        table.add_row([
            it.training_id.clone(),
            it.phase.to_string(),
            generations,
            it.games.to_string(),
            champion(it),
            output::moment(it.started_at),
        ]);
    }
    output::print_table(&table);
}

pub(super) fn history(status: &TrainingStatus) {
    let mut table = output::table(&["since", "champion", "cause", "by", "reason"]);
    for ReignStatus { model, since, cause, reason, by, after: _ } in &status.history {
        let by = by.as_deref().unwrap_or("-").to_owned();
        let reason = reason.as_deref().unwrap_or("-").to_owned();
        table.add_row([output::moment(*since), format!("g{model}"), cause.to_string(), by, reason]);
    }
    output::print_table(&table);
    for entry in &status.revisions {
        output::line("");
        revision(entry);
    }
    if !status.removals.is_empty() {
        output::line("");
        status.removals.iter().for_each(removal);
    }
}

fn removal(
    RemovalStatus { generation, shards: indexes, replaced, at, reason, by }: &RemovalStatus,
) {
    let verb = if *replaced { "replaced" } else { "dropped" };
    let games = games(indexes);
    let by = by.as_ref().map(|by| format!(" by {by}")).unwrap_or_default();
    let reason = reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    output::line(&format!("{verb} {games} of g{generation} ({}{by}){reason}", output::moment(*at)));
}

fn games(indexes: &[u32]) -> String {
    if indexes.is_empty() { "all games".to_owned() } else { shards(indexes) }
}

/// Such as `shards 2,7`, in the form that `--shard` takes.
pub(super) fn shards(indexes: &[u32]) -> String {
    let noun = if indexes.len() == 1 { "shard" } else { "shards" };
    format!("{noun} {}", Vec::from_iter(indexes.iter().map(u32::to_string)).join(","))
}

fn revision(RevisionStatus { revision, generation, at, by, fields }: &RevisionStatus) {
    let by = by.as_ref().map(|by| format!(" by {by}")).unwrap_or_default();
    output::line(&format!(
        "revision {revision} applies from g{generation} ({}{by})",
        output::moment(*at)
    ));
    fields.iter().for_each(|change| output::line(&format!("  {change}")));
}

/// The outcome of an update of the revision `before`.
pub(super) fn updated(status: &TrainingStatus, before: u32) {
    let TrainingSummary { training_id: id, generations_max, phase, .. } = &status.summary;
    let new = || status.revisions.iter().filter(|it| it.revision > before);
    new().for_each(revision);
    let is_timeout = |it: &RevisionStatus| {
        it.fields.iter().any(|it| {
            ["play", "train", "gate"]
                .contains(&it.path.strip_suffix(".timeout_seconds").unwrap_or(""))
        })
    };
    if new().any(is_timeout) {
        output::line(
            "a shorter timeout applies to running tasks, and a longer one from their next attempt",
        );
    }
    match new().next_back() {
        None => output::line(&format!("{id} has no new revision; any failed runs are retried")),
        Some(it) if it.generation > *generations_max => output::note(&format!(
            "{id} ends with g{generations_max}; `ringrift training update {id} generations=N` extends it"
        )),
        Some(_) => {}
    }
    if *phase == TrainingPhase::Paused {
        let advice = cause_of_pause(status).cloned().unwrap_or_else(|| how_to_resume(status));
        output::note(&advice);
    }
}

/// The agents' sentence about a pause that no person has ordered. It says how to go on.
fn cause_of_pause(status: &TrainingStatus) -> Option<&String> {
    let mut sentences = status.why.iter();
    sentences.find(|sentence| sentence.contains("paused itself") || sentence.starts_with(USED_UP))
}

fn how_to_resume(status: &TrainingStatus) -> String {
    let id = &status.summary.training_id;
    format!("{id} is paused; type `ringrift training resume {id}`")
}

pub(super) fn warnings(status: &TrainingStatus) -> impl Iterator<Item = String> {
    status.warnings.iter().map(|it| format!("warning: {it}"))
}

pub(super) fn heading(status: &TrainingStatus) {
    summary(&status.summary);
    status.trend().iter().for_each(|words| output::line(words));
    let champion = status
        .generations
        .iter()
        .find(|it| it.state == GenerationState::Champion && it.generation > 0);
    if let Some([elo, error]) = champion.and_then(|it| it.rating) {
        output::line(&format!(
            "the champion is {elo:+.0} ± {error:.0} Elo over {} (95 %), by the games {}",
            status.rating_anchor.as_deref().unwrap_or("the first model"),
            if status.baselines.is_empty() {
                "between champions"
            } else {
                "of champions and baselines"
            }
        ));
    }
    for (name, score) in champion.iter().flat_map(|it| &it.scores) {
        output::line(&format!("it scored {:.0} % against {name}", 100.0 * score));
    }
    if status.has_sweep {
        output::line(
            "some champions won all their games against older ones, so the true gain may be far larger",
        );
    }
    if status.has_cycle {
        output::line(
            "these games contradict one rating for each model, so take the ratings as rough",
        );
    }
}

pub(super) fn show(status: &TrainingStatus) {
    heading(status);
    warnings(status).for_each(|it| output::line(&it));
    if !status.settings.is_empty() {
        let settings = status.settings.iter().map(|(name, value)| format!("{name}={value}"));
        output::line(&format!("settings: {}", Vec::from_iter(settings).join(" ")));
    }
    if let Some(ReignStatus { model, since, .. }) = status.history.last() {
        output::line(&format!("g{model} is champion since {}", output::moment(*since)));
    }
    for run in &status.runs {
        output::line(&format!("  {}: {}", run.run_id, run.message));
    }
    if let Some(it) = status.generations.iter().rfind(|it| !it.opponents.is_empty()) {
        let shards = Vec::from_iter(
            it.opponents.iter().map(|(name, shards)| format!("{shards} against {name}")),
        );
        output::line(&format!(
            "  shards that g{} plays for g{}: {}",
            it.player,
            it.generation,
            shards.join(", ")
        ));
    }
    status.why.iter().for_each(|sentence| output::line(&format!("  {sentence}")));
    if let judged @ 1.. = status.last_judged().count() {
        let promoted = status.last_judged().filter(|it| it.was_promoted()).count();
        output::line(&format!("  {promoted} of the last {judged} candidates were promoted"));
    }
    let ratings = || status.generations.iter().filter_map(|it| it.rating).map(|[elo, _]| elo);
    let lowest = ratings().fold(f64::MAX, f64::min);
    let highest = ratings().fold(f64::MIN, f64::max);
    output::line(&format!("\n{}", header()));
    for generation in &status.generations {
        output::line(&line(generation, lowest, (highest - lowest) / f64::from(BAR_STEPS_MAX)));
    }
    for (place, words) in
        [(ModelFile::Archived, "only in the archive"), (ModelFile::Deleted, "deleted")]
    {
        let models = status.generations.iter().filter(|it| it.model_file.as_ref() == Some(&place));
        let names = Vec::from_iter(models.map(|it| format!("g{}", it.generation)));
        if !names.is_empty() {
            output::line(&format!("models that are {words}: {}", names.join(" ")));
        }
    }
}

pub(super) fn concerns(status: &TrainingStatus) -> Concerns<'_> {
    let is_paused = status.summary.phase == TrainingPhase::Paused;
    let paused = (is_paused && cause_of_pause(status).is_none()).then(|| how_to_resume(status));
    let needs_person = |sentence: &&String| {
        sentence.contains("`ringrift ") || sentence.contains(" cannot begin: ")
    };
    Concerns {
        troubles: status
            .why
            .iter()
            .filter(needs_person)
            .cloned()
            .chain(paused)
            .chain(warnings(status))
            .collect(),
        runs: &status.runs,
    }
}

/// The table that grows while a person watches.
#[derive(Default)]
pub(super) struct Lines {
    printed: u32,
}

impl Lines {
    /// Prints the generations that have their verdict and their rating.
    pub(super) fn print(&mut self, status: &TrainingStatus) {
        let TrainingSummary { training_id, settled, phase, .. } = &status.summary;
        let is_final = |it: &&GenerationStatus| {
            let was_champion =
                matches!(it.state, GenerationState::Champion | GenerationState::Retired);
            let prefix = format!("{training_id}.g{}.", it.generation);
            let is_being_rated = status.runs.iter().any(|run| run.run_id.starts_with(&prefix));
            // Without a gate there may be no rating to wait for.
            let is_unrated = it.gate.is_none() && it.generation < *settled;
            let is_rated = !was_champion || (it.rating.is_some() || is_unrated) && !is_being_rated;
            it.generation <= *settled
                && (is_rated
                    || it.generation + RATING_TIMEOUT <= *settled
                    || *phase == TrainingPhase::Complete)
        };
        let before = self.printed;
        for generation in
            status.generations.iter().filter(|it| it.generation > before).take_while(is_final)
        {
            if std::mem::replace(&mut self.printed, generation.generation) == 0 {
                output::line(&header());
            }
            output::line(&line(generation, 0.0, ELO_OF_STEP));
        }
    }
}

fn columns(
    [number, state, gate, pairs, window, loss, holdout, rating]: [&str; 8],
    bar: &str,
) -> String {
    let line = format!(
        "{number:>5}  {state:<12}  {gate:<24}  {pairs:>5}  {window:>8}  {loss:>6}  {holdout:>6}  {rating:>11}  {bar}"
    );
    line.trim_end().to_owned()
}

fn header() -> String {
    columns(
        ["MODEL", "STATE", "ELO V CHAMPION (95 %)", "PAIRS", "WINDOW", "LOSS", "UNSEEN", "RATING"],
        "",
    )
}

/// The bar of its rating begins at `from`, and has a sign for each `step` of Elo.
fn line(status: &GenerationStatus, from: f64, step: f64) -> String {
    let steps = |[elo, _]: [f64; 2]| {
        (1..=BAR_STEPS_MAX).filter(|steps| elo - from > (f64::from(*steps) - 0.5) * step).count()
    };
    let loss = |name: &str, loss: Option<f64>| {
        status.metrics.get(name).map(|metric| metric.0).or(loss).map(|loss| format!("{loss:.3}"))
    };
    let cells = [
        Some(format!("g{}", status.generation)),
        Some(match status.state {
            GenerationState::Champion | GenerationState::Retired if status.generation == 0 => {
                "first".to_owned()
            }
            // A line stays on the screen when the next champion comes. The heading names the present one.
            GenerationState::Champion | GenerationState::Retired => "promoted".to_owned(),
            _ => status.state.to_string(),
        }),
        status
            .gate
            .as_ref()
            .map(|gate| output::whole_elo(gate.elo, gate.elo_lower, gate.elo_upper)),
        status.gate.as_ref().map(|gate| gate.pairs.to_string()),
        status.window.map(|positions| positions.to_string()),
        loss("loss", status.loss),
        loss("holdout_loss", status.holdout_loss),
        status.rating.map(|[elo, error]| format!("{elo:+.0} ± {error:.0}")),
    ];
    let line = columns(
        cells.each_ref().map(|cell| cell.as_deref().unwrap_or("-")),
        &"█".repeat(status.rating.map_or(0, steps)),
    );
    status.findings.iter().fold(line, |lines, finding| format!("{lines}\n       {finding}"))
}
