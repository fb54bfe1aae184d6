//! The model's records about the cluster: name, members, modes, health, incidents, authors and ratings.

use ringrift_core::command::Command;
use ringrift_core::event::{Event, Incident};
use ringrift_core::health::Absence;
use ringrift_core::id::{CallerName, NodeId, RunId};
use ringrift_core::mode::{ConsensusMode, ModeChange, ModeState, ModeWish};
use ringrift_core::ratings::{Counted, RatingsChange};

use super::{Answer, INVALID, Model};

/// Two players and their results.
type Meeting = ([String; 2], Counted);

#[derive(Debug, Clone, Default)]
pub(crate) struct Cluster {
    pub(crate) name: String,
    pub(crate) retired: Vec<u64>,
    pub(crate) mode: ModeState,
    pub(crate) absence: Option<Absence>,
    /// By the number of the event.
    pub(crate) authors: Vec<(u64, CallerName)>,
    /// Pool, source and rows. No history ends a tournament, which would be rated too.
    pub(crate) imports: Vec<(RunId, Option<String>, Vec<Meeting>)>,
}

impl Model {
    pub(super) fn name_cluster(&mut self, name: &str) -> Answer {
        if self.cluster.name.is_empty() && !name.is_empty() {
            self.cluster.name = name.into();
            self.tell(Event::ClusterNamed { cluster_id: name.into() });
        }
        if self.cluster.name == name && !name.is_empty() { Answer::Done } else { INVALID }
    }

    pub(super) fn change_members(&mut self, retired: Option<u64>, automatic: bool) -> Answer {
        if !automatic || self.format < 10 {
            self.cluster.retired.extend(retired);
        }
        self.tell(Event::MembersChanged { retired, automatic });
        Answer::Done
    }

    pub(super) fn change_mode(&mut self, change: ModeChange) -> Answer {
        let old = self.cluster.mode;
        let mut wish = ModeWish::default();
        let new = &mut self.cluster.mode;
        match change {
            ModeChange::Set(modes) => wish = modes,
            ModeChange::Wish(wished) if wished == old.wished => {}
            ModeChange::Wish(wished) => {
                wish = wished;
                new.wished = wished;
            }
            ModeChange::Fallback(is_fallback) => new.is_fallback = is_fallback,
        }
        new.modes.membership = wish.membership.unwrap_or(old.modes.membership);
        new.modes.consensus = wish.consensus.unwrap_or(old.modes.consensus);
        new.names_membership |= wish.membership.is_some();
        new.is_fallback &= new.modes.consensus == ConsensusMode::Hybrid;
        new.previous = if new.modes == old.modes { old.previous } else { Some(old.modes) };
        if (ModeState { wished: old.wished, ..*new }) != old {
            new.epoch += 1;
            self.tell(Event::ModeChanged { state: self.cluster.mode, change });
        }
        Answer::Done
    }

    pub(super) fn set_health(&mut self, absence: Option<Absence>) -> Answer {
        if self.cluster.absence.is_some() != absence.is_some() {
            self.tell(Event::HealthChanged(absence));
        }
        self.cluster.absence = absence;
        Answer::Done
    }

    pub(super) fn record_incident(&mut self, node: &NodeId, incident: &Incident) -> Answer {
        if let Incident::SyncCompleted { .. } = incident {
            self.loops
                .iter_mut()
                .filter(|it| it.is_training())
                .for_each(|it| it.resumed = self.now);
        }
        let trains =
            self.rows.iter().any(|row| row.is_held() && row.request.work_type == "training");
        if trains && matches!(incident, Incident::GpuIdle { .. }) {
            self.reached.push("the idle GPU of a trainer");
        } else {
            self.tell(Event::OnNode { node: node.clone(), incident: incident.clone() });
        }
        Answer::Done
    }

    pub(super) fn by(&mut self, caller: &CallerName, command: &Command, expired: u32) -> Answer {
        let events = self.events.len();
        let answer = self.carry_out(command, expired);
        let new = events as u64 + 1..=self.events.len() as u64;
        self.cluster.authors.extend(new.map(|seq| (seq, caller.clone())));
        for (_, event) in &self.events[events..] {
            if let Event::RunSubmitted { run, .. } = event
                && let Some(row) = self.runs.iter_mut().find(|row| row.id == *run)
            {
                row.author = Some(caller.clone());
            }
        }
        answer
    }

    pub(super) fn change_ratings(&mut self, pool: &RunId, change: &RatingsChange) -> Answer {
        let imports = &mut self.cluster.imports;
        let RatingsChange::Import { source, rows } = change else {
            imports.retain(|it| it.0 != *pool);
            return Answer::Done;
        };
        let mut names = rows.iter().flat_map(|it| &it.0).chain(source);
        if rows.is_empty() || names.any(String::is_empty) || rows.iter().any(|([a, b], _)| a == b) {
            return INVALID;
        }
        let games = rows.iter().map(|(_, counted)| match counted {
            Counted::Games(counts) => counts.iter().sum::<u32>(),
            Counted::Pairs(counts) => 2 * counts.iter().sum::<u32>(),
        });
        let games = games.map(u64::from).sum();
        let is_repeat =
            source.is_some() && imports.iter().any(|it| (&it.0, &it.1) == (pool, source));
        if games > 0 && !is_repeat {
            imports.push((pool.clone(), source.clone(), rows.clone()));
            self.tell(Event::RatingsChanged { pool: pool.clone(), run: None, games });
        }
        Answer::Done
    }
}
