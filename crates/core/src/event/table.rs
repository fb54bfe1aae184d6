//! The one table of the kinds of events. The enum, the JSON Schema and the table in `docs/reference/events.md` are made of it.

use core::fmt;

use serde::{Deserialize, Serialize};

/// How much an event needs a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    /// A state has changed.
    Info,
    /// Something failed, and the cluster goes on.
    Warning,
    /// Some work does not go on.
    Error,
    /// The cluster is at risk.
    Critical,
}

impl Severity {
    /// The severity that has this word.
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        [Self::Info, Self::Warning, Self::Error, Self::Critical]
            .into_iter()
            .find(|it| it.as_str() == word)
    }

    /// Its word.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
            Self::Critical => "critical",
        }
    }
}

/// The type of a field of an event's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldType {
    /// A string.
    Text,
    /// A string or null.
    MaybeText,
    /// A whole number.
    Number,
    /// A whole number or null.
    MaybeNumber,
    /// True or false.
    Flag,
    /// True, false or null.
    MaybeFlag,
    /// A list of whole numbers.
    Numbers,
    /// An object whose values are strings.
    Texts,
}

/// One line of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KindFacts {
    /// The kind in lower-case words.
    pub word: &'static str,
    /// The usual severity of its events.
    pub severity: Severity,
    /// The names that the original orchestrator has for its events, the usual one first.
    pub originals: &'static [&'static str],
    /// When it happens.
    pub when: &'static str,
    /// One event in a sentence. `{name}` stands for a field.
    pub sentence: &'static str,
    /// The fields of its data.
    pub fields: &'static [(&'static str, FieldType)],
}

macro_rules! kinds {
    ($($kind:ident = $word:literal, $severity:ident, [$($original:literal),*], $when:literal, $sentence:literal,
        { $($field:ident: $of:ident),* })+) => {
        /// The kind of an event. Consumers can filter by it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum EventKind {
            $(#[doc = concat!("`", $word, "`: ", $when, ".")] $kind,)+
        }

        const FACTS: &[KindFacts] = &[$(KindFacts {
            word: $word,
            severity: Severity::$severity,
            originals: &[$($original),*],
            when: $when,
            sentence: $sentence,
            fields: &[$((stringify!($field), FieldType::$of)),*],
        }),+];

        impl EventKind {
            /// All kinds.
            pub const ALL: [Self; FACTS.len()] = [$(Self::$kind),+];
        }
    };
}

kinds! {
    ItemDied = "item_died", Warning, ["TASK_FAILED"], "an item failed permanently",
        "{work_id} failed permanently: {cause}",
        { work_id: Text, task: MaybeText, work_type: Text, cause: Text, dependency: MaybeText, attempts: Number }
    ItemEnded = "item_ended", Info, ["TASK_COMPLETED", "SELFPLAY_COMPLETE", "TRAINING_COMPLETED"], "an item that was added with `notify` ended",
        "{work_id} has ended: {status}",
        { work_id: Text, work_type: Text, status: Text }
    RunSubmitted = "run_submitted", Info, ["TASK_SPAWNED"], "a run was submitted",
        "the {run_kind} {run_id} was submitted",
        { run_id: Text, run_kind: Text }
    RunEnded = "run_ended", Info, ["TASK_COMPLETED", "TASK_FAILED", "EVALUATION_COMPLETED"], "a run ended; a failure is an error",
        "{run_id} has ended: {phase}",
        { run_id: Text, phase: Text, verdict: MaybeText, reason: MaybeText, message: MaybeText }
    RunRetried = "run_retried", Info, [], "failed tasks of a Job run again",
        "{tasks} tasks of {run_id} run again",
        { run_id: Text, tasks: Number }
    RunChanged = "run_changed", Info, [], "a run was suspended, resumed or extended, or got another parallelism or priority",
        "{run_id} has other settings",
        { run_id: Text, suspended: MaybeFlag, parallelism: MaybeNumber, priority: MaybeNumber }
    BudgetReached = "budget_reached", Error, [], "a run, a Training or an Optimization was paused at its budget",
        "{run_id} is paused, since {message}. To go on, raise the limit with `ringrift budget {run_id}`",
        { run_id: Text, message: Text }
    ArrayCancelled = "array_cancelled", Info, [], "the unfinished items of an array were cancelled",
        "{items} items of {array_id} were cancelled",
        { array_id: Text, items: Number }
    PairDiffers = "pair_differs", Warning, [], "a pair that was played twice had different games",
        "pair {index} of {run_id} has other games on {copy_node_id} than on {node_id}",
        { run_id: Text, matchup: Number, index: Number, node_id: Text, copy_node_id: Text }
    RatingsChanged = "ratings_changed", Info, ["ELO_UPDATED"], "a tournament or an import added games to a pool of ratings",
        "the pool {pool} has {games} new games",
        { pool: Text, run_id: MaybeText, games: Number }
    RatingsFull = "ratings_full", Warning, [], "the games of a tournament did not fit in the ratings",
        "{run_id} is not rated: {message}",
        { run_id: Text, message: Text }
    QueueSet = "queue_set", Info, [], "a queue was created or changed",
        "the queue {queue} has new settings",
        { queue: Text, weight: Number, max_running: MaybeNumber, max_queued: MaybeNumber, max_gpu_milli: MaybeNumber, max_priority: MaybeNumber }
    QueueRemoved = "queue_removed", Info, [], "a queue was removed",
        "the queue {queue} was removed",
        { queue: Text }
    AgentOnline = "agent_online", Info, ["HOST_ONLINE"], "an agent joined or returned, with or without slots",
        "{node_id} is online",
        { node_id: Text }
    NodeJoined = "node_joined", Info, ["HOST_ONLINE"], "a node began to offer capacity",
        "{node_id} takes work",
        { node_id: Text }
    NodeGone = "node_gone", Warning, ["NODE_UNHEALTHY"], "a node with claims or capacity is lost",
        "{node_id} is gone, and its {claims} claims have ended",
        { node_id: Text, claims: Number }
    NodeBack = "node_back", Info, ["NODE_RECOVERED"], "a lost node offers capacity again",
        "{node_id} is back",
        { node_id: Text }
    NodeDrained = "node_drained", Info, [], "a node gets no new work",
        "{node_id} is drained: {reason}",
        { node_id: Text, reason: Text }
    NodeResumed = "node_resumed", Info, [], "a drained node gets work again",
        "{node_id} gets work again",
        { node_id: Text }
    GpuIdle = "gpu_idle", Info, [], "a GPU was below 10 % for a minute while no model was trained",
        "{gpu} of {node_id} is idle",
        { node_id: Text, gpu: Text }
    ClusterUnhealthy = "cluster_unhealthy", Critical, ["CLUSTER_UNHEALTHY"], "a voter or a tenth of the nodes has been gone for a minute",
        "{voters_away} voters and {nodes_lost} of {nodes} nodes are gone; work below priority 50 waits",
        { voters_away: Number, nodes_lost: Number, nodes: Number }
    ClusterHealthy = "cluster_healthy", Info, ["CLUSTER_HEALTHY"], "they are back, replaced or given up",
        "the cluster is healthy again",
        {}
    ClusterNamed = "cluster_named", Info, [], "the cluster started, or started again from a backup",
        "the cluster {cluster_id} has started",
        { cluster_id: Text }
    MembersChanged = "members_changed", Info, [], "a member is about to join or leave",
        "the members change",
        { retired_raft_id: MaybeText, automatic: Flag }
    TermBegan = "term_began", Info, ["LEADER_CHANGED"], "a new term began: most likely the leader changed",
        "term {term} has begun",
        { term: Number }
    LeaderElected = "leader_elected", Info, ["LEADER_CHANGED"], "a voter became the leader",
        "{leader_id} leads in term {term}",
        { leader_id: Text, term: Number }
    ElectionReset = "election_reset", Warning, [], "an operator asked the leader to resign",
        "{node_id} was asked to resign",
        { node_id: Text }
    LeaderForced = "leader_forced", Warning, [], "an operator asked the leader to hand over",
        "{node_id} was asked to hand over to {leader_id}",
        { node_id: Text, leader_id: Text }
    ModeChanged = "mode_changed", Warning, [], "the cluster switched its modes, or Bully stepped in or out",
        "the modes are {membership} and {consensus}",
        { phase: MaybeNumber, membership: Text, consensus: Text, fallback: Flag, epoch: Number, cause: Text }
    AccessChanged = "access_changed", Info, [], "a token, an identity or a key began or ended",
        "access has changed: {action}",
        { action: Text, name: MaybeText }
    SwimRecovered = "swim_recovered", Warning, ["SWIM_RECOVERED"], "the failure detector of an agent was broken and runs again",
        "the failure detector of {node_id} runs again",
        { node_id: Text, recoveries: Number }
    CheckoutUpdateBegan = "checkout_update_began", Info, [], "an agent is about to update its git checkout",
        "{node_id} updates its checkout to {new_commit}",
        { node_id: Text, old_commit: Text, new_commit: Text }
    DutyChanged = "duty_changed", Info, ["DAEMON_STATUS_CHANGED"], "the leader's `planner`, `copier` or `archiver` is `failing`, which is an error, or `running` again",
        "the {daemon_type} of {node_id} is {status}",
        { node_id: Text, daemon_type: Text, status: Text, error: MaybeText }
    StepFailed = "step_failed", Error, ["HANDLER_FAILED"], "the leader cannot take the next step of a Training or an Optimization",
        "{run_id} cannot continue: {error}",
        { node_id: Text, run_id: Text, error: Text }
    DataSyncStarted = "data_sync_started", Info, ["DATA_SYNC_STARTED"], "blobs have lost a holder, and are copied",
        "{blobs} blobs need another copy",
        { node_id: Text, blobs: Number }
    DataSyncCompleted = "data_sync_completed", Info, ["DATA_SYNC_COMPLETED"], "they have their copies again",
        "{blobs} blobs have their copies again",
        { node_id: Text, blobs: Number }
    DataAtRisk = "data_at_risk", Warning, [], "needed blobs lack copies, or the backup is overdue; lost blobs are an error",
        "data is at risk: {message}",
        { message: Text, lost: Number, one_copy: Number, exposed: Number, backup_overdue: Flag }
    DataSafe = "data_safe", Info, [], "no data is at risk any more",
        "no data is at risk any more",
        {}
    DataDamaged = "data_damaged", Warning, [], "copies did not match their digests; `place` is `file`, `directory` or `store`",
        "{message}",
        { node_id: Text, place: Text, digest: Text, copies: Number, message: Text }
    LimitNear = "limit_near", Warning, [], "the cluster uses 80 % of one of its limits; all of it is an error",
        "{message}. To make room, {remedy}",
        { limit: Text, used: Number, most: Number, message: Text, remedy: Text }
    CheckpointLost = "checkpoint_lost", Warning, [], "a task starts from an older checkpoint, or from none",
        "{message}",
        { work_id: Text, task: MaybeText, lost: Text, checkpoint: MaybeText, message: Text }
    TrainingChanged = "training_changed", Info, [], "a Training was started, updated, paused or resumed, or it is complete",
        "{training_id} is {phase}",
        { training_id: Text, generation: Number, phase: Text }
    SelfplayComplete = "selfplay_complete", Info, ["SELFPLAY_COMPLETE"], "all shards of a generation are there",
        "{training_id} has the {games} games of g{generation}",
        { training_id: Text, generation: Number, games: Number, positions: Number }
    ShardsReplayed = "shards_replayed", Info, [], "shards were played again",
        "{same} shards of {training_id} g{generation} are the same again, and {other} differ",
        { training_id: Text, generation: Number, same: Number, other: Number }
    TrainingStarted = "training_started", Info, ["TRAINING_STARTED"], "a model is trained",
        "{training_id} trains g{generation}",
        { training_id: Text, generation: Number, manifest: Text }
    TrainingCompleted = "training_completed", Info, ["TRAINING_COMPLETED"], "the model is there",
        "{training_id} has the model g{generation}",
        { training_id: Text, generation: Number, model: Text }
    EvaluationCompleted = "evaluation_completed", Info, ["EVALUATION_COMPLETED"], "its gate has a verdict",
        "{training_id} g{generation} against g{against}: {verdict}",
        { training_id: Text, generation: Number, against: Number, verdict: Text }
    PromotionFailed = "promotion_failed", Info, ["PROMOTION_FAILED"], "the champion stays",
        "{training_id} does not promote g{generation}",
        { training_id: Text, generation: Number }
    ModelPromoted = "model_promoted", Info, [], "a model became champion",
        "the champion of {training_id} is g{generation}",
        { training_id: Text, generation: Number, model: Text }
    ModelRolledBack = "model_rolled_back", Warning, [], "an older model is the champion again",
        "{training_id} has rolled back to g{generation}",
        { training_id: Text, generation: Number, model: Text }
    EloUpdated = "elo_updated", Info, ["ELO_UPDATED"], "a champion has played a rating match against an older one",
        "{training_id} g{generation} has met g{against}",
        { training_id: Text, generation: Number, against: Number, pentanomial: Numbers }
    EloVelocityChanged = "elo_velocity_changed", Info, ["ELO_VELOCITY_CHANGED"], "the champions' rate of Elo gain has changed",
        "{training_id}: {message}",
        { training_id: Text, generation: Number, message: Text, pace: Text, elo: Number, error: Number }
    PlateauDetected = "plateau_detected", Warning, ["PLATEAU_DETECTED"], "the candidates have stopped improving",
        "{training_id}: {message}",
        { training_id: Text, generation: Number, message: Text, remedy: Text, elo_upper: Number }
    ExplorationBoost = "exploration_boost", Info, ["EXPLORATION_BOOST"], "the players explore more",
        "{training_id}: {message}",
        { training_id: Text, generation: Number, message: Text, factor_milli: Number }
    QualityDegraded = "quality_degraded", Warning, ["QUALITY_DEGRADED"], "a generation or the shards of one node are outliers, or a trainer's state is missing",
        "{training_id}: {message}",
        { training_id: Text, generation: Number, message: Text, signal: MaybeText, node_id: MaybeText, replaced: Number }
    TrainingDiverged = "training_diverged", Warning, [], "the loss of a model is not finite, so it is dropped",
        "{training_id}: {message}",
        { training_id: Text, generation: Number, message: Text, champion: Number }
    OptimizationStarted = "optimization_started", Info, [], "an Optimization was started",
        "{optimization_id} has started",
        { optimization_id: Text }
    OptimizationEnded = "optimization_ended", Info, [], "its values have a verdict",
        "{optimization_id} has ended: {verdict}",
        { optimization_id: Text, verdict: Text }
    Note = "note", Info, [], "somebody used `ringrift notify send`; the sender chooses the severity",
        "{title}",
        { event_type: Text, title: Text, message: Text, details: Texts }
    ReceiverFailed = "receiver_failed", Error, [], "a notification target did not accept a message for a day",
        "{receiver} did not get the message for the events {first} to {last}: {error}",
        { receiver: Text, first: Number, last: Number, error: Text }
}

impl EventKind {
    /// Its line of the table.
    #[must_use]
    pub const fn facts(self) -> &'static KindFacts {
        &FACTS[self as usize]
    }

    /// The kind that these words name, in upper or lower case.
    #[must_use]
    pub fn named(words: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.facts().word.eq_ignore_ascii_case(words))
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.facts().word)
    }
}
