//! Watches a run: a progress bar, the current figures, and changes of the cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use ringrift_client::Client;
use ringrift_core::run::tasks::in_one_line;
use ringrift_wire::run::Decision;
use ringrift_wire::run::MatchupStatus;
use ringrift_wire::run::Phase;
use ringrift_wire::run::RunKind;
use ringrift_wire::run::RunStatus;
use ringrift_wire::status::Status;
use ringrift_wire::status::{PeerLink, PeerState};
use ringrift_wire::work::PendingReason;

use super::log::{self, Followed, FreshOutput};
use super::warnings::EngineWarnings;
use crate::output::outage::Outage;
use crate::output::{self, Failure, crosstable};

/// Pause between two looks at the run.
const POLL: Duration = Duration::from_millis(250);
/// Looks after which a node's failed setup is shown, though the run has no result yet.
const DECLINED_LOOKS_MAX: u32 = 20;
/// Without a terminal, one line is printed every this many looks.
const LOOKS_PER_LINE: u32 = 8;
/// Looks without a reply after which a script gives up. This takes more than a minute, since each try waits
/// too.
const SILENT_LOOKS_MAX: u32 = 240;

/// Failures that are printed as they come. `ringrift tasks RUN --failed` lists all.
const FAILURES_TOLD_MAX: usize = 5;

/// Ctrl-C ended the command, as shells say it.
pub(crate) const EXIT_INTERRUPTED: u8 = 130;

/// The view, and what it has seen of the cluster.
struct View {
    bar: Option<ProgressBar>,
    quiet: bool,
    looks: u32,
    leader: Option<String>,
    peers: BTreeMap<String, PeerState>,
    /// Only the progress of other runs is printed without a terminal.
    is_job: bool,
    /// Why nothing ran when that was said last.
    reason: String,
    /// Looks in a row at which nothing ran.
    still: u32,
    /// Whether the bar shows how much time is left.
    knows_time: bool,
    /// Failures that were printed.
    failures: usize,
    /// Whether the nodes that lack the directory were named.
    told_left_out: bool,
    /// Whether a node that sets up was named.
    told_setup: bool,
    /// Looks at which a node had declined the run.
    declined_looks: u32,
}

/// Watches until the run has ended, or until Ctrl-C. Agents may come and go meanwhile.
pub(crate) async fn to_the_end(
    client: &Client,
    run_id: &str,
    quiet: bool,
) -> Result<RunStatus, Failure> {
    tokio::select! {
        status = follow(client, run_id, quiet) => status,
        _interrupted = tokio::signal::ctrl_c() => Err(Failure {
            message: format!("{run_id} continues. Watch: ringrift wait {run_id}. Cancel it: ringrift cancel {run_id}"),
            exit: EXIT_INTERRUPTED,
        }),
    }
}

async fn follow(client: &Client, run_id: &str, quiet: bool) -> Result<RunStatus, Failure> {
    let mut client = client.clone();
    let mut view = View::open(quiet);
    let mut output = Followed::as_if_local(run_id);
    let mut outage = Outage::new(SILENT_LOOKS_MAX);
    let mut warnings = EngineWarnings::default();
    loop {
        match client.run(run_id).await {
            Ok(status) => {
                outage.end();
                view.show(&status);
                for warning in warnings.look(&client, &status).await {
                    view.complain(&warning);
                }
                if !quiet && !status.kind.has_games() && status.total == 1 {
                    view.print(&output.look(&client).await);
                }
                if status.kind == RunKind::Training && status.results.contains_key("diverged") {
                    view.close();
                    return Ok(status);
                }
                if status.phase != Phase::Active {
                    view.close();
                    status.warnings.iter().for_each(|it| output::note(&format!("{run_id}: {it}")));
                    return Ok(status);
                }
            }
            // There is an election, or the agent is gone. The next look asks another agent.
            Err(error) if outage.is_outlasted(&error) => {}
            Err(error) => return Err(error.into()),
        }
        if let Ok(status) = client.status().await {
            view.notice(&status);
            client = with_peers(&client, &status);
        }
        tokio::time::sleep(POLL).await;
    }
}

/// A client that can still ask the other agents if the one that replies now dies.
pub(crate) fn with_peers(client: &Client, status: &Status) -> Client {
    let peers = status.peers.values().filter(|peer| peer.link != Some(PeerLink::Relay));
    client.knowing(&Vec::from_iter(peers.map(|peer| peer.http_address.clone())))
}

/// The state of one match-up: `v net-0411 +13.3 (-15.1 to +40.2), about 440 pairs to go`. A tournament has many, so the
/// first player is named too.
pub(crate) fn figure(kind: &RunKind, matchup: &MatchupStatus) -> String {
    let [first, second] = &matchup.contestants;
    if matchup.is_self_play() {
        return format!("{first} against itself");
    }
    let first = if *kind == RunKind::Tournament { format!("{first} ") } else { String::new() };
    let rest = match (&matchup.decision, matchup.pairs_expected) {
        (Some(Decision::AcceptH1), _) => " ✓ passed".to_owned(),
        (Some(Decision::AcceptH0), _) => " ✗ failed".to_owned(),
        (Some(Decision::Inconclusive | Decision::Unknown(_)), _) => ", not decided".to_owned(),
        (None, Some(1)) => ", about 1 pair to go".to_owned(),
        (None, Some(pairs)) => format!(", about {pairs} pairs to go"),
        (None, None) => String::new(),
    };
    format!("{first}v {second} {}{rest}", crosstable::elo(matchup))
}

/// The tasks of a Job that run and failed, or why none runs: `2 failed, 6 running`.
fn work(status: &RunStatus) -> String {
    if let Some(reason) = status.standstill() {
        return format!("waits: {}", reason.message);
    }
    let failed = (status.failed > 0).then(|| format!("{} failed, ", status.failed));
    format!("{}{} running", failed.unwrap_or_default(), status.running)
}

/// The words behind the number that is done, with `{len}` for the total. A gauntlet may end long before its last pair.
fn units(status: &RunStatus) -> String {
    let (most, unit) = match status.kind {
        RunKind::Job => ("", "task"),
        RunKind::Gauntlet => ("at most ", "pair"),
        RunKind::Training => ("", "generation"),
        RunKind::Tournament | RunKind::Optimization | RunKind::Unknown(_) => ("", "pair"),
    };
    let plural = if status.total == 1 { "" } else { "s" };
    format!("of {most}{{len}} {unit}{plural}")
}

/// Writes how fast tasks end: `35/s`, `12/min` or `0.5/h`.
fn rate(state: &ProgressState, out: &mut dyn fmt::Write) {
    let _in_memory = match state.per_sec() {
        rate @ 2.0.. => write!(out, "{rate:.0}/s"),
        rate @ 0.03.. => write!(out, "{:.0}/min", rate * 60.0),
        rate => write!(out, "{:.1}/h", rate * 3_600.0),
    };
}

impl View {
    fn open(quiet: bool) -> Self {
        let bar = (!quiet && std::io::stderr().is_terminal())
            .then(|| ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr()));
        Self {
            bar,
            quiet,
            looks: 0,
            leader: None,
            peers: BTreeMap::new(),
            is_job: false,
            reason: String::new(),
            still: 0,
            knows_time: false,
            failures: 0,
            told_left_out: false,
            told_setup: false,
            declined_looks: 0,
        }
    }

    fn show(&mut self, status: &RunStatus) {
        let is_job = !status.kind.has_games();
        self.is_job = is_job;
        self.tell_failures(status);
        self.tell_setup(status);
        self.declined_looks += u32::from(status.declined.is_some());
        if !self.quiet
            && !self.told_left_out
            // If the other nodes decline too, the run's last message has the error.
            && (status.declined.is_none() || status.done > 0 || self.declined_looks > DECLINED_LOOKS_MAX)
            && let Some(sentence) = status.left_out_sentence()
        {
            self.told_left_out = true;
            match &self.bar {
                Some(bar) => bar.suspend(|| output::note(&sentence)),
                None => output::note(&sentence),
            }
        }
        let figures = status.matchups.iter().map(|matchup| figure(&status.kind, matchup));
        let figures: Vec<String> = figures.collect();
        // Between two short tasks or pairs, none runs for a moment.
        self.still = if status.standstill().is_some() { self.still + 1 } else { 0 };
        let text =
            if is_job || self.still >= LOOKS_PER_LINE { work(status) } else { figures.join("   ") };
        if let Some(bar) = &self.bar {
            let ended = status.done + status.failed;
            // The time that is left is known when some tasks have ended.
            let knows_time = is_job && ended > 0;
            if self.looks == 0 || knows_time != self.knows_time {
                self.knows_time = knows_time;
                let unit = units(status);
                let left = if knows_time { "  {per_sec}  about {eta} left" } else { "" };
                let style = format!(
                    "{{bar:28.green/black}} {{pos}} {unit}  {{elapsed_precise}}{left}  {{msg}}"
                );
                if let Ok(style) = ProgressStyle::with_template(&style) {
                    bar.set_style(style.progress_chars("━━ ").with_key("per_sec", rate));
                }
            }
            bar.set_length(status.total);
            // Failed tasks are over too.
            bar.set_position(if is_job { ended } else { status.done });
            if self.looks == 0 {
                // Tasks that ended before the first look say nothing about the rate.
                bar.reset_eta();
            }
            bar.set_message(output::harmless(&text).into_owned());
        } else if is_job {
            self.explain(status);
        } else if !self.quiet && self.looks.is_multiple_of(LOOKS_PER_LINE) {
            let unit = units(status).replace("{len}", &status.total.to_string());
            output::line(&format!("{} {unit}   {text}", status.done));
        }
        self.looks += 1;
    }

    /// Prints output of a single task.
    fn print(&self, fresh: &FreshOutput) {
        if fresh.stdout.is_empty() && fresh.stderr.is_empty() {
            return;
        }
        let print = || {
            log::print(&fresh.stdout);
            output::task_errors(&fresh.stderr);
        };
        match &self.bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    fn tell_setup(&mut self, status: &RunStatus) {
        let setup = status.waits.iter().find(|wait| wait.reason == PendingReason::SettingUp);
        if !self.quiet
            && !self.told_setup
            && let Some(setup) = setup
        {
            self.told_setup = true;
            self.reason = setup.reason.to_string();
            self.complain(&format!("{}: {}", status.run_id, setup.message));
        }
    }

    /// Prints the first failures as they come.
    fn tell_failures(&mut self, status: &RunStatus) {
        // The message of a run that no node can run has the whole error.
        let is_in_message = matches!(&status.failures[..], [only] if only.error.contains('\n') && status.message.ends_with(&only.error));
        if self.quiet || is_in_message {
            return;
        }
        let part = if self.is_job { "task" } else { "pair" };
        for failure in status.failures.iter().take(FAILURES_TOLD_MAX).skip(self.failures) {
            self.failures += 1;
            self.complain(&format!(
                "{part} {} failed: {}",
                failure.index,
                in_one_line(&failure.error)
            ));
        }
        if self.is_job
            && self.failures == FAILURES_TOLD_MAX
            && status.failed > FAILURES_TOLD_MAX as u64
        {
            // One more than are told, so this is said once.
            self.failures += 1;
            self.complain(&format!("more failed: `ringrift tasks {} --failed`", status.run_id));
        }
    }

    fn complain(&self, text: &str) {
        match &self.bar {
            Some(bar) => bar.println(output::harmless(text)),
            None => output::note(text),
        }
    }

    /// Without a terminal: says once for how long nothing runs, and why.
    fn explain(&mut self, status: &RunStatus) {
        let reason =
            status.standstill().map(|reason| reason.reason.to_string()).unwrap_or_default();
        let is_short = (1..LOOKS_PER_LINE).contains(&self.still);
        if self.quiet || is_short || reason == self.reason {
            return;
        }
        if !reason.is_empty() {
            output::note(&format!("{} {}", status.run_id, work(status)));
        }
        self.reason = reason;
    }

    /// Says who leads and who has come or gone since the last look.
    fn notice(&mut self, status: &Status) {
        if status.leader_id.is_some() && status.leader_id != self.leader {
            let leader = status.leader_id.clone().unwrap_or_default();
            match self.leader.replace(leader.clone()) {
                Some(old) => self.say(&format!("the leader was {old} and is now {leader}")),
                None => self
                    .say(&format!("{leader} is the leader; agents alive: {}", status.alive_peers)),
            }
        }
        for (id, peer) in &status.peers {
            let before = self.peers.insert(id.clone(), peer.state.clone());
            if before.is_some_and(|before| before != peer.state) {
                self.say(&format!("{id} is {}", peer.state));
            }
        }
    }

    fn say(&self, text: &str) {
        match &self.bar {
            Some(bar) => bar.println(output::harmless(text)),
            None if self.quiet || self.is_job => {}
            None => output::line(text),
        }
    }

    fn close(&self) {
        if let Some(bar) = &self.bar {
            bar.finish();
        }
    }
}
