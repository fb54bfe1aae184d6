//! The pools of [ratings](crate::ratings): tournaments that end, and imports.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

use ringrift_stats::Pentanomial;
use ringrift_stats::rating::PLAYERS_MAX;

use super::callers::is_kept_for;
use super::{Machine, invalid};
use crate::command::{FORMAT_WITH_REACTIONS, Refusal, Reply};
use crate::event::Event;
use crate::id::RunId;
use crate::limits;
use crate::ratings::{
    Counted, IMPORTED, POOLS_MAX, RECORDS_MAX, ROWS_MAX, RatingPool, RatingsChange, fingerprint,
    pool_of,
};
use crate::run::Run;
use crate::run::repeats::RepeatFilter;

impl Machine {
    /// All pools by name.
    #[must_use]
    pub const fn ratings(&self) -> &BTreeMap<RunId, Arc<RatingPool>> {
        &self.facts.ratings
    }

    pub(super) fn change_ratings(
        &mut self,
        name: &RunId,
        change: &RatingsChange,
    ) -> Result<Reply, Refusal> {
        let RatingsChange::Import { source, rows } = change else {
            self.facts.ratings.remove(name);
            return Ok(Reply::Done);
        };
        let is_plain = |name: &String| {
            (1..=limits::NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
        };
        if !source.iter().all(is_plain) {
            return Err(invalid(
                "source",
                format!("must be a name of 1 to {} bytes", limits::NAME_BYTES_MAX),
            ));
        }
        if !(1..=ROWS_MAX).contains(&rows.len()) {
            return Err(invalid("rows", format!("must be 1 to {ROWS_MAX}, not {}", rows.len())));
        }
        if let Some(at) =
            rows.iter().position(|(names, _)| names[0] == names[1] || !names.iter().all(is_plain))
        {
            let problem = format!(
                "must name two different players, with 1 to {} bytes each",
                limits::NAME_BYTES_MAX
            );
            return Err(invalid(format!("rows[{at}]"), problem));
        }
        let import = |pool: &mut RatingPool| {
            let mut numbers = pool.numbers();
            let is_new =
                source.as_ref().is_none_or(|source| pool.take_source(fingerprint(source), 1) == 0);
            if !is_new {
                return Some(());
            }
            for ([first, second], counted) in rows {
                let players = [
                    pool.enter(&mut numbers, first, None)?,
                    pool.enter(&mut numbers, second, None)?,
                ];
                pool.add(players, *counted);
            }
            Some(())
        };
        self.add_to_pool(name.clone(), IMPORTED.into(), None, import)
            .map_err(|problem| invalid("pool", problem))?;
        Ok(Reply::Done)
    }

    /// Counts the pairs of a tournament that has ended. Those of Trainings and Optimizations have names and records of their own.
    pub(super) fn rate_tournament(&mut self, id: &RunId) {
        let is_counted = |run: &Arc<Run>| {
            self.facts.format >= FORMAT_WITH_REACTIONS
                && !run.spec.has_duels()
                && !run.spec.is_self_play()
                && !self.facts.trainings.keys().any(|training| is_kept_for(training, id))
        };
        let Some(run) = self.facts.runs.get(id).cloned().filter(is_counted) else { return };
        let namespace = run.spec.pool().and_then(|pool| pool.split(':').next());
        let Some(play) = run.spec.play() else { return };
        let Some((name, conditions)) = pool_of(play, namespace) else { return };
        if let Err(problem) = self.add_to_pool(name, conditions, Some(id), |pool| count(pool, &run))
        {
            self.record(Event::RatingsFull { run: id.clone(), problem });
        }
    }

    /// Changes a pool or makes it. Changes nothing if `add` returns `None` or the results have no room.
    fn add_to_pool(
        &mut self,
        name: RunId,
        conditions: String,
        run: Option<&RunId>,
        add: impl FnOnce(&mut RatingPool) -> Option<()>,
    ) -> Result<(), String> {
        let known = self.facts.ratings.get(&name).map(|pool| RatingPool::clone(pool));
        let is_new = known.is_none();
        let mut pool = known.unwrap_or_else(|| RatingPool::new(conditions, self.last_event()));
        let before = pool.games;
        let advice = "`ringrift elo --forget POOL` makes room";
        add(&mut pool).ok_or_else(|| {
            format!("{name} would have more than {PLAYERS_MAX} players; {advice}")
        })?;
        let others = self.facts.ratings.iter().filter(|(other, _)| **other != name);
        if others.map(|(_, pool)| pool.records()).sum::<usize>() + pool.records() > RECORDS_MAX
            || is_new && self.facts.ratings.len() >= POOLS_MAX
        {
            return Err(format!(
                "{name} has no room: a cluster keeps {POOLS_MAX} pools with {RECORDS_MAX} match-ups; {advice}"
            ));
        }
        let games = pool.games - before;
        if games > 0 {
            pool.updated = self.facts.now;
            self.facts.ratings.insert(name.clone(), Arc::new(pool));
            self.record(Event::RatingsChanged { pool: name, run: run.cloned(), games });
        }
        Ok(())
    }
}

/// Repeatable players have the same games again if they have the same openings. So the pairs of one seed count once, and two such
/// players get at most one pair for each opening.
fn count(pool: &mut RatingPool, run: &Run) -> Option<()> {
    let mut numbers = pool.numbers();
    let play = run.spec.play()?;
    let mut entered = BTreeMap::new();
    for player in run.spec.players() {
        // The order of its options does not make another player.
        let mut sorted = player.clone();
        sorted.options.sort();
        // Stored pools know their players by the shorter fingerprint.
        let workspace = &play.workspace;
        let identity = Some(if workspace.upload.is_none() && play.env.is_empty() {
            fingerprint(&(&sorted, &workspace.cwd))
        } else {
            fingerprint(&(&sorted, &workspace.cwd, workspace.upload, &workspace.setup, &play.env))
        });
        entered.insert(&player.name, pool.enter(&mut numbers, &player.name, identity)?);
    }
    for (matchup, pairs) in (0..).zip(&run.ledger.pairs) {
        let [first, second] =
            run.spec.contestants(matchup)?.map(|it| entered.get(&it.name).copied());
        let first = first?;
        let second = second?;
        let mut new = 0..u32::try_from(pairs.len()).ok()?;
        if run.spec.is_repeatable(matchup) {
            new.start = pool.take_source(
                fingerprint(&(first.min(second), first.max(second), play.seed)),
                new.end,
            );
            let left = play.openings.available().saturating_sub(pool.pairs_of([first, second]));
            new.end =
                new.end.min(new.start.saturating_add(u32::try_from(left).unwrap_or(u32::MAX)));
        }
        if first != second && !new.is_empty() {
            let mut counts = Pentanomial::from([0; 5]);
            let mut repeats = RepeatFilter::new(run);
            new.filter_map(|index| pairs.get(&index).filter(|pair| repeats.admits(pair)))
                .for_each(|pair| counts.add(pair.scores()));
            pool.add([first, second], Counted::Pairs(counts.into()));
        }
    }
    Some(())
}
