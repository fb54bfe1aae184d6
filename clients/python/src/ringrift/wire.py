"""Types of requests and replies. make_types.py writes this file; do not edit it."""

from __future__ import annotations

from typing import Any, Dict, List, Literal, Optional, TypedDict, Union


class LedgerPair(TypedDict):
    index: int
    matchup: int
    moves_hashes: List[str]
    node: str
    scores: List[float]
    work_id: str


class _LedgerPage(TypedDict):
    pairs: List[LedgerPair]
    run_id: str


class LedgerPage(_LedgerPage, total=False):
    next_offset: Optional[int]


class PriorityReply(TypedDict):
    priority: float


class GitState(TypedDict):
    commit: str
    dirty: bool


class _SnapshotSource(TypedDict):
    directory: str


class SnapshotSource(_SnapshotSource, total=False):
    describe: Optional[str]
    git: Optional[GitState]
    revisions: Dict[str, str]
    times: Optional[str]


class _CodeStatus(TypedDict):
    snapshot: str


class CodeStatus(_CodeStatus, total=False):
    source: Optional[SnapshotSource]


class _Environment(TypedDict):
    gpus: List[str]
    packages: Dict[str, str]


class Environment(_Environment, total=False):
    driver: Optional[str]
    python: Optional[str]


class _NodeEnvironment(TypedDict):
    environment: Environment
    nodes: List[str]


class NodeEnvironment(_NodeEnvironment, total=False):
    git: Optional[GitState]
    image: Optional[str]
    snapshot: Optional[str]


class Provenance(TypedDict):
    code: List[CodeStatus]
    environments: List[NodeEnvironment]
    run_id: str
    spec: Dict[str, str]


class _ReceiverStatus(TypedDict):
    is_quiet: bool
    kind: str
    name: str
    severity: str
    waiting: int


class ReceiverStatus(_ReceiverStatus, total=False):
    delivered_at: Optional[float]
    error: Optional[str]
    retry_seconds: Optional[float]


class Receivers(TypedDict):
    quiet_seconds: float
    receivers: List[ReceiverStatus]


class _TaskResult(TypedDict):
    index: int
    result: Any


class TaskResult(_TaskResult, total=False):
    blob: Optional[str]
    parameters: Dict[str, Any]


class _ResultPage(TypedDict):
    results: List[TaskResult]
    run_id: str


class ResultPage(_ResultPage, total=False):
    next_offset: Optional[int]
    parameters: List[str]


class Retried(TypedDict):
    run_id: str
    tasks: int


class RetryTasks(TypedDict, total=False):
    checkpoint: Optional[str]
    index: Optional[int]
    lost: bool
    upload: Optional[str]


class Budget(TypedDict, total=False):
    cost: Optional[float]
    gpu_hours: Optional[float]


class BudgetStatus(TypedDict):
    cost: float
    exhausted: bool
    gpu_hours: float
    limits: Budget


class Bench(TypedDict):
    expected: bool
    nodes: int


class _FileDigest(TypedDict):
    digest: str
    name: str


class FileDigest(_FileDigest, total=False):
    architecture: Optional[str]


class _ContestantBuild(TypedDict):
    command: str
    files: List[FileDigest]
    limit: str
    name: str
    options: str


class ContestantBuild(_ContestantBuild, total=False):
    bench: Optional[Bench]


class _Builds(TypedDict):
    contestants: List[ContestantBuild]


class Builds(_Builds, total=False):
    left_out: Dict[str, str]


class ComparedPairs(TypedDict):
    other: int
    same: int


class FailureStatus(TypedDict):
    error: str
    index: int
    matchup: int


RunKind = Literal["job", "gauntlet", "tournament", "training", "optimization"]


Decision = Literal["accept_h1", "accept_h0", "inconclusive"]


class Faults(TypedDict):
    crashes: int
    hangs: int
    illegal_moves: int
    time_losses: int


class _MatchupStatus(TypedDict):
    contestants: List[str]
    draws: int
    losses: int
    pairs_done: int
    pairs_max: int
    pairs_used: int
    pentanomial: List[int]
    score: float
    wins: int


class MatchupStatus(_MatchupStatus, total=False):
    decision: Optional[Decision]
    elo: Optional[float]
    elo_lower: Optional[float]
    elo_upper: Optional[float]
    faults: List[Faults]
    llr: Optional[float]
    llr_bounds: Optional[List[float]]
    los: Optional[float]
    pairs_expected: Optional[int]


class OpeningsStatus(TypedDict):
    available: int
    seed: int
    used: int


Phase = Literal["active", "succeeded", "failed", "cancelled"]


RunFailure = Literal["TasksFailed", "PairUnplayable", "DependencyFailed", "NeedsAttention"]


class Resources(TypedDict, total=False):
    cpu: float
    disk_free_mib: int
    gpu_memory_mib: int
    gpus: float
    memory_mib: int
    stay_seconds: int


class _Standing(TypedDict):
    draws: int
    games: int
    losses: int
    name: str
    points: float
    wins: int


class Standing(_Standing, total=False):
    elo: Optional[float]
    elo_lower: Optional[float]
    elo_upper: Optional[float]
    place: Optional[int]


Verdict = Literal["promote", "reject", "inconclusive"]


PendingReason = Literal[
    "delayed",
    "suspended",
    "after_run",
    "dependencies",
    "group_busy",
    "setting_up",
    "queue_full",
    "queue_max_running",
    "queue_max_gpu",
    "no_node_large_enough",
    "no_capable_node",
    "no_folder",
    "runners",
    "drained",
    "no_room",
    "array_full",
    "full",
    "too_heavy",
    "in_line",
    "no_claimer",
    "cluster_unhealthy",
    "deadlock",
]


class _Pending(TypedDict):
    message: str
    reason: PendingReason


class Pending(_Pending, total=False):
    about: Optional[str]
    numbers: Dict[str, int]


class _RunStatus(TypedDict):
    done: int
    failed: int
    kind: RunKind
    log_index: int
    message: str
    phase: Phase
    queue: str
    run_id: str
    running: int
    submitted_at: float
    total: int
    version: int


class RunStatus(_RunStatus, total=False):
    budget: Optional[BudgetStatus]
    builds: Optional[Builds]
    command: Optional[str]
    compared: Optional[ComparedPairs]
    cwd: Optional[str]
    declined: Optional[str]
    ended_at: Optional[float]
    failures: List[FailureStatus]
    images: List[str]
    left_out: List[str]
    matchups: List[MatchupStatus]
    openings: Optional[OpeningsStatus]
    output: List[str]
    parallelism: int
    pool: Optional[str]
    priority: int
    queue_full: bool
    reason: Optional[RunFailure]
    resources: Resources
    results: Dict[str, str]
    setup: Optional[str]
    standings: List[Standing]
    submitted_by: Optional[str]
    suspended: bool
    upload: Optional[str]
    verdict: Optional[Verdict]
    waits: List[Pending]
    warnings: List[str]
    without_image: List[str]


SessionStatus = Literal["open", "closed"]


class Session(TypedDict):
    session_id: str
    status: SessionStatus


class _ProgramBuild(TypedDict):
    version: str


class ProgramBuild(_ProgramBuild, total=False):
    commit: Optional[str]
    format: Optional[int]


class Circuit(TypedDict):
    failures: int
    open: bool


class HttpSection(TypedDict):
    circuits: Dict[str, Circuit]
    heartbeat_interval: float
    heartbeats_received: int
    heartbeats_sent: int
    peer_timeout: float
    sends_heartbeats: bool


class LowDisk(TypedDict):
    free_bytes: int
    node_id: str


class LimitUser(TypedDict):
    name: str
    used: int


class _NearLimit(TypedDict):
    limit: str
    message: str
    most: int
    reached: bool
    remedy: str
    used: int


class NearLimit(_NearLimit, total=False):
    users: List[LimitUser]


Role = Literal["leader", "follower", "candidate", "learner", "stopped", "client"]


ConsensusMode = Literal["bully", "raft", "hybrid"]


MembershipMode = Literal["http", "swim", "hybrid"]


class ModeWish(TypedDict, total=False):
    consensus: Optional[ConsensusMode]
    membership: Optional[MembershipMode]


class _NodeFacts(TypedDict):
    age_seconds: float
    measured_at: float
    role: Role
    settings_hash: str
    slots: int
    version: str


class NodeFacts(_NodeFacts, total=False):
    build: Optional[ProgramBuild]
    clock_skew_seconds: Optional[int]
    disk_percent: Optional[int]
    gpus: Optional[Dict[str, int]]
    load: Optional[float]
    memory_percent: Optional[int]
    wish: ModeWish


PeerLink = Literal["udp", "tcp", "heartbeats", "relay"]


PeerState = Literal["alive", "suspected", "failed", "unknown"]


class _Peer(TypedDict):
    http_address: str
    state: PeerState
    swim_address: str


class Peer(_Peer, total=False):
    facts: Optional[NodeFacts]
    link: Optional[PeerLink]
    raft_address: Optional[str]


class HybridStatus(TypedDict):
    raft_fallback_active: bool
    swim_fallback_active: bool


class _RaftSection(TypedDict):
    available: bool
    enabled: bool
    initialized: bool
    is_leader: bool
    pending_jobs: int
    work_queue_size: int


class RaftSection(_RaftSection, total=False):
    leader_address: Optional[str]


class SwimSection(TypedDict):
    alive_count: int
    available: bool
    enabled: bool
    failed_count: int
    started: bool
    suspected_count: int


class _SwimRaft(TypedDict):
    consensus_mode: ConsensusMode
    hybrid_status: HybridStatus
    membership_mode: MembershipMode
    raft: RaftSection
    swim: SwimSection


class SwimRaft(_SwimRaft, total=False):
    differing: List[str]
    phase: Optional[int]


class _Status(TypedDict):
    alive_peers: int
    local_jobs: int
    node_id: str
    peers: Dict[str, Peer]
    role: Role
    swim_raft: SwimRaft
    uptime_seconds: float
    version: str
    voter_node_ids: List[str]
    voter_quorum_ok: bool
    voter_quorum_size: int
    voters_alive: int


class Status(_Status, total=False):
    build: Optional[ProgramBuild]
    data_at_risk: Optional[str]
    format: Optional[int]
    http: HttpSection
    joining: Optional[str]
    leader_id: Optional[str]
    learner_node_ids: Optional[List[str]]
    low_disks: List[LowDisk]
    near_limits: List[NearLimit]
    problem: Optional[str]
    refuses_new_work: Optional[str]
    warnings: List[str]


Disconnect = Literal["stop", "continue"]


Sigterm = Literal["all", "main"]


class _JobSpec(TypedDict):
    argv: List[str]


class JobSpec(_JobSpec, total=False):
    completions: int
    cwd: Optional[str]
    each: List[Dict[str, Any]]
    each_blobs: List[str]
    env: Dict[str, str]
    grace_seconds: Optional[int]
    labels: Dict[str, str]
    max_attempts: int
    max_failures: Optional[int]
    on_disconnect: Optional[Disconnect]
    output: List[str]
    parallelism: int
    persistent: bool
    priority: int
    resources: Resources
    retry_on: List[str]
    setup: Optional[str]
    sigterm: Optional[Sigterm]
    task_deadline_seconds: Optional[int]
    timeout_seconds: int
    upload: Optional[str]


class LimitNodes(TypedDict):
    nodes: int


class LimitDepth(TypedDict):
    depth: int


class LimitMovetimeMs(TypedDict):
    movetime_ms: int


class LimitClock(TypedDict):
    clock: Dict[str, Any]


Limit = Union[LimitNodes, LimitDepth, LimitMovetimeMs, LimitClock]


class _Contestant(TypedDict):
    argv: List[str]
    limit: Limit
    name: str


class Contestant(_Contestant, total=False):
    options: Union[Dict[str, str], List[Dict[str, Any]]]


class _DrawRule(TypedDict):
    move_count: int
    score: int


class DrawRule(_DrawRule, total=False):
    move_number: int


class _ResignRule(TypedDict):
    move_count: int
    score: int


class ResignRule(_ResignRule, total=False):
    two_sided: bool


Variant = Literal["standard", "chess960"]


class Rules(TypedDict, total=False):
    draw: Optional[DrawRule]
    keep_engines: Optional[int]
    log_dialogue: bool
    pgn_nodes: bool
    resign: Optional[ResignRule]
    scale_nps: Optional[int]
    variant: Variant


class _GameRunner(TypedDict):
    argv: List[str]


class GameRunner(_GameRunner, total=False):
    openings: int


class Play(TypedDict, total=False):
    bench: Optional[Dict[str, int]]
    book: Optional[str]
    cwd: Optional[str]
    env: Dict[str, str]
    labels: Dict[str, str]
    opening_plies: int
    openings: List[str]
    output: List[str]
    players: Optional[int]
    plies_max: int
    priority: int
    reply_timeout_seconds: int
    rules: Rules
    runner: Optional[GameRunner]
    seed: Optional[int]
    setup: Optional[str]
    time_margin_ms: int
    unpinned: List[str]
    upload: Optional[str]
    window: int


class Hypotheses(TypedDict):
    elo0_milli: int
    elo1_milli: int


Model = Literal["normalized", "logistic"]


class Stop(TypedDict, total=False):
    alpha_ppm: int
    baselines: Dict[str, Hypotheses]
    beta_ppm: int
    elo0_milli: int
    elo1_milli: int
    model: Model
    pairs_max: int
    pairs_min: Optional[int]


class _GauntletSpec(TypedDict):
    baselines: List[Contestant]
    candidate: Contestant


class GauntletSpec(_GauntletSpec, total=False):
    play: Play
    resources: Resources
    stop: Stop


class _TournamentSpec(TypedDict):
    contestants: List[Contestant]


class TournamentSpec(_TournamentSpec, total=False):
    gauntlet: bool
    pairs: int
    play: Play
    resources: Resources


GateMode = Literal["better", "not_worse", "none"]


class _Gate(TypedDict):
    limit: Limit


class Gate(_Gate, total=False):
    argv: List[str]
    batch_pairs: Optional[int]
    env: Dict[str, str]
    labels: Dict[str, str]
    mode: GateMode
    options: Union[Dict[str, str], List[Dict[str, Any]]]
    play: Play
    resources: Resources
    stop: Stop
    timeout_seconds: Optional[int]


class _GenerationSize(TypedDict):
    games: int


class GenerationSize(_GenerationSize, total=False):
    games_per_shard: Optional[int]


class _Fork(TypedDict):
    training: str


class Fork(_Fork, total=False):
    generation: Optional[int]
    play_on: bool


class _Program(TypedDict):
    argv: List[str]


class Program(_Program, total=False):
    env: Dict[str, str]
    labels: Dict[str, str]
    max_attempts: int
    parallelism: Optional[int]
    persistent: bool
    processes: Optional[int]
    resources: Resources
    state: bool
    stream: bool
    timeout_seconds: Optional[int]


class InitialModel(TypedDict, total=False):
    fork: Optional[Fork]
    games: List[str]
    games_list: Optional[str]
    model: Optional[str]
    positions: Optional[int]
    positions_before: Optional[int]
    program: Optional[Program]
    state: Optional[str]


class League(TypedDict, total=False):
    baselines: Dict[str, int]
    champion: int
    earlier: int
    prioritized: bool
    size: int


OnDivergence = Literal["pause", "rollback", "continue"]


class Learning(TypedDict, total=False):
    loss: Optional[str]
    on_divergence: Optional[OnDivergence]
    positions_min: Optional[int]
    restart_after: int
    reuse_milli: int


TrainingOrder = Literal["lockstep", "free"]


class _RatingBaseline(TypedDict):
    name: str


class RatingBaseline(_RatingBaseline, total=False):
    argv: List[str]
    limit: Optional[Limit]
    options: Union[Dict[str, str], List[Dict[str, Any]]]


class RatingSpec(TypedDict, total=False):
    back: List[int]
    baselines: List[RatingBaseline]
    pairs: int


class PaceSpec(TypedDict, total=False):
    elo_fast: int
    elo_slow: int
    generations: int


class PlateauSpec(TypedDict, total=False):
    candidates: int
    elo_max: int


class RollbackSpec(TypedDict, total=False):
    elo_drop: int
    per_day_max: int


class React(TypedDict, total=False):
    audit_ppm: int
    pace: Optional[PaceSpec]
    plateau: Optional[PlateauSpec]
    quality: bool
    rollback: Optional[RollbackSpec]


class When(TypedDict, total=False):
    games_min: int
    hours_max: float
    hours_min: float


class Window(TypedDict, total=False):
    positions_max: int
    positions_min: int


class _TrainingSpec(TypedDict):
    generation: GenerationSize
    initial: InitialModel
    play: Program
    train: Program


class TrainingSpec(_TrainingSpec, total=False):
    archive: bool
    candidate: Optional[str]
    candidate_state: Optional[str]
    cwd: Optional[str]
    gate: Optional[Gate]
    generations: int
    grace_seconds: Optional[int]
    lag: Optional[int]
    league: Optional[League]
    learning: Learning
    on_disconnect: Optional[Disconnect]
    on_policy: bool
    order: TrainingOrder
    output: List[str]
    prepare: Optional[Program]
    priority: Optional[int]
    rating: RatingSpec
    react: React
    seed: int
    seed_bits: Optional[int]
    settings: Dict[str, Any]
    setup: Optional[str]
    share_gpus: bool
    sigterm: Optional[Sigterm]
    upload: Optional[str]
    when: Optional[When]
    window: Window


class _TunedEngine(TypedDict):
    argv: List[str]
    limit: Limit


class TunedEngine(_TunedEngine, total=False):
    options: Union[Dict[str, str], List[Dict[str, Any]]]


SearchMethod = Literal["spsa", "cmaes"]


class _TunedParameter(TypedDict):
    max: float
    min: float
    name: str
    start: float


class TunedParameter(_TunedParameter, total=False):
    decimals: int
    rate: Optional[float]
    step: Optional[float]


class _OptimizationSpec(TypedDict):
    engine: TunedEngine
    pairs: int


class OptimizationSpec(_OptimizationSpec, total=False):
    confirm: Stop
    duels: Optional[int]
    method: Optional[SearchMethod]
    pairs_per_duel: Optional[int]
    parameters: List[TunedParameter]
    play: Play
    rate: Optional[float]
    resources: Resources


class RunSpecJob(TypedDict):
    job: JobSpec


class RunSpecGauntlet(TypedDict):
    gauntlet: GauntletSpec


class RunSpecTournament(TypedDict):
    tournament: TournamentSpec


class RunSpecTraining(TypedDict):
    training: TrainingSpec


class RunSpecOptimization(TypedDict):
    optimization: OptimizationSpec


RunSpec = Union[RunSpecJob, RunSpecGauntlet, RunSpecTournament, RunSpecTraining, RunSpecOptimization]


class _Submit(TypedDict):
    run_id: str
    spec: RunSpec


class Submit(_Submit, total=False):
    after: List[str]
    budget: Optional[Budget]
    cluster_id: Optional[str]
    owner: Optional[str]
    pool: Optional[str]
    prepare_pool: Optional[str]
    queue: str
    train_pool: Optional[str]


SubmitOutcome = Literal["accepted", "exists"]


class Submitted(TypedDict):
    node_id: str
    run_id: str
    status: SubmitOutcome
    success: bool


class CheckpointStatus(TypedDict):
    digest: str
    lost: bool
    stored_at: float


class _CheckpointFallback(TypedDict):
    lost: str


class CheckpointFallback(_CheckpointFallback, total=False):
    checkpoint: Optional[str]
    torn: bool


TaskStatus = Literal["waiting", "running", "done", "failed", "cancelled"]


class _Task(TypedDict):
    attempts: int
    index: int
    status: TaskStatus
    task: str


class Task(_Task, total=False):
    checkpoints: List[CheckpointStatus]
    error: Optional[str]
    fallback: Optional[CheckpointFallback]
    node_id: Optional[str]
    parameters: Dict[str, str]
    seconds: Optional[float]
    upload: Optional[str]
    work_id: Optional[str]


class _TaskPage(TypedDict):
    run_id: str
    tasks: List[Task]


class TaskPage(_TaskPage, total=False):
    next_offset: Optional[int]


class TriggerReply(TypedDict):
    reason: str
    should_train: bool


class _UsageAmounts(TypedDict):
    cost: float
    cpu_busy_hours: float
    cpu_hours: float
    evicted_attempts: int
    evicted_cost: float
    evicted_cpu_hours: float
    evicted_gpu_hours: float
    gpu_hours: float
    gpu_measured_hours: float
    lost_attempts: int
    lost_cost: float
    lost_cpu_hours: float
    lost_gpu_hours: float


class UsageAmounts(_UsageAmounts, total=False):
    gpu_busy_hours: Optional[float]


class UsageToGeneration(TypedDict):
    cost: float
    generation: int
    gpu_hours: float


class GpuHours(TypedDict):
    matches: float
    repeated: float
    self_play: float
    startup: float
    training: float
    transfers: float


LossCause = Literal[
    "startup",
    "transfers",
    "repeated",
    "idle_self_play",
    "idle_training",
    "idle_matches",
]


class LargestLoss(TypedDict):
    cause: LossCause
    gpu_hours: float
    remedy: str


class _TrainingUsage(TypedDict):
    bytes_in_store: int
    bytes_on_nodes: int
    generations: List[UsageToGeneration]
    gpu_hours: GpuHours


class TrainingUsage(_TrainingUsage, total=False):
    largest_loss: Optional[LargestLoss]


class _UsageOfRun(TypedDict):
    amounts: UsageAmounts
    run_id: str


class UsageOfRun(_UsageOfRun, total=False):
    budget: Optional[BudgetStatus]
    training: Optional[TrainingUsage]


UsageKey = Literal["day", "queue", "namespace", "submitter", "run", "node"]


class _UsageRow(TypedDict):
    cost: float
    cpu_busy_hours: float
    cpu_hours: float
    evicted_attempts: int
    evicted_cost: float
    evicted_cpu_hours: float
    evicted_gpu_hours: float
    gpu_hours: float
    gpu_measured_hours: float
    lost_attempts: int
    lost_cost: float
    lost_cpu_hours: float
    lost_gpu_hours: float
    idle: bool


class UsageRow(_UsageRow, total=False):
    gpu_busy_hours: Optional[float]
    day: Optional[str]
    namespace: Optional[str]
    node: Optional[str]
    queue: Optional[str]
    run: Optional[str]
    submitter: Optional[str]


class UsageTable(TypedDict):
    by: List[UsageKey]
    cost: float
    rows: List[UsageRow]
    tasks: UsageAmounts
