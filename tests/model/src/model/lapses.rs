//! The model's tasks that continue without contact. Their histories have only capacities that an operator has set.

use ringrift_core::id::Token;
use ringrift_core::run::{RunSpec, Task};

use super::tenants::Room;
use super::{Model, Standing};

impl Model {
    pub(super) fn task_of(&self, id: u64) -> Option<&Task> {
        let origin = self.rows.iter().find(|row| row.id == id)?.origin()?;
        match &self.runs.iter().find(|run| run.id == origin.run)?.spec {
            RunSpec::Job(spec) => Some(&spec.task),
            RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => None,
        }
    }

    /// The holder is silent.
    pub(super) fn lapse(&mut self, at: usize) {
        let row = &self.rows[at];
        if self.task_of(row.id).is_some_and(|task| !task.on_disconnect.is_stop())
            && !self.lapsed.contains_key(&row.id)
            && let Standing::Held { deadline, .. } = row.standing
        {
            self.lapsed.insert(row.id, row.standing.clone());
            self.note_lapse(row.id, deadline);
        }
        self.lose_lease(at);
    }

    /// The holder of this token is heard.
    pub(super) fn reinstate(&mut self, id: u64, heard: Token) {
        let Some(at) = self.rows.iter().position(|row| row.id == id && row.unfinished()) else {
            return;
        };
        let Some(Standing::Held { node, token, started, room, .. }) = self.lapsed.get(&id).cloned()
        else {
            return;
        };
        if token != heard {
            return;
        }
        let has_time =
            started.is_none_or(|start| start + self.rows[at].request.attempt_timeout.0 > self.now);
        let reserves = room != Room::default();
        let is_here =
            |state: &Standing| matches!(state, Standing::Held { node: on, .. } if *on == node);
        if has_time && reserves {
            for row in &mut self.rows {
                if is_here(&row.standing) && self.lapsed.get(&row.id).is_some_and(is_here) {
                    row.standing = Standing::Open { since: row.created };
                }
            }
        }
        self.lapsed.remove(&id);
        let held = Standing::Held {
            node: node.clone(),
            token,
            deadline: self.now + 30_000,
            started,
            room: room.clone(),
        };
        let before = std::mem::replace(&mut self.rows[at].standing, held);
        let fits = self.nodes.get(&node).is_some_and(|(capacity, _)| self.fits(&node, capacity));
        let row = &mut self.rows[at];
        if has_time && (fits || !reserves) {
            row.attempts += u32::from(started.is_some());
            row.claims_lost -= 1;
            row.past.node = Some(node);
            self.reinstated += 1;
            self.count_lapse(id, &room);
        } else {
            row.standing = before;
        }
    }
}
