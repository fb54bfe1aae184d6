//! The model's holders that do not know yet that their item has ended.

use ringrift_core::id::Token;

use super::tenants::Room;
use super::{Model, Standing};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stop {
    pub(crate) id: u64,
    pub(crate) until: u64,
    pub(super) node: String,
    pub(super) token: Token,
    pub(super) room: Room,
    pub(super) group: Option<(String, String)>,
    /// The accounts begin with the claims that are held when the format rises to 12.
    pub(super) is_booked: bool,
}

impl Model {
    /// To be called before a held item ends without a word of its holder.
    pub(super) fn stop(&mut self, at: usize) {
        let row = &self.rows[at];
        if let Standing::Held { node, token, deadline, room, started: _ } = &row.standing
            && *deadline > self.now
        {
            self.stops.push(Stop {
                id: row.id,
                until: *deadline,
                node: node.clone(),
                token: *token,
                room: room.clone(),
                is_booked: self.format >= 12,
                group: row.group().map(|(queue, group)| (queue.to_owned(), group.to_owned())),
            });
        }
    }

    pub(super) fn hear(&mut self, id: u64, token: Token) {
        self.stops.retain(|stop| (stop.id, stop.token) != (id, token));
    }

    /// Five seconds from here it has stopped, unless it has a grace.
    pub(super) fn tell_holder(&mut self, node: &str, id: u64, token: Token, lease: u64) {
        let has_grace = self.task_of(id).is_some_and(|task| task.grace.is_some());
        for stop in &mut self.stops {
            if (stop.id, stop.token, stop.node.as_str()) == (id, token, node) {
                stop.until =
                    if has_grace { self.now + lease } else { stop.until.min(self.now + 5_000) };
            }
        }
    }
}
