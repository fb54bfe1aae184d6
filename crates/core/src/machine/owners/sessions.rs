//! Sessions: a request that is sent twice is executed once.
//!
//! Example: a client sends request 1 of its session, which adds the item w1. The reply is lost, so the
//! client sends request 1 again. The machine has kept the reply to request 1 and returns it: w1 again, and
//! no second item.
//!
//! Step by step: `crates/core/tests/transcripts/session.txt`.

use alloc::vec::Vec;

use crate::command::session::{Answer, Session};
use crate::command::{Command, CommandClass, Refusal, Reply};
use crate::id::SessionId;
use crate::limits;
use crate::machine::{Grants, Machine, invalid};
use crate::queue::item::State;

impl Machine {
    /// Opens a session.
    pub(in crate::machine) fn open_session(&mut self) -> Result<Reply, Refusal> {
        if self.facts.sessions.len() >= limits::SESSIONS_MAX {
            return Err(Refusal::TooManySessions(self.facts.sessions.len() as u64));
        }
        self.facts.totals.sessions += 1;
        let id = SessionId(self.facts.totals.sessions);
        let heard = self.facts.now;
        self.facts.sessions.insert(id, Session { heard, ..Session::default() });
        self.index.heard.insert((heard, id));
        Ok(Reply::SessionOpened(id))
    }

    /// Ends a session and forgets its replies.
    pub(in crate::machine) fn drop_session(&mut self, id: SessionId) {
        if let Some(session) = self.facts.sessions.remove(&id) {
            self.index.heard.remove(&(session.heard, id));
            self.facts.authors.sessions.remove(&id);
            self.forget_answers(session.answers.values());
        }
    }

    /// Executes a command of a session. If its number was seen before, the first reply is returned again
    /// instead.
    pub(in crate::machine) fn in_session(
        &mut self,
        id: SessionId,
        seq: u64,
        acknowledged: u64,
        command: &Command,
        expired: u32,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        if matches!(command, Command::InSession { .. }) {
            return Err(invalid("command", "must not itself be one of a session"));
        }
        if acknowledged > seq {
            return Err(invalid("acknowledged", "must be at most the request's own number"));
        }
        self.hear(id, acknowledged)?;
        let session = self.facts.sessions.get(&id).ok_or(Refusal::UnknownSession(id))?;
        if let Some(answer) = session.answers.get(&seq) {
            return self.tell_again(answer);
        }
        if seq < session.floor {
            return Err(Refusal::SessionStale { session: id, seq, floor: session.floor });
        }
        let full = session.answers.len() >= self.bounds.session_answers
            || self.index.answers >= limits::ANSWERS_MAX
            || self.index.answer_ids >= limits::ANSWER_IDS_MAX;
        // Commands that end or renew work are always executed. Their token makes a repeat harmless, so
        // their reply need not be kept.
        if full && command.class() != CommandClass::Settles {
            let kept = session.answers.len() as u64;
            return Err(Refusal::SessionFull { session: id, kept });
        }
        let answer = self.carry_out(command, expired, grants);
        if full {
            return answer;
        }
        let kept = match &answer {
            Ok(Reply::Claimed(items)) => Answer::Claimed(
                items
                    .iter()
                    .filter_map(|item| match &item.state {
                        State::Claimed(lease) => Some((item.id, lease.token)),
                        _ => None,
                    })
                    .collect(),
            ),
            reply => Answer::Reply(reply.clone()),
        };
        // The command may have been the end of this very session.
        if let Some(session) = self.facts.sessions.get_mut(&id) {
            self.index.answers += 1;
            self.index.answer_ids += kept.ids();
            session.answers.insert(seq, kept);
        }
        answer
    }

    /// Records that a client is alive, and deletes the replies that it has acknowledged.
    fn hear(&mut self, id: SessionId, acknowledged: u64) -> Result<(), Refusal> {
        let now = self.facts.now;
        let session = self.facts.sessions.get_mut(&id).ok_or(Refusal::UnknownSession(id))?;
        self.index.heard.remove(&(session.heard, id));
        self.index.heard.insert((now, id));
        session.heard = now;
        if acknowledged > session.floor {
            session.floor = acknowledged;
            let kept = session.answers.split_off(&acknowledged);
            let dropped = core::mem::replace(&mut session.answers, kept);
            self.forget_answers(dropped.values());
        }
        Ok(())
    }

    fn forget_answers<'a>(&mut self, answers: impl Iterator<Item = &'a Answer>) {
        for answer in answers {
            self.index.answers = self.index.answers.saturating_sub(1);
            self.index.answer_ids = self.index.answer_ids.saturating_sub(answer.ids());
        }
    }

    fn tell_again(&self, answer: &Answer) -> Result<Reply, Refusal> {
        match answer {
            Answer::Reply(reply) => reply.clone(),
            Answer::Claimed(claims) => {
                let held = claims.iter().filter_map(|(id, token)| {
                    let item = self.facts.items.share(id)?;
                    (item.state.lease()?.token == *token).then_some(item)
                });
                Ok(Reply::Claimed(held.collect::<Vec<_>>()))
            }
        }
    }
}
