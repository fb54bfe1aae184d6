//! The formats of the log. Each stored form names the first one that can hold a value.

/// The newest format of log entries, snapshots and messages between agents that this version knows.
///
/// A version that adds a command, or a field to what is in an entry, raises this number. Its agents write the new
/// format only when the state machine has reached it: until then, agents of the version before can
/// be members too.
pub const FORMAT: u16 = 12;

/// The first format in which Jobs keep how each task ended, failed tasks can be retried, tasks run in folders, a
/// lost node costs a task no attempt, a claim can name its item, nodes name their GPUs, nodes can be drained or go away
/// at a known time, and runs can be changed and wait for others.
pub const FORMAT_WITH_TASKS: u16 = 2;

/// The first format in which the log names the modes of membership and consensus, tokens, identities, and callers.
pub const FORMAT_WITH_MODES: u16 = 3;

/// The first format in which engines are tried before the first pair, and pools of pods run work.
pub const FORMAT_WITH_POOLS: u16 = 4;

/// The first format in which a program of the user plays pairs of any game, and chess engines may resign.
pub const FORMAT_WITH_ANY_GAME: u16 = 5;

/// The first format with data by digest, Trainings and Optimizations.
pub const FORMAT_WITH_TRAINING: u16 = 6;

/// The first format in which Trainings react to their results, objects of Kubernetes own Trainings and Optimizations, pairs are
/// played twice, items prefer nodes, and the log has ratings and the health of the cluster.
pub const FORMAT_WITH_REACTIONS: u16 = 7;

/// The first format with notes, and with the progress of notifications.
pub const FORMAT_WITH_NOTIFICATIONS: u16 = 8;

/// The first format in which a trainer that waits does not hide idle GPUs, a person's replay goes on during a pause, and a rollback
/// ends all rounds of a check. It has no new command.
pub const FORMAT_WITH_TRAINING_FIXES: u16 = 9;

/// The first format in which values keep their text, the shell's `${…}` is no placeholder, a large task gets a node reserved,
/// nodes report how long tasks outlive their agent, and queues can cap priorities.
pub const FORMAT_10: u16 = 10;

/// The first format in which tasks keep several checkpoints and wait for absent holders, and the log records data at risk.
pub const FORMAT_11: u16 = 11;

/// The first format in which the log records damaged copies of blobs and the cluster's own backups, a Training replays shards with lost parts, one command
/// replaces a run, and the cluster keeps accounts of usage.
pub const FORMAT_12: u16 = 12;

/// Older agents refuse an engine with more options.
pub(crate) const OPTIONS_OF_FORMAT_9_MAX: usize = 64;

/// The format that a feature needs: this one if it is used, and the first one otherwise.
#[must_use]
pub const fn since(format: u16, is_used: bool) -> u16 {
    if is_used { format } else { 1 }
}

/// The format that a value with such parts needs.
#[must_use]
pub fn newest(formats: impl IntoIterator<Item = u16>) -> u16 {
    formats.into_iter().fold(1, u16::max)
}
