//! The parts that the pages of gauntlets and tournaments share.

use ringrift_core::run::{Contestant, RunSpec};
use ringrift_wire::builds::Builds;
use ringrift_wire::course::{MatchupPath, NodeResults};
use ringrift_wire::run::{FailureStatus, LedgerPair, MatchupStatus, Phase, RunStatus};

use super::{commands, run};
use crate::figures::{amount, command_line, count, interval, or_dash, shortened, signed};
use crate::frame::Made;
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Link, Part};

/// Match-ups whose faults are named. A tournament may have two thousand.
const FAULTS_MAX: usize = 20;
/// Rows of the table of nodes. Outliers come first.
const NODES_MAX: usize = 100;

/// Characters of a contestant's command, and of its options. A tournament has up to 64 contestants.
const SETTING_CHARS_MAX: usize = 2_000;

/// The programs and settings under test.
#[derive(Debug, Clone, Default)]
pub struct Lineup {
    contestants: Vec<Contestant>,
    runner: Vec<String>,
}

impl Lineup {
    /// That of a gauntlet or a tournament.
    #[must_use]
    pub fn of(spec: &RunSpec) -> Self {
        Self {
            contestants: spec.typical_players().cloned().collect(),
            runner: spec.play().map(|play| play.runner.clone()).unwrap_or_default(),
        }
    }

    pub(super) fn parts(&self, run: &RunStatus) -> Vec<Part> {
        let quoted = |argv: &[String]| shortened(&command_line(argv), SETTING_CHARS_MAX);
        let row = |Contestant { name, argv, options, limit }: &Contestant| {
            let options =
                Vec::from_iter(options.iter().map(|(name, value)| format!("{name}={value}")));
            let command = Cell { is_code: true, ..Cell::of(quoted(argv)) };
            [
                Cell::of(name),
                Cell::of(limit.to_string()),
                command.more(shortened(&options.join(", "), SETTING_CHARS_MAX)),
            ]
        };
        let columns = [("Name", "name"), ("Limit", "t"), ("Command and options", "")];
        let mut parts =
            Table::new(columns, self.contestants.iter().map(row)).slim().under("Contestants", "");
        parts.extend(run.builds.as_deref().into_iter().flat_map(files));
        if !self.runner.is_empty() {
            parts.extend(Part::command("This runner plays the games:", quoted(&self.runner)));
        }
        parts
    }
}

/// The pinned files, and the nodes that were left out.
fn files(Builds { contestants, left_out }: &Builds) -> Vec<Part> {
    let rows = contestants.iter().flat_map(|build| {
        build.files.iter().map(|file| {
            let digest = Cell { is_code: true, ..Cell::of(&file.digest) };
            [
                Cell::of(&build.name),
                Cell::verbatim(&file.name, SETTING_CHARS_MAX),
                digest.more(file.architecture.clone().unwrap_or_default()),
            ]
        })
    });
    let files = Table::new([("Name", "name"), ("File", ""), ("Digest", "")], rows);
    let mut parts = files.slim().under("Files", "pinned when the run started");
    let rows = contestants
        .iter()
        .filter_map(|it| Some([Cell::of(&it.name), Cell::of(it.bench?.to_string())]));
    parts.extend(
        Table::new([("Name", "name"), ("Result", "")], rows)
            .slim()
            .under("Bench", "equal on all machines that played"),
    );
    let rows = left_out.iter().map(|(node, cause)| [node, cause].map(Cell::of));
    parts.extend(
        Table::new([("Node", "m"), ("Why", "")], rows).under("Nodes that were left out", ""),
    );
    parts
}

/// When a run of games began and ended, and how many pairs it has played.
pub(super) fn facts(run: &RunStatus, made: Made) -> Vec<Fact> {
    let again = if run.failed > 0 {
        format!("{} without a score played again", count(run.failed))
    } else {
        String::new()
    };
    let mut facts =
        vec![run::time(run, made), Fact::new("Played", amount(run.done, "pair"), again)];
    if run.phase == Phase::Active {
        let reason = run.standstill().map(|reason| reason.message.as_str()).unwrap_or_default();
        facts.push(Fact::new("Running", amount(run.running, "pair"), reason));
    }
    facts.extend(run.compared.map(|it| {
        Fact::new("Played twice", amount((it.same + it.other).into(), "pair"), it.to_string())
    }));
    facts.extend(run.openings.map(|it| {
        Fact::new("Openings", count(it.used.into()), format!("none twice; seed {}", it.seed))
    }));
    facts
}

pub(super) fn names(run: &RunStatus, matchup: u16) -> String {
    run.matchups.get(usize::from(matchup)).map(|it| it.contestants.join(" v ")).unwrap_or_default()
}

/// The results of a match-up on each node.
pub(super) fn nodes(run: &RunStatus, path: &MatchupPath) -> Vec<Part> {
    let row = |it: &NodeResults| {
        let [lost_both, lost, level, won, won_both] =
            it.pentanomial.map(|pairs| Cell::of(count(pairs.into())));
        let lead = Cell::of(or_dash(it.elo.map(|elo| signed(elo, 0))));
        [
            Cell::of(&it.node),
            Cell::of(or_dash(it.outlier().map(|figures| format!("▲ {figures}")))),
            Cell::of(count(it.pairs.into())),
            lead.more(interval(it.elo, it.elo_lower, it.elo_upper)),
            Cell::of(count(it.faulty_pairs.into())),
            lost_both,
            lost,
            level,
            won,
            won_both,
        ]
    };
    let columns = [
        ("Node", ""),
        ("Outlier", "t"),
        ("Pairs", "n m"),
        ("Lead in Elo", "n"),
        ("With a fault", "n m"),
        ("Lost both", "n w"),
        ("Lost one", "n w"),
        ("Level", "n w"),
        ("Won one", "n w"),
        ("Won both", "n w"),
    ];
    let mut remark = format!("all played pairs of {}", names(run, path.matchup));
    if path.nodes.len() > NODES_MAX {
        remark += &format!("; {NODES_MAX} of {} nodes", path.nodes.len());
    }
    let mut parts =
        Table::new(columns, path.nodes.iter().take(NODES_MAX).map(row)).under("Nodes", remark);
    if path.nodes.iter().any(|it| it.outlier().is_some()) {
        let note = "An outlier differs from the other nodes by more than chance. Its pairs still count, so check its load and its engines before you trust the verdict.";
        parts.push(Part::Note(note.to_owned()));
    }
    parts
}

/// The result of a pair for its first contestant.
pub(super) fn result(pair: &LedgerPair) -> &'static str {
    match pair.scores[0] + pair.scores[1] {
        ..0.25 => "lost both",
        ..0.75 => "lost one, drew one",
        ..1.25 => "level",
        ..1.75 => "won one, drew one",
        _ => "won both",
    }
}

/// The end of the page: the last pairs, everything that went wrong, and commands.
pub(super) fn foot(run: &RunStatus, last: &[LedgerPair]) -> Vec<Part> {
    let row = |pair: &LedgerPair| {
        let link = Link::new(
            count(pair.index.into()),
            format!("/ui/runs/{}/pairs/{}/{}", run.run_id, pair.matchup, pair.index),
        );
        [
            Cell::link(link),
            Cell::of(names(run, pair.matchup)),
            Cell::of(result(pair)),
            Cell::of(&pair.node),
        ]
    };
    let columns = [("Pair", "n"), ("Match-up", ""), ("Result for the first", ""), ("Node", "m")];
    let mut parts = Table::new(columns, last.iter().map(row))
        .slim()
        .under("Last pairs", "each opens its two games");
    let faults = run.matchups.iter().filter_map(MatchupStatus::faults_in_words).take(FAULTS_MAX);
    parts.extend(
        Table::new([("Fault", "")], faults.map(|it| [Cell::of(it)]))
            .slim()
            .under("Games lost by a fault", ""),
    );
    let failed = |FailureStatus { matchup, index, error }: &FailureStatus| {
        [index.to_string(), names(run, *matchup), error.clone()].map(Cell::of)
    };
    let failures =
        Table::new([("Pair", "n"), ("Match-up", ""), ("Why", "")], run.failures.iter().map(failed));
    parts.extend(failures.under("Pairs without a score", "they were played again"));
    parts.extend(super::run::directory(run));
    parts.extend(commands::of_run(run));
    parts
}
