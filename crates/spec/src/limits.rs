//! The limits that several parts of the system share, with their reasons. Limits of one shell are in that
//! shell.

use crate::time::Span;

/// A name must fit a Kubernetes label value and a file name with room for a suffix.
pub const NAME_BYTES_MAX: usize = 128;
/// Items of one enqueue or of one planner step. One log entry must stay far below the frame limit.
pub const BATCH_ITEMS_MAX: usize = 1_000;
/// Items of one claim. A worker that claims more than it can run soon starves the others.
pub const CLAIM_ITEMS_MAX: usize = 256;
/// Claims that one heartbeat renews: all that one node can hold.
pub const HEARTBEAT_CLAIMS_MAX: usize = 4_096;
/// Bytes of an idempotency key. The longest key of a run's item fits.
pub const KEY_BYTES_MAX: usize = 256;
/// Bytes of a payload. It travels through the log of every voter, so larger inputs belong in files.
pub const PAYLOAD_BYTES_MAX: usize = 64 * 1024;
/// Bytes of a result that travels through the log. A larger result of a Job's task is stored as a blob.
pub const RESULT_BYTES_MAX: usize = 64 * 1024;
/// Bytes of the line that holds such a larger result. A value of 1 GiB fits in base64.
pub const STORED_RESULT_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
/// Bytes of a stored result that an agent puts into a page. Callers download a larger one, so that agents stay small.
pub const PAGED_RESULT_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Lists and objects inside each other, in JSON that is kept and handed out again inside of other JSON.
/// Many readers, ours too, take no more than 127.
pub const JSON_DEPTH_MAX: usize = 100;
/// Bytes of an error text. It is for people; a longer text is cut.
pub const ERROR_BYTES_MAX: usize = 2 * 1024;
/// Unfinished items. At 1 KiB each they take 1 GiB, the memory that a leader may need.
pub const ITEMS_UNFINISHED_MAX: usize = 1_000_000;
/// Measured memory of one item without its texts: its record and its places in the index.
pub const RECORD_BYTES: u64 = 704;
/// Bytes of unfinished items and of arrays together. Large items reach this gibibyte before they
/// reach [`ITEMS_UNFINISHED_MAX`].
pub const UNFINISHED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Bytes of the completed and cancelled items that are kept, with their results. Dead items have
/// the same bound of their own. The oldest items go first.
pub const FINISHED_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Extra room for follow-up items. The first follow-up takes the place of the item that ended; only
/// further ones need this room. So a full queue still drains.
pub const FOLLOW_UPS_SPARE: usize = 100_000;
/// Extra bytes for such follow-up items, beyond [`UNFINISHED_BYTES_MAX`].
pub const FOLLOW_UP_BYTES_SPARE: u64 = 128 * 1024 * 1024;
/// Completed and cancelled items kept for `/work/history`; the oldest go first.
pub const ITEMS_FINISHED_MAX: usize = 20_000;
/// Dead items kept for redrive; the oldest go first.
pub const ITEMS_DEAD_MAX: usize = 20_000;
/// Idempotency keys of finished items that the machine remembers. The oldest go first.
pub const KEYS_MAX: usize = 1_000_000;
/// Kinds of unfinished items. Two items are of one kind when work type and needs are equal. A claim
/// looks at each kind.
pub const CLASSES_MAX: usize = 4_096;
/// Work types with a metric of their own for the time until the first claim. All further types
/// share one more.
pub const WAIT_TYPES_MAX: usize = 256;
/// Leases, delays and locks that are ended before one command is carried out. A thousand at once
/// must not stall the log; the next command ends the rest.
pub const DUE_PER_COMMAND_MAX: usize = 1_000;
/// Items that one item may wait for.
pub const DEPENDENCIES_MAX: usize = 64;
/// Items that may wait for one item. When it ends, each of them is updated.
pub const DEPENDENTS_MAX: usize = 10_000;
/// Queues of one cluster: one for each tenant.
pub const QUEUES_MAX: usize = 1_024;
/// The largest weight of a queue.
pub const QUEUE_WEIGHT_MAX: u32 = 1_000;
/// Nodes with a reported capacity.
pub const NODES_MAX: usize = 10_000;
/// Runners of one namespace. A tenant can invent runners, and must leave room for those of others.
pub const NAMESPACE_RUNNERS_MAX: usize = 512;
/// Sessions of those runners. The session of a runner that has gone stays for some minutes.
pub const NAMESPACE_SESSIONS_MAX: usize = 4 * NAMESPACE_RUNNERS_MAX;
/// Namespaces whose UID is recorded. Kubernetes itself is tested with as many.
pub const NAMESPACES_MAX: usize = 10_000;
/// Service accounts of one namespace whose tokens work while the controller is away. A namespace has a few, or one for each pool.
pub const NAMESPACE_ACCOUNTS_MAX: usize = 256;
/// GPU devices of one node: a claim looks at each of them.
pub const NODE_GPUS_MAX: u16 = 64;
/// Items of one array.
pub const ARRAY_ITEMS_MAX: u32 = 10_000_000;
/// Arrays with unclaimed or remembered items. The oldest ended one makes room for a new one.
pub const ARRAYS_MAX: usize = 10_000;
/// Items of one array that are held or wait for a retry. Cancelling the array ends all of them in
/// one command.
pub const ARRAY_OUTSTANDING_MAX: u32 = 20_000;
/// Parts into which the unclaimed items of one array may fall when single items are cancelled. For
/// example, cancelling item 5 of 1 to 9 leaves the parts 1 to 4 and 6 to 9. A claim may look at
/// each part.
pub const ARRAY_PARTS_MAX: usize = 1_000;
/// Open sessions: one for each worker of ten thousand nodes, and as many for other clients.
pub const SESSIONS_MAX: usize = 20_000;
/// Replies that one session keeps: the requests that a client may have under way at once.
pub const SESSION_ANSWERS_MAX: usize = 1_024;
/// Replies that all sessions keep together. When they are reached, further requests must wait.
pub const ANSWERS_MAX: usize = 1_000_000;
/// Item numbers in the replies that all sessions keep together. One reply may have a thousand.
pub const ANSWER_IDS_MAX: usize = 4_000_000;
/// Locks that are held at once. Locks are for coordination, not for data.
pub const LOCKS_MAX: usize = 10_000;
/// Owners that wait for one lock. When the lock is freed, each of them is looked at.
pub const LOCK_WAITERS_MAX: usize = 256;
/// Owners that wait for any lock: as many as there may be locks.
pub const LOCK_WAITERS_IN_ALL_MAX: usize = 10_000;
/// Events that are kept. The oldest go first. Events are rare, so a consumer may be away for days.
pub const EVENTS_MAX: usize = 20_000;
/// Events that one cluster can record before another one begins from its backup: a million a second
/// for twelve days. Event numbers stay exact in JSON for thousands of such clusters.
pub const EVENTS_OF_EPOCH: u64 = 1 << 40;
/// Runs that are kept, active and ended ones together. The oldest ended ones go first, but a run
/// stays until its owner knows how it ended.
pub const RUNS_MAX: usize = 10_000;
/// Runs that wait for others. If one fails with all that wait for it, each of them looks at the rest.
pub const RUNS_WAITING_MAX: usize = 1_000;
/// Ids of past runs: those that are no longer kept, and those that were disowned before they were
/// submitted. A run with such an id is refused. A program that was paused for minutes may still
/// submit one, and in that time no cluster ends twice as many runs as it keeps. The oldest ids go
/// first.
pub const PAST_RUNS_MAX: usize = 2 * RUNS_MAX;
/// Pairs or tasks of one run, all match-ups together.
pub const RUN_ITEMS_MAX: u32 = 1_000_000;
/// A node that cannot set up a run or lacks its program tries again after this time. A package index may have been down.
pub const DECLINE_PAUSE: Span = Span::seconds(600);
/// Outstanding items of one run. The end of the run cancels all of them in one command.
pub const RUN_OUTSTANDING_MAX: u32 = 20_000;
/// Tasks of a Job that its planner lets wait, unless they are short or over a thousand run. A run with a single task then
/// comes soon, though another one has a million.
pub const JOB_WAITING_FEW: u64 = 64;
/// Contestants of one run: a round robin of 64 has 2,016 match-ups.
pub const CONTESTANTS_MAX: usize = 64;
/// Players in one game. With more, a lone player rarely wins, and a pair says little.
pub const GAME_PLAYERS_MAX: u8 = 8;
/// Bytes of the results and errors that Jobs keep, and of the specs of runs in pools, all together. Ended runs go first, and
/// a result that still finds no room fails its task. A million results of 200 bytes fit, also into the three
/// quarters that one namespace may fill.
pub const TASK_ENDS_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Bytes of the ended tasks of one Job from which the leader moves its results into blobs, many to each.
pub const RESULTS_PACKED_FROM_BYTES: u64 = 64 * 1024 * 1024;
/// Bytes of the report on one pair, with both games. An agent holds it in memory to pack it.
pub const PAIR_REPORT_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Bytes of one run's games that are not in blobs yet. If they cannot be stored, the run waits here.
pub const UNPACKED_GAMES_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Estimated memory of the end of one task without its text.
pub const TASK_END_BYTES: u64 = 144;
/// Tasks that one request looks at. A caller that wants more asks again from there.
pub const TASKS_SCANNED_MAX: u32 = 20_000;
/// Failures that a run keeps with their texts. Further failures are only counted.
pub const RUN_FAILURES_KEPT: usize = 16;
/// Plays without a score that a run may have before [`SCORELESS_PLAYS_SHARE`] counts. If no node
/// can start a program, its run fails after this many plays, within seconds.
pub const SCORELESS_PLAYS_FREE: u64 = 20;
/// After that, a run may have one play without a score for this many accepted pairs. No contestant
/// is at fault, so such a pair is played again. But if a tenth of all plays is lost, a person must
/// look at the machines.
pub const SCORELESS_PLAYS_SHARE: u64 = 10;
/// Plays without a score after which a run fails when they all gave the same error and no pair has a score
/// yet. That is a wrong engine option or a missing program, so more plays would only repeat it.
pub const SAME_ERROR_PLAYS_MAX: u64 = 4;
/// Attempts of one pair. After the last one the planner enqueues the pair as a new item, since the
/// nodes may have failed and not the pair.
pub const PAIR_ATTEMPTS_MAX: u32 = 3;
/// The shortest time limit of a whole game. Machines are slow at times.
pub const GAME_TIME_MIN: Span = Span::seconds(60);
/// The longest time limit of a whole game, on top of the time on its clocks. The player that used more time
/// loses.
pub const GAME_TIME_MAX: Span = Span::seconds(3 * 3_600);
/// The time that a clock may give one player in a game. A classical time control gives about half of it in 200 moves.
pub const CLOCK_TIME_MAX: Span = Span::seconds(24 * 3_600);
/// The largest factor by which a node stretches or shortens time limits. Machines differ less, so a larger one comes from
/// a wrong reference speed.
pub const CLOCK_SCALE_MAX: u32 = 10;
/// The shortest time that an engine has to start. It may read a hundred megabytes from a cold disk,
/// however fast it must reply later.
pub const HANDSHAKE_TIMEOUT_MIN: Span = Span::seconds(5);
/// An engine has thirty reply timeouts to load its net, up to this time. TensorRT takes minutes to build a plan.
pub const LOAD_TIMEOUT_MAX: Span = Span::seconds(300);
/// Pairs that one process of a chess engine plays. This bounds the effect of an engine that changes with age, such as by a
/// leak of memory.
pub const WARM_PAIRS_MAX: u32 = 20;
/// The shortest reply timeout of an engine. The scheduling tick of an operating system takes up to
/// 10 ms.
pub const REPLY_TIMEOUT_MIN: Span = Span(100);
/// The longest reply timeout. A move that takes an hour belongs to correspondence chess.
pub const REPLY_TIMEOUT_MAX: Span = Span::seconds(3_600);
/// The largest margin on top of the move time. With a larger one the move time would be no limit.
pub const TIME_MARGIN_MAX: Span = Span::seconds(10);
/// Plies that an engine may be asked to search: deeper searches do not end in a lifetime.
pub const DEPTH_MAX: u32 = 245;
/// Options of one engine: its tuned parameters, and 64 others.
pub const ENGINE_OPTIONS_MAX: usize = 1_088;
/// Bytes of the names, commands and options of a run's contestants. Two engines with 1,000 options of 48 bytes fit.
pub const CONTESTANTS_BYTES_MAX: usize = 96 * 1024;
/// Parameters that SPSA tunes. Each pair carries all their values twice.
pub const SPSA_PARAMETERS_MAX: usize = 1_024;
/// Parameters that CMA-ES tunes. Its state grows with their square.
pub const CMA_PARAMETERS_MAX: usize = 64;
/// Words of an engine's command; further settings are options. The API server adds up the bytes of all
/// contestants, and refuses a rule that might have to add up more.
pub const ENGINE_WORDS_MAX: usize = 64;
/// Bytes of an engine's argument or of an option's value. A path is not longer.
pub const ENGINE_WORD_BYTES_MAX: usize = 4 * 1024;
/// Plies of an opening without a book. Each side moves at most nine pieces, each of them once.
pub const OPENING_PLIES_MAX: u16 = 18;
/// Positions that a spec lists itself. Each replica keeps them as long as the run, so a larger book is a blob.
pub const OPENINGS_MAX: usize = 10_000;
/// Bytes of a stored book: about 15 million positions. It is prepared in memory.
pub const BOOK_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Words of a run's contestants that are pinned, as files or as plain text: 16 for each of 64 contestants.
pub const PINS_MAX: usize = 1_024;
/// Bytes of the longest position: every piece alone, all castling rights, an en passant square and both counters.
pub const POSITION_BYTES_MAX: usize = 91;
/// Plies of a game. No chess game between engines needs more.
pub const PLIES_MAX: u16 = 2_000;
/// Elo difference that a test may ask for, in thousandths. Beyond it the expected score is above
/// 0.997.
pub const ELO_MILLI_MAX: i32 = 1_000_000;
/// Bytes of the public keys that sign the tokens of pods. An RSA key takes about 450, and a cluster has a few.
pub const POD_KEYS_BYTES_MAX: usize = 32 * 1024;
/// Bytes of a pool's name in its namespace. The names of its runners hold it beside the namespace and their own.
pub const POOL_NAME_BYTES_MAX: usize = 40;
/// Capabilities and labels of one item or claimer.
pub const NEEDS_MAX: usize = 32;
/// Folders that a node can say it lacks, beside its own capabilities. A node that meets tasks of still more folders
/// rests between them.
pub const FOLDERS_LACKING_MAX: usize = 256;
/// The most urgent priority; 0 is the least.
pub const PRIORITY_MAX: u8 = 100;
/// Bytes in the path of the folder that a task runs in. Linux takes no longer path.
pub const FOLDER_BYTES_MAX: usize = 4_095;
/// Bytes of a setup command. It travels with each task; a longer script belongs in the uploaded directory.
pub const SETUP_BYTES_MAX: usize = 16 * 1024;
/// Output patterns of one run. They travel with each task, and one can match many files.
pub const OUTPUT_PATTERNS_MAX: usize = 64;
/// Bytes of one output pattern: four file names of the greatest length.
pub const OUTPUT_PATTERN_BYTES_MAX: usize = 1_024;
/// Time between SIGTERM and SIGKILL that a run may ask for. A drain waits this long for a task.
pub const TASK_GRACE_MAX: Span = Span::seconds(3_600);
/// Time between SIGTERM and SIGKILL for an evicted task without `--grace`: the shortest usual spot notice.
pub const EVICTION_GRACE: Span = Span::seconds(30);
/// Processes of one training step: one for each partition of a machine with eight GPUs of eight partitions.
pub const RANKS_MAX: u32 = 64;
/// A task with `--on-disconnect continue` is stopped after this time without contact, since its cluster may be gone.
pub const DISCONNECTED_MAX: Span = Span::seconds(3_600);
/// Bytes in the names and values of a Job's parameters that the run itself holds. A larger table is stored in blobs.
pub const PARAMETERS_BYTES_MAX: usize = 512 * 1024;
/// Bytes of a Job's table as JSON lines. The leader reads all of it when the Job is submitted.
pub const TABLE_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Bytes of one row as JSON. A worker holds hundreds; a larger value belongs in a blob that the row refers to.
pub const ROW_BYTES_MAX: usize = 512 * 1024;
/// Blobs that hold the rows of one Job. The run lists them.
pub const TABLE_BLOBS_MAX: usize = 1_000;
/// Different references to data in those rows. One log entry holds them.
pub const TABLE_REFERENCES_MAX: usize = 20_000;
/// Arguments and environment entries of one task, each.
pub const TASK_WORDS_MAX: usize = 256;

/// Backups that a cluster remembers as its own: more than `--backups-kept` allows. It forgets the oldest.
pub const OWN_BACKUPS_MAX: usize = 100_000;
/// Blobs of the catalog: those of twenty Trainings that have run for a month. Each takes up to 1 KiB in each replica.
pub const BLOBS_MAX: usize = 1_000_000;
/// Digests in one request of a node that compares its disk with the catalog. They take 7 MiB.
pub const BLOBS_COMPARED_MAX: usize = 100_000;
/// Earlier clusters that a restored one remembers, to find their blobs and backups in the object store.
pub const CLUSTER_ANCESTORS_MAX: usize = 1_000;
/// Tasks with a checkpoint. A task gives its place up when it succeeds or its run is forgotten.
pub const CHECKPOINTS_MAX: usize = 20_000;
/// Uploads whose directory and commit are remembered for runs to come. The oldest goes first.
pub const SOURCES_MAX: usize = 4_096;
/// Bytes of such a record: a long path, and a revision for each contestant.
pub const SOURCE_BYTES_MAX: usize = 16 * 1024;
/// Bytes of one recorded environment: about 3,500 packages.
pub const ENVIRONMENT_BYTES_MAX: usize = 256 * 1024;
/// Bytes of the distinct environments of all kept runs: about 4,000 with 200 packages each.
pub const ENVIRONMENTS_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Snapshots, and distinct environments, that one run remembers. The oldest goes first.
pub const PROVENANCE_ENTRIES_MAX: usize = 256;
/// Failed tasks of one run whose files are kept. If more fail, they usually have one cause.
pub const FAILED_OUTPUTS_MAX: usize = 10_000;
/// The newest checkpoints that a task keeps. Each takes room on two nodes.
pub const CHECKPOINTS_KEPT: usize = 3;
/// A task waits this long for the absent holders of its checkpoint: enough for a reboot, or a short network outage.
pub const CHECKPOINT_WAIT: Span = Span::seconds(600);
/// Stored logs of failed and evicted attempts; the oldest go first. Each takes one or two blobs.
pub const LOG_COPIES_MAX: usize = 2_000;
/// Bytes of those logs. They all lie on a voter, whose disk may be small.
pub const LOG_COPIES_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Items whose interrupted starts are counted, in about 5 MiB. Ended ones are forgotten first.
pub const INTERRUPTED_ITEMS_MAX: usize = 100_000;
/// Parts of all blobs together; a part counts once for each blob that retains it. They take about 200 MiB in each replica.
pub const BLOB_PARTS_MAX: usize = 5_000_000;
/// Blobs that the tokens of one queue may have uploaded, so that one queue cannot fill the catalog.
pub const QUEUE_UPLOADS_MAX: usize = 20_000;
/// Bytes that the tokens of one queue may have uploaded, unless `ringrift data quota` sets another amount.
pub const QUEUE_UPLOAD_BYTES_DEFAULT: u64 = 10 * 1024 * 1024 * 1024;
/// Nodes that must have a blob before its task counts as done. So no single machine takes games with it.
pub const COPIES_MIN: usize = 2;
/// Holders that the catalog names for one blob. Further nodes may have a copy, and are not asked for it.
pub const HOLDERS_MAX: usize = 8;
/// A blob that no run, Training or name needs is kept for this time. Its task has yet to report it.
pub const BLOB_GRACE: Span = Span::seconds(600);
/// Trainings that are kept. They stay until a person forgets them.
pub const TRAININGS_MAX: usize = 100;
/// Generations of one Training. Each keeps a record of about 500 bytes.
pub const GENERATIONS_MAX: u32 = 10_000;
/// Outputs of one Job, and shards in the runs that one Training keeps. One of them must not fill the catalog.
pub const OUTPUTS_MAX: u32 = 50_000;
/// Shards of older generations in a window, for the same reason. A Training can begin with as many.
pub const WINDOW_SHARDS_MAX: usize = 50_000;
/// Models that one streamed shard names. A game seldom outlasts more than a few champions.
pub const SHARD_MODELS_MAX: usize = 256;
/// Pairs of one task of a Training's matches. Their scores must fit into one result.
pub const BATCH_PAIRS_MAX: u32 = 512;
/// Diverged models that a Training drops by itself before it pauses. More of them have a lasting cause.
pub const DIVERGENCES_MAX: usize = 5;
/// Curves of one training step, so that they fit into about a megabyte.
pub const CURVES_MAX: usize = 64;
/// Points of such a curve: about one for each pixel. Neighboring steps are averaged.
pub const CURVE_POINTS_MAX: usize = 512;
/// The end of a trainer's file of curves that is read, again for each viewer.
pub const CURVES_FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;
/// The newest generations whose curves are kept.
pub const CURVES_GENERATIONS_MAX: usize = 256;
/// Generations that may be played beyond the last verdict. More would fill the disks with games of an old champion.
pub const GENERATIONS_AHEAD_MAX: u32 = 64;
/// A Training keeps the runs of so many generations, for their output and their games. It keeps as many models that were
/// never champion.
pub const GENERATIONS_RECENT: u32 = 16;
/// Orders to drop or replace games in one Training. Each stays in its history.
pub const REMOVALS_MAX: usize = 1_000;
/// Changes of the champion by hand in one Training. Each stays in its history.
pub const CROWNS_BY_HAND_MAX: usize = 1_000;
/// Updates of one Training. Each keeps the spec that it replaced.
pub const REVISIONS_MAX: usize = 1_000;
/// Bytes of those specs as JSON. Only a spec with a long list of openings reaches this first.
pub const REVISIONS_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of a Training's settings as JSON. They travel with each task; larger ones belong in the uploaded directory.
pub const SETTINGS_BYTES_MAX: usize = 16 * 1024;
/// Metrics of the players or of the trainer in one generation. One log entry holds them.
pub const METRICS_MAX: usize = 1_000;
/// Metrics of all generations of one Training, in about 80 MiB of each replica.
pub const TRAINING_METRICS_MAX: usize = 1_000_000;
/// Optimizations that are kept. They stay until a person forgets them. Each has up to 1 MB beside its book.
pub const OPTIMIZATIONS_MAX: usize = 100;
/// Duels in one generation of an Optimization. They are the match-ups of one run.
pub const DUELS_MAX: u32 = 256;
/// Bytes of all their contestants as JSON. One log entry holds them.
pub const DUELS_BYTES_MAX: usize = 6 << 20;
/// An Optimization tries a failed run again after this time. One bad node may fail any of its thousands of generations.
pub const OPTIMIZATION_RETRY_PAUSE: Span = Span::seconds(60);
/// A trainer waits so long for its lost state, which lets a machine reboot.
pub const TRAINER_STATE_WAIT: Span = Span::seconds(600);
/// The archive of a Training waits so long for a lost blob, and then records it as lost.
pub const ARCHIVE_LOSS_WAIT: Span = Span::seconds(86_400);
/// A Training tries a failed run again after this time.
pub const TRAINING_RETRY_PAUSE: Span = Span::seconds(1_800);

/// Raft ids of removed members, which must not return. One a day fills this in more than a century.
pub const MEMBERS_RETIRED_MAX: usize = 65_536;

/// Ended runs are kept for this time with their results, unless their owner has yet to learn of the end.
pub const RUN_KEPT: Span = Span::seconds(30 * 24 * 3_600);
/// Dead items are kept for this time, so that they can be redriven.
pub const DEAD_KEPT: Span = Span::seconds(14 * 24 * 3_600);
/// For each such period that an item waits, its priority rises by ten. So no item starves.
pub const AGING_STEP: Span = Span::seconds(300);
/// Number of priorities in one band. Inside a band queues share by weight.
pub const BAND_WIDTH: u8 = 10;
/// Nodes reserved for one item. Each of them leaves resources idle.
pub const RESERVED_NODES_MAX: usize = 3;
/// Time after which an item may reserve one more node, since the tasks on the others may run for days.
pub const RESERVATION_PATIENCE: Span = Span::seconds(300);
/// Only the first items of one kind and priority can reserve nodes, since a claim reads past those that have one.
pub const RESERVATION_DEPTH: usize = 32;
/// Half-life of the service that a queue has received. For about this time a queue that was idle
/// goes before the others.
pub const SERVICE_HALF_LIFE: Span = Span::seconds(2);
/// A session ends when its client was silent for this time. No client retries for longer.
pub const SESSION_TTL: Span = Span::seconds(600);
/// The shortest lease. A busy worker cannot renew a shorter one in time.
pub const LEASE_MIN: Span = Span::seconds(1);
/// The longest lease. A node that is silent for longer must count as dead.
pub const LEASE_MAX: Span = Span::seconds(3_600);
/// The lease of a claim that names none.
pub const LEASE_DEFAULT: Span = Span::seconds(30);
/// Longest time for which tasks outlive their agent: half of a lease is certain to be left.
pub const RESTARTS_WITHIN_MAX: Span = Span(LEASE_DEFAULT.0 / 2);
/// The shortest time to live of a lock.
pub const LOCK_TTL_MIN: Span = Span(100);
/// The longest time to live of a lock. Its owner can renew it.
pub const LOCK_TTL_MAX: Span = Span::seconds(24 * 3_600);
/// The shortest wait for a lock.
pub const LOCK_WAIT_MIN: Span = Span(1);
/// The longest wait for a lock. An owner that wants to wait longer asks again, which shows that it
/// is alive.
pub const LOCK_WAIT_MAX: Span = Span::seconds(300);
/// A program is asked to end when a tenth of its time is left, but at most this long before the end. It has three
/// quarters of that to end by itself, and is then killed.
pub const TIMEOUT_LEAD_MAX: Span = Span::seconds(4);
/// Time that a holder has to stop a cancelled item: three seconds for the process to end by itself,
/// and then the kill. Until then the item keeps its devices.
pub const STOP_TIME: Span = Span::seconds(5);
/// How far one command may move replicated time beyond the leader's monotonic clock.
pub const CLOCK_STEP_MAX: Span = Span(500);
/// Attempts of an item that names no number.
pub const ATTEMPTS_DEFAULT: u32 = 3;
/// The most attempts that an item may ask for.
pub const ATTEMPTS_MAX: u32 = 100;
/// An item fails after it lost this many nodes. Outside of runs, only losses before its start count.
/// Twenty nodes do not fail by chance.
pub const CLAIMS_LOST_MAX: u32 = 20;
/// First delay before a retry.
pub const BACKOFF_BASE: Span = Span::seconds(1);
/// Longest delay before a retry.
pub const BACKOFF_CAP: Span = Span::seconds(300);
/// After this many doublings the delay before a retry has reached its cap.
pub const BACKOFF_DOUBLINGS_MAX: u32 = 16;
/// Time limit of an attempt when its item names none.
pub const ATTEMPT_TIMEOUT_DEFAULT: Span = Span::seconds(3_600);
/// The longest time limit of an attempt: a training run of a month.
pub const ATTEMPT_TIMEOUT_MAX: Span = Span::seconds(31 * 24 * 3_600);
/// The longest time that an item may have until its first claim, or until its end.
pub const DEADLINE_MAX: Span = Span::seconds(366 * 24 * 3_600);
/// The longest delay of a new item.
pub const DELAY_MAX: Span = Span::seconds(366 * 24 * 3_600);

/// The largest price, cost or number of hours. In billionths it fits 64 bits.
pub const AMOUNT_MAX: u32 = 1_000_000_000;
/// A GPU that works for less of the time counts as idle.
pub const GPU_BUSY_PERCENT_MIN: u8 = 10;
/// Rows of usage on the days before today, for runs and nodes together: a year of 130 a day, in about 15 MB. Beyond it, the
/// oldest days keep only their sums by queue, namespace and submitter.
pub const USAGE_ROWS_MAX: usize = 50_000;
/// Runs, and also nodes, that get a row of usage on one day. Further ones count without their names.
pub const USAGE_ROWS_OF_DAY_MAX: usize = 5_000;
/// Runs, and also idle tasks, in one report of a node. Further runs go into its next report.
pub const USAGE_REPORT_ROWS_MAX: usize = 256;
/// The stay of a node counts for this long after its last report: twice the time between the reports of an idle node.
pub const USAGE_SILENCE_MAX: Span = Span::seconds(120);
/// Claims count through a time without a leader up to this length. In a longer one, most tasks stop for want of a lease.
pub const USAGE_GAP_MAX: Span = Span::seconds(30);
/// The longest outage for which a node's stay counts afterwards. It bounds the days that one report changes.
pub const USAGE_OUTAGE_MAX: Span = Span::seconds(31 * 24 * 3_600);

/// Tokens at once: a few for each person of a large team, and the join tokens of an hour.
pub const TOKENS_MAX: usize = 4_096;
/// The time for which a join token is valid, unless its maker names another. A rented machine takes minutes to start.
pub const JOIN_TOKEN_LIFE: Span = Span::seconds(3_600);
/// Identities of nodes at once: twice the largest cluster, since that of a lost node stays for a day.
pub const IDENTITIES_MAX: usize = 20_000;
/// The time for which the certificate of a node is valid, so a stolen key of a lost node ends by itself.
pub const IDENTITY_LIFE: Span = Span::seconds(24 * 3_600);

const _: () = assert!(LEASE_MIN.0 < LEASE_DEFAULT.0 && LEASE_DEFAULT.0 < LEASE_MAX.0);
const _: () = assert!(CLAIM_ITEMS_MAX <= HEARTBEAT_CLAIMS_MAX);
const _: () = assert!(PRIORITY_MAX.is_multiple_of(BAND_WIDTH));
const _: () = assert!(ARRAY_OUTSTANDING_MAX as usize <= ITEMS_FINISHED_MAX);
const _: () = assert!(ITEMS_UNFINISHED_MAX as u64 * RECORD_BYTES <= UNFINISHED_BYTES_MAX);
const _: () = assert!(SERVICE_HALF_LIFE.0 > 0 && AGING_STEP.0 > 0);
const _: () = assert!(LOCK_WAIT_MIN.0 < LOCK_WAIT_MAX.0);
const _: () = assert!(LOCK_WAITERS_MAX <= LOCK_WAITERS_IN_ALL_MAX);
const _: () = assert!(LOCK_TTL_MIN.0 < LOCK_TTL_MAX.0);
const _: () = assert!(ATTEMPT_TIMEOUT_DEFAULT.0 <= ATTEMPT_TIMEOUT_MAX.0);
const _: () = assert!(RUN_OUTSTANDING_MAX as usize <= ITEMS_FINISHED_MAX);
const _: () = assert!(KEY_BYTES_MAX >= NAME_BYTES_MAX + 32);
const _: () = assert!(ATTEMPTS_DEFAULT <= ATTEMPTS_MAX);
const _: () = assert!(PAIR_ATTEMPTS_MAX <= ATTEMPTS_MAX);
const _: () = assert!(GAME_TIME_MIN.0 < GAME_TIME_MAX.0);
const _: () = assert!(REPLY_TIMEOUT_MIN.0 < REPLY_TIMEOUT_MAX.0);
const _: () = assert!(CONTESTANTS_MAX * (CONTESTANTS_MAX - 1) / 2 <= u16::MAX as usize);
