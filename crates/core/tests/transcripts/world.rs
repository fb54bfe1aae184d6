//! One machine, with the clock and the duties of its leader, and the tokens that holders remember.

use std::collections::BTreeSet;

use ringrift_core::command::{Batch, Command, Refusal, Reply};
use ringrift_core::id::{LockName, Position, Token};
use ringrift_core::machine::Machine;
use ringrift_core::plan::next_command;
use ringrift_core::queue::item::State;
use ringrift_core::time::Moment;

use super::words::{self, Words};
use super::{command, show};

/// Steps of the leader after one command. Nobody reads a story that needs more.
const STEPS_MAX: usize = 1_000;

#[derive(Default)]
pub(crate) struct World {
    machine: Machine,
    now: Moment,
    /// Log entries so far.
    pub(crate) entries: u64,
    /// An item or a lock, its holder and the holder's token; the newest are the last.
    tokens: Vec<(String, String, Token)>,
    /// Every lock that was asked for.
    locks: BTreeSet<LockName>,
    /// Sentences that were true after the last step.
    known: Vec<String>,
    /// The last event that was told.
    told: u64,
}

impl World {
    /// Carries one line of a transcript out and returns what came of it.
    pub(crate) fn obey(&mut self, line: &str) -> Result<Vec<String>, String> {
        let mut words = Words::of(line);
        let said = if words.skip("wait") {
            let span = words::span(&words.next::<String>("a time")?)?;
            self.wait_until(self.now.after(span))
        } else if words.skip("show") {
            vec![show::thing(&self.machine, &mut words)?]
        } else if words.skip("why") {
            let reasons = self.machine.explain(&[]).why(words.next("an item")?);
            let reasons: Vec<String> = reasons.iter().map(ToString::to_string).collect();
            if reasons.is_empty() { vec!["it does not wait".into()] } else { reasons }
        } else {
            let command = command::read(line, self)?;
            if let Command::LockAcquire { name, .. } = &command {
                self.locks.insert(name.clone());
            }
            let reply = show::reply(&self.propose(command));
            return Ok([vec![reply], self.do_duties()].concat());
        };
        words.end().map(|()| said)
    }

    /// The last token of an item or lock; with a holder, the last that this one got.
    pub(crate) fn token(&self, thing: &str, holder: Option<&str>) -> Result<Token, String> {
        let mut newest = self.tokens.iter().rev();
        let found = newest.find(|(held, by, _)| held == thing && holder.is_none_or(|it| it == by));
        found.map(|(_, _, token)| *token).ok_or_else(|| format!("{thing} was never held"))
    }

    /// Lets time pass as the leader does: it writes an entry whenever something is due.
    fn wait_until(&mut self, end: Moment) -> Vec<String> {
        let mut said = Vec::new();
        for _ in 0..STEPS_MAX {
            let Some(due) = self.machine.next_due().filter(|due| *due <= end) else {
                break;
            };
            self.now = due;
            let at = show::moment(due);
            said.extend(self.do_duties().into_iter().map(|it| format!("at {at}: {it}")));
        }
        self.now = end;
        said.push(format!("it is {}", show::moment(end)));
        said
    }

    /// The leader's duties at this moment: it ends what is due, and steps the planners of runs. Returns
    /// what is different since the last step.
    fn do_duties(&mut self) -> Vec<String> {
        for _ in 0..STEPS_MAX {
            let is_due = self.machine.next_due().is_some_and(|due| due <= self.now);
            let step = self.machine.active_runs().find_map(|run| {
                let room = self.machine.room_for_step(run, 0);
                next_command(run, room, self.machine.format())
            });
            let Some(duty) = is_due.then_some(Command::Tick).or(step) else {
                break;
            };
            self.propose(duty).unwrap();
        }
        let known = show::sentences(&self.machine, &self.locks);
        let mut said = known.clone();
        said.retain(|sentence| !self.known.contains(sentence));
        let events = self.machine.events(self.told, usize::MAX, &BTreeSet::new());
        said.extend(events.events.iter().filter_map(|recorded| show::event(&recorded.event)));
        self.known = known;
        self.told = self.machine.last_event();
        said
    }

    /// Writes one entry with one command.
    fn propose(&mut self, command: Command) -> Result<Reply, Refusal> {
        self.entries += 1;
        let position = Position { term: 1, index: self.entries };
        let batch = Batch { now: self.now, commands: vec![command] };
        let reply = self.machine.apply(position, &batch).remove(0);
        let items = self.machine.held(usize::MAX).filter_map(|item| match &item.state {
            State::Claimed(it) => Some((item.id.to_string(), it.node.to_string(), it.token)),
            _ => None,
        });
        let locks = self.locks.iter().filter_map(|name| {
            let lock = self.machine.lock(name)?;
            Some((name.to_string(), lock.owner.clone(), lock.token))
        });
        self.tokens.extend(items.chain(locks));
        reply
    }
}
