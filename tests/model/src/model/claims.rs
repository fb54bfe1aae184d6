//! The model's claims: all rows are looked at, for each item that is given away.

use ringrift_core::command::Claim;

use super::reservations::Walk;
use super::stops::Stop;
use super::tenants::Room;
use super::{Answer, Model, Row, Standing};

impl Model {
    /// Claims items, or `only` this one.
    pub(super) fn claim(&mut self, claim: &Claim, only: Option<u64>) -> Answer {
        if !(1..=256).contains(&claim.limit) || !(1_000..=3_600_000).contains(&claim.lease.0) {
            return Answer::Refused("Invalid");
        }
        let is_known = |id| self.rows.iter().any(|row| row.id == id && row.recorded);
        if only.is_some_and(|id| !is_known(id)) {
            return Answer::Refused("UnknownWork");
        }
        // The first item of each group is determined before the claim. The next one of the group comes with
        // the next claim.
        let is_other = |at: usize| match only {
            Some(id) => self.rows[at].id != id,
            None => self.is_kept_from(&self.rows[at], claim.node.as_str()),
        };
        let excluded = (0..self.rows.len()).map(|at| is_other(at) || self.is_excluded(at));
        let excluded: Vec<bool> = excluded.collect();
        let mut walk = Walk::new(self, claim, only.is_none());
        let mut answer = vec![];
        let mut waiting = vec![];
        while answer.len() + waiting.len() < claim.limit as usize {
            let Some((at, room)) = self.next_for(claim, &excluded, &mut walk) else {
                break;
            };
            let now = self.now;
            let node = claim.node.to_string();
            let deadline = self.now + claim.lease.0;
            self.lanes.entry(self.rows[at].request.queue.to_string()).or_default().serve(now);
            if let Some(until) = self.resume(at) {
                // It has had its turn, and takes its room until this claim is over.
                let token = Default::default();
                self.rows[at].standing =
                    Standing::Held { node, token, deadline, started: None, room };
                waiting.push((at, until));
                continue;
            }
            let token = self.grant();
            let row = &mut self.rows[at];
            if let (0, Standing::Open { since }) = (row.deliveries, &row.standing) {
                self.waits.push((row.request.work_type.clone(), now - since));
            }
            row.deliveries += 1;
            row.recorded = true;
            row.past.node = Some(node.clone());
            row.standing = Standing::Held { node, token, deadline, started: None, room };
            answer.push((row.id, token, deadline, row.attempts, row.deliveries));
        }
        for &(at, until) in &waiting {
            self.rows[at].standing = Standing::Waiting { until };
        }
        if only.is_none() {
            walk.end(self, answer.len() + waiting.len() > 0);
        }
        Answer::Claimed(answer)
    }

    /// Whether a group-mate is held, or stands before it.
    pub(super) fn is_excluded(&self, at: usize) -> bool {
        let row = &self.rows[at];
        let Some(group) = row.group() else {
            return false;
        };
        let stopping = |stop: &Stop| {
            stop.group
                .as_ref()
                .is_some_and(|(queue, name)| (queue.as_str(), name.as_str()) == group)
        };
        if self.stops.iter().any(stopping) {
            return true;
        }
        self.rows.iter().any(|other| {
            other.group() == Some(group)
                && other.id != row.id
                && (other.is_held() || place(other).is_some_and(|first| Some(first) < place(row)))
        })
    }

    fn next_for(&self, claim: &Claim, excluded: &[bool], walk: &mut Walk) -> Option<(usize, Room)> {
        let node = claim.node.as_str();
        loop {
            let candidates = self.rows.iter().enumerate().filter(|(at, row)| {
                suits(row, claim)
                    && !excluded[*at]
                    && self.may_start(row, node)
                    && !walk.is_over(row)
            });
            let candidates: Vec<(usize, &Row)> = candidates.collect();
            let rank = |&(at, _): &(usize, &Row)| self.rank(&self.rows[at], walk, 0);
            let is_outranked = |row: &Row| {
                let turn = |pair| (self.served(pair, 0), self.rank(pair, walk, 0));
                candidates.iter().any(|(_, other)| {
                    self.are_rivals(row, other) && !walk.is_own(other) && turn(other) < turn(row)
                })
            };
            let in_line =
                candidates.iter().filter(|(_, row)| walk.is_own(row) || !is_outranked(row));
            let (mut at, mut row) = in_line.copied().min_by_key(rank)?;
            let (oldest_at, oldest) = candidates.iter().copied().min_by_key(rank)?;
            let reserved = candidates
                .iter()
                .filter(|(_, other)| walk.is_own(other) && self.are_rivals(row, other));
            if let Some(reserved) =
                reserved.copied().min_by_key(rank).filter(|(other, _)| *other != at)
            {
                (at, row) = reserved;
                walk.reached.push("a reserved pair before an older one");
            } else if oldest_at != at {
                walk.reached.push(if !self.are_rivals(row, oldest) {
                    "an item before an older pair"
                } else if self.held_by_test(row) == self.held_by_test(oldest) {
                    "a turn that the playing time decides"
                } else {
                    "a turn that the held pairs decide"
                });
            }
            match self.room_on(node, &walk.used(self), &row.request.needs.demand) {
                Some(room) if room == Room::default() || !walk.reserve_before(self, row) => {
                    return Some((at, room));
                }
                _ => walk.pass_over(self, row),
            }
        }
    }

    /// Whether a row could start on the node if that were idle. Its group is not looked at.
    pub(super) fn may_start(&self, row: &Row, node: &str) -> bool {
        let cap = || self.lane_of(row).settings.max_priority.unwrap_or(100);
        matches!(row.standing, Standing::Open { .. })
            && (self.cluster.absence.is_none() || row.request.priority.min(cap()) >= 50)
            && !self.drained.contains_key(node)
            && self.may_leave(row)
            && self.has_room(row, 1)
            && self.room_on(node, &[], &row.request.needs.demand).is_some()
    }

    /// The order of an open row, if its queue held `more` items.
    pub(super) fn rank<'a>(&self, row: &'a Row, walk: &Walk, more: u64) -> Rank<'a> {
        let (_, since, _) = place(row).expect("an open row");
        let lane = self.lane_of(row);
        let queue = row.request.queue.as_str();
        let priority = row.request.priority.min(lane.settings.max_priority.unwrap_or(100));
        let aged = (u64::from(priority) + 10 * ((self.now - since) / 300_000)).min(100);
        let share = (lane.level(self.now, self.held_in(queue) + more), queue);
        (100 - aged / 10 * 10, (!walk.is_own(row)).then_some(share), 100 - aged, since, row.id)
    }
}

/// Band, turn of the queue (`None` with a reservation), priority, age and number. The least goes first.
type Rank<'a> = (u64, Option<(u64, &'a str)>, u64, u64, u64);

pub(super) fn suits(row: &Row, claim: &Claim) -> bool {
    let request = &row.request;
    let has = |need: &String| match need.strip_prefix('!') {
        Some(unwanted) => !claim.capabilities.contains(unwanted),
        None => claim.capabilities.contains(need),
    };
    (claim.work_types.is_empty() || claim.work_types.contains(&request.work_type))
        && request.needs.capabilities.iter().all(has)
        && request.needs.labels.iter().all(|(l, v)| claim.labels.get(l) == Some(v))
}

/// Place in line inside a group.
pub(super) fn place(row: &Row) -> Option<(u8, u64, u64)> {
    match row.standing {
        Standing::Open { since } => Some((100 - row.request.priority, since, row.id)),
        _ => None,
    }
}
