//! The persistent programs that wait for a task, and which of them must make room.
//!
//! Ordinary ones end by themselves after a minute. The *residents*, of a Training or of reusing Jobs, stay for as long as
//! their deadline is renewed.

mod streams;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use ringrift_wire::warm::TrainingPart;

use self::streams::Activity;
pub use self::streams::{StreamKey, StreamTask};
use super::{Attempt, reuse};
use crate::gpus;

/// Idle residents for each slot: the players and judges of two Trainings.
const RESIDENTS_OF_SLOT_MAX: usize = 4;
const FIRST_MODEL_ROLE: &str = "init";
/// By these variables a program sees the GPUs that it has reserved.
const GPU_VARIABLES: [&str; 2] = [gpus::NVIDIA_VARIABLE, gpus::AMD_VARIABLE];

/// The Training, or the Jobs that ask for reuse, whose programs an attempt shares.
#[derive(Debug, Clone)]
pub struct Residency {
    /// Its part there.
    pub part: TrainingPart,
    /// Thousandths of a GPU that it reserves. Roles with different shares of one GPU must not share a process.
    pub gpu_milli: u32,
    /// They keep its directories in the node's caches while its program is idle.
    pub pins: Vec<Arc<dyn Any + Send + Sync>>,
    /// The numbers of its GPUs.
    pub devices: Vec<u16>,
}

impl Residency {
    /// That of an attempt which holds nothing yet.
    #[must_use]
    pub const fn of(part: TrainingPart) -> Self {
        Self { part, gpu_milli: 0, pins: Vec::new(), devices: Vec::new() }
    }
}

/// The command of a persistent program. The program gets only tasks with the same command.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ProgramKey {
    argv: Vec<String>,
    env: Arc<BTreeMap<String, String>>,
    cwd: Option<String>,
    memory_mib: u32,
    cpu_milli: u32,
    gpu_milli: Option<u32>,
    ranks: Option<u32>,
    reuse_key: Option<String>,
    /// A player that is paused with its games cannot serve another role.
    streams: bool,
}

impl ProgramKey {
    pub(super) fn of(attempt: &Attempt) -> Self {
        Self {
            argv: attempt.argv.clone(),
            env: Arc::clone(&attempt.env),
            cwd: attempt.cwd.clone(),
            memory_mib: attempt.memory_mib,
            cpu_milli: attempt.cpu_milli,
            gpu_milli: attempt.residency.as_ref().map(|it| it.gpu_milli),
            ranks: attempt.ranks,
            reuse_key: attempt.reuse_key().map(str::to_owned),
            streams: attempt.streams(),
        }
    }

    pub(super) fn is_of(&self, attempt: &Attempt) -> bool {
        let Self { argv, env, cwd, memory_mib, cpu_milli, gpu_milli, ranks, reuse_key, streams } =
            self;
        (argv, cwd, reuse_key.as_deref()) == (&attempt.argv, &attempt.cwd, attempt.reuse_key())
            && (*env == attempt.env
                || reuse_key.is_some() && reuse::lasting(env).eq(reuse::lasting(&attempt.env)))
            && (*memory_mib, *cpu_milli) == (attempt.memory_mib, attempt.cpu_milli)
            && *ranks == attempt.ranks
            && *streams == attempt.streams()
            && *gpu_milli == attempt.residency.as_ref().map(|it| it.gpu_milli)
    }
}

/// The GPUs that a program with these variables can see.
fn gpus_in(env: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    let variables = GPU_VARIABLES.iter().filter_map(|name| env.get(*name));
    variables.flat_map(|names| names.split(',')).filter(|name| !name.is_empty())
}

#[derive(Debug)]
struct IdleProgram<L> {
    supervisor: L,
    command: ProgramKey,
    /// As of its last task; `None` unless it is a resident.
    resident: Option<Residency>,
    activity: Activity,
}

impl<L> IdleProgram<L> {
    fn programs_key(&self) -> Option<&str> {
        self.resident.as_ref()?.part.programs_key.as_deref()
    }

    fn role(&self) -> Option<&str> {
        Some(&self.resident.as_ref()?.part.role)
    }

    fn sees_gpu_of(&self, attempt: &Attempt) -> bool {
        gpus_in(&self.command.env).any(|gpu| gpus_in(&attempt.env).any(|needed| needed == gpu))
    }

    /// Whether a slot needs only one of the two. A player with new code thus replaces the old one.
    fn competes_with(&self, other: &Self) -> bool {
        let has_same_part =
            self.programs_key() == other.programs_key() && self.role() == other.role();
        has_same_part || self.command == other.command
    }

    /// Whether it may stay on the GPU on which another program of its Training starts. The spec promises room for one program of
    /// each role, but not for that of the first model.
    fn fits_beside(&self, starting: &TrainingPart) -> bool {
        starting.shares_gpus
            && self.programs_key() == starting.programs_key.as_deref()
            && self.role().is_some_and(|role| role != starting.role && role != FIRST_MODEL_ROLE)
    }
}

/// The idle programs of a node by their supervisors, the oldest first.
#[derive(Debug)]
pub(super) struct IdlePrograms<L> {
    programs: Vec<IdleProgram<L>>,
    pub(super) slots: usize,
    /// The tasks of streaming players that are being prepared or handed in.
    stream_tasks: Vec<Weak<StreamKey>>,
}

impl<L> IdlePrograms<L> {
    pub(super) const fn new(slots: usize) -> Self {
        Self { programs: Vec::new(), slots, stream_tasks: Vec::new() }
    }

    /// Adds the program of an attempt. Returns the one that it displaces.
    pub(super) fn keep(&mut self, attempt: &Attempt, supervisor: L) -> Option<L> {
        let resident = if attempt.keeps_programs() { attempt.residency.clone() } else { None };
        let activity = if attempt.streams() { Activity::Plays } else { Activity::Waits };
        self.programs.push(IdleProgram {
            supervisor,
            command: ProgramKey::of(attempt),
            resident,
            activity,
        });
        let new = self.programs.last()?;
        let residents_max = self.slots.saturating_mul(RESIDENTS_OF_SLOT_MAX);
        let at = self
            .oldest_beyond(self.slots, |program| program.competes_with(new))
            .or_else(|| self.oldest_beyond(residents_max, |program| program.resident.is_some()))?;
        Some(self.programs.remove(at).supervisor)
    }

    /// The position of the oldest program of a kind, if there are more than `most`.
    fn oldest_beyond(
        &self,
        most: usize,
        is_of_kind: impl Fn(&IdleProgram<L>) -> bool,
    ) -> Option<usize> {
        self.programs.iter().filter(|it| is_of_kind(it)).nth(most)?;
        self.programs.iter().position(is_of_kind)
    }

    /// Takes the newest program that has the command of an attempt.
    pub(super) fn take_for(&mut self, attempt: &Attempt) -> Option<L> {
        let at = self.programs.iter().rposition(|it| it.command.is_of(attempt))?;
        Some(self.programs.remove(at).supervisor)
    }

    /// Takes the programs that must leave the GPUs of this attempt.
    pub(super) fn take_on_gpus_of(&mut self, attempt: &Attempt) -> Vec<L> {
        let part = attempt.residency.as_ref().map(|residency| &residency.part);
        self.take_all(|program| {
            program.sees_gpu_of(attempt) && !part.is_some_and(|part| program.fits_beside(part))
        })
    }

    /// Takes the oldest residents until those that compete have one of the `free` slots each.
    pub(super) fn take_beyond(&mut self, free: usize, claimant: Option<&TrainingPart>) -> Vec<L> {
        let next = || {
            let mut residents = self.programs.iter().filter(|it| {
                it.resident.as_ref().is_some_and(|it| reuse::yields(&it.part, claimant))
            });
            let at =
                residents.find_map(|one| self.oldest_beyond(free, |it| it.competes_with(one)))?;
            Some(self.programs.remove(at).supervisor)
        };
        std::iter::from_fn(next).collect()
    }

    /// Takes the oldest resident, if there is one and `is_needed` then says so.
    pub(super) fn take_resident_if(&mut self, is_needed: impl FnOnce() -> bool) -> Option<L> {
        let at = self.programs.iter().position(|it| it.resident.is_some())?;
        is_needed().then(|| self.programs.remove(at).supervisor)
    }

    pub(super) fn take_residents_of(&mut self, key: &str) -> Vec<L> {
        self.take_all(|it| it.programs_key() == Some(key))
    }

    /// Drops the programs that have ended by themselves.
    pub(super) fn retain(&mut self, mut is_alive: impl FnMut(&mut L) -> bool) {
        self.programs.retain_mut(|program| is_alive(&mut program.supervisor));
    }

    fn take_all(&mut self, is_meant: impl Fn(&IdleProgram<L>) -> bool) -> Vec<L> {
        self.programs.extract_if(.., |it| is_meant(it)).map(|it| it.supervisor).collect()
    }

    pub(super) fn residents(&self) -> impl Iterator<Item = &L> {
        self.programs.iter().filter(|it| it.resident.is_some()).map(|it| &it.supervisor)
    }

    pub(super) fn programs_keys(&self) -> BTreeSet<String> {
        self.programs.iter().filter_map(IdleProgram::programs_key).map(str::to_owned).collect()
    }
}
