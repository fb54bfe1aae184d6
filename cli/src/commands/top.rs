//! `ringrift top`: the cluster in a live view.

mod sample;

use std::process::ExitCode;
use std::time::Duration;

use ratatui::Frame;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::layout::{Constraint, Layout};
use ratatui::style::Stylize as _;
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Cell, Paragraph, Row, Table, TableState, Wrap};
use ratatui_core::style::Style;
use ringrift_client::Client;
use ringrift_wire::ansi;
use ringrift_wire::run::{Phase, RunStatus};
use sample::{ClusterSample, Pane, Viewport};
use tokio::sync::mpsc;

use super::ls;
use crate::output::{self, Failure, crosstable, watch};

/// Pause between two samples of the cluster.
const PERIOD: Duration = Duration::from_secs(1);
/// Keys that wait while the view is drawn.
const KEYS_MAX: usize = 16;
/// Characters of the filter: more than the id of a run has.
const FILTER_LENGTH_MAX: usize = 128;
const HELP: &str =
    "[r]uns [n]odes q[u]eues [e]vents  [l]og [w]hy [c]ancel  [/] filter  [?]  [q]uit";

/// The meaning of the next key.
#[derive(Default)]
enum Input {
    #[default]
    Command,
    Filter,
    /// `y` cancels this run.
    Consent(String),
}

/// The work that a key leaves to the loop.
#[derive(Debug, PartialEq, Eq)]
enum Wish {
    Stay,
    Leave,
    Cancel(String),
}

/// The view with the choices of its reader.
#[derive(Default)]
struct Screen {
    sample: Option<ClusterSample>,
    /// Why the last sample failed; the figures are older then.
    problem: Option<String>,
    chosen: TableState,
    shows_ended: bool,
    pane: Pane,
    input: Input,
    /// Only runs with this text in their id are listed.
    filter: String,
    viewport: Viewport,
}

/// Shows the cluster until a key ends it. Without a terminal it prints one list.
pub(crate) async fn run(client: &Client, json: bool) -> Result<ExitCode, Failure> {
    if json || !output::is_terminal() {
        return ls::run(client, ls::Ls::default(), json).await;
    }
    let mut terminal = ratatui::init();
    let mut keys = keys();
    let mut view = Screen::default();
    let outcome = loop {
        if let Err(error) = terminal.draw(|frame| view.draw(frame)) {
            break Err(Failure::failed(format!("cannot draw on this terminal: {error}")));
        }
        // A sample that is on its way when a key comes is begun again; keys are rare.
        let is_shown = view.problem.is_some()
            || view.sample.as_ref().is_some_and(|sample| sample.pane == view.pane);
        let pane = view.pane.clone();
        let pause = if is_shown { PERIOD } else { Duration::ZERO };
        let marks = view.sample.as_ref().map(|sample| sample.marks.clone()).unwrap_or_default();
        let sample = async {
            tokio::time::sleep(pause).await;
            ClusterSample::fetch(client, pane, marks).await
        };
        tokio::select! {
            key = keys.recv() => match key.map_or(Wish::Leave, |key| view.press(key)) {
                Wish::Stay => {}
                Wish::Leave => break Ok(ExitCode::SUCCESS),
                Wish::Cancel(run_id) => {
                    view.problem = client.cancel_run(&run_id).await.err().map(|it| it.to_string());
                }
            },
            sample = sample => view.take(sample),
        }
    };
    ratatui::restore();
    outcome
}

/// Keys as they are pressed. The thread ends with the program.
fn keys() -> mpsc::Receiver<KeyEvent> {
    let (pressed, keys) = mpsc::channel(KEYS_MAX);
    std::thread::spawn(move || {
        while let Ok(event) = event::read() {
            let key = match event {
                Event::Key(key) if key.kind == KeyEventKind::Press => key,
                // Another size: the view is drawn again.
                Event::Resize(..) => KeyEvent::new(KeyCode::Null, KeyModifiers::NONE),
                _ => continue,
            };
            if pressed.blocking_send(key).is_err() {
                return;
            }
        }
    });
    keys
}

impl Screen {
    fn take(&mut self, sample: Result<ClusterSample, Failure>) {
        let chosen = self.chosen_run().map(|run| run.run_id.clone());
        match sample {
            Ok(sample) => {
                self.sample = Some(sample);
                self.problem = None;
            }
            Err(failure) => self.problem = Some(failure.message),
        }
        // The choice stays with its run when others come and go.
        let at = self.runs().iter().position(|run| Some(&run.run_id) == chosen.as_ref());
        self.chosen.select(at);
    }

    fn press(&mut self, key: KeyEvent) -> Wish {
        if key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL) {
            return Wish::Leave;
        }
        match (std::mem::take(&mut self.input), key.code) {
            (Input::Command, code) if self.pane.is_table() => return self.browse(code),
            (Input::Command, code) => return self.obey(code),
            (Input::Consent(run_id), KeyCode::Char('y')) => return Wish::Cancel(run_id),
            (Input::Consent(_), _) | (Input::Filter, KeyCode::Enter) => {}
            (Input::Filter, KeyCode::Esc) => self.filter_mut().clear(),
            (Input::Filter, code) => {
                self.input = Input::Filter;
                if code == KeyCode::Backspace {
                    self.filter_mut().pop();
                } else if self.filter_mut().len() < FILTER_LENGTH_MAX {
                    self.filter_mut().extend(code.as_char());
                }
            }
        }
        Wish::Stay
    }

    fn filter_mut(&mut self) -> &mut String {
        if self.pane.is_table() { &mut self.viewport.filter } else { &mut self.filter }
    }

    /// Handles a key in a table.
    fn browse(&mut self, code: KeyCode) -> Wish {
        let Viewport { first, height, .. } = &mut self.viewport;
        match code {
            KeyCode::Down | KeyCode::Char('j') => *first += 1,
            KeyCode::Up | KeyCode::Char('k') => *first = first.saturating_sub(1),
            KeyCode::PageDown => *first += *height,
            KeyCode::PageUp => *first = first.saturating_sub(*height),
            KeyCode::Char('/') => self.input = Input::Filter,
            _ => {
                let before = self.pane.clone();
                let wish = self.obey(code);
                if self.pane != before {
                    self.viewport = Viewport::default();
                }
                return wish;
            }
        }
        Wish::Stay
    }

    fn obey(&mut self, code: KeyCode) -> Wish {
        if matches!(code, KeyCode::Char('l' | 'w' | 'c')) && self.chosen.selected().is_none() {
            self.chosen.select_first();
        }
        let chosen = self.chosen_run().map(|run| run.run_id.clone());
        match (code, chosen) {
            (KeyCode::Esc, _) if self.pane != Pane::Runs => self.pane = Pane::Runs,
            (KeyCode::Char('q') | KeyCode::Esc, _) => return Wish::Leave,
            (KeyCode::Down | KeyCode::Char('j'), _) => self.chosen.select_next(),
            (KeyCode::Up | KeyCode::Char('k'), _) => self.chosen.select_previous(),
            (KeyCode::Char('a'), _) => self.shows_ended = !self.shows_ended,
            // The reasons of the chosen run stand below the list.
            (KeyCode::Char('r' | 'w'), _) => self.pane = Pane::Runs,
            (KeyCode::Char('n'), _) => self.pane = Pane::Nodes,
            (KeyCode::Char('u'), _) => self.pane = Pane::Queues,
            (KeyCode::Char('e'), _) => self.pane = Pane::Events,
            (KeyCode::Char('?'), _) => self.pane = Pane::Keys,
            (KeyCode::Char('/'), _) => {
                self.pane = Pane::Runs;
                self.input = Input::Filter;
            }
            (KeyCode::Char('l'), Some(run_id)) => self.pane = Pane::Log(run_id),
            (KeyCode::Char('c'), Some(run_id)) => self.input = Input::Consent(run_id),
            _ => {}
        }
        Wish::Stay
    }

    fn runs(&self) -> Vec<&RunStatus> {
        let runs = self.sample.iter().flat_map(|sample| &sample.runs);
        let runs = runs.filter(|run| run.run_id.contains(&self.filter));
        runs.filter(|run| self.shows_ended || run.phase == Phase::Active).collect()
    }

    fn chosen_run(&self) -> Option<&RunStatus> {
        self.runs().get(self.chosen.selected()?).copied()
    }

    /// The last line: a question, or the keys.
    fn foot(&self) -> Line<'static> {
        let filter = if self.pane.is_table() { &self.viewport.filter } else { &self.filter };
        match &self.input {
            Input::Consent(run_id) => Line::from(shown(&format!("cancel {run_id}? [y/N]"))).bold(),
            Input::Filter => Line::from(format!("/{filter}_")),
            Input::Command if filter.is_empty() => Line::from(HELP).dim(),
            Input::Command => Line::from(format!("/{filter}  {HELP}")).dim(),
        }
    }

    fn draw(&mut self, frame: &mut Frame<'_>) {
        let [head, list, detail, help] = Layout::vertical([
            Constraint::Length(3),
            Constraint::Min(4),
            Constraint::Length(7),
            Constraint::Length(1),
        ])
        .areas(frame.area());
        frame.render_widget(Paragraph::new(self.head()), head);
        frame.render_widget(self.foot(), help);
        if self.pane != Pane::Runs
            && let Some(sample) = &self.sample
        {
            let area = list.union(detail);
            self.viewport.height = area.height.saturating_sub(1).into();
            let text = if sample.pane == self.pane {
                sample.lines(&mut self.viewport)
            } else {
                String::new()
            };
            let is_log = matches!(self.pane, Pane::Log(_));
            let text = if is_log { styled(&text) } else { shown(&text).into() };
            return frame.render_widget(Paragraph::new(text), area);
        }
        let rows: Vec<Row<'_>> = self.runs().into_iter().map(row).collect();
        let widths = [
            Constraint::Fill(2),
            Constraint::Length(10),
            Constraint::Length(12),
            Constraint::Length(7),
            Constraint::Length(6),
            Constraint::Fill(3),
        ];
        let titles = ["RUN", "KIND", "DONE", "RUNNING", "FAILED", ""].map(Cell::from);
        let table = Table::new(rows, widths)
            .header(Row::new(titles).bold())
            .row_highlight_style(ratatui::style::Style::new().reversed());
        frame.render_stateful_widget(table, list, &mut self.chosen);
        let text = Paragraph::new(self.detail()).wrap(Wrap { trim: false });
        frame.render_widget(text, detail);
    }

    fn head(&self) -> Vec<Line<'static>> {
        let problem = self.problem.as_ref().map(|problem| shown(problem).red());
        let Some(ClusterSample {
            leader,
            voters: [alive, voters],
            agents,
            gpus: [used, gpus],
            lost,
            work,
            ..
        }) = &self.sample
        else {
            return vec![
                problem.map_or_else(|| Line::from("connecting to the cluster"), Line::from),
            ];
        };
        // Few of them fit into the line.
        let count =
            if lost.len() > 1 { format!("{} warnings: ", lost.len()) } else { String::new() };
        vec![
            Line::from(format!(
                "leader {leader}   voters {alive}/{voters}   agents {agents}   GPUs {used}/{gpus}"
            )),
            Line::from(format!(
                "running {}   waiting {}   done {}   failed {}",
                work.running, work.pending, work.completed, work.failed
            )),
            problem.map_or_else(
                || Line::from(shown(&(count + &lost.join(", "))).yellow()),
                Line::from,
            ),
        ]
    }

    /// The chosen run: why it waits, its match-ups, its first failures.
    fn detail(&self) -> Vec<Line<'static>> {
        let Some(run) = self.chosen_run() else {
            return Vec::new();
        };
        let waits = run.waits.iter();
        let waits = waits.map(|reason| Line::from(shown(&format!("waits: {}", reason.message))));
        let matchups = run.matchups.iter().map(|matchup| {
            let llr =
                crosstable::llr(matchup).map(|llr| format!(", LLR {llr}")).unwrap_or_default();
            Line::from(shown(&format!("{}{llr}", watch::figure(&run.kind, matchup))))
        });
        let failures = run.failures.iter().map(|failure| {
            let text = format!("{} failed: {}", failure.index, failure.error.replace('\n', "; "));
            Line::from(shown(&text).red())
        });
        let title =
            Line::from(shown(&format!("{} {}: {}", run.run_id, run.phase, run.message)).bold());
        std::iter::once(title).chain(waits).chain(matchups).chain(failures).collect()
    }
}

fn row(run: &RunStatus) -> Row<'static> {
    let first = run.standstill().map(|reason| format!("waits: {}", reason.message));
    let first = first.or_else(|| Some(format!("LLR {}", crosstable::llr(run.matchups.first()?)?)));
    Row::new([
        shown(&run.run_id),
        run.kind.to_string(),
        format!("{}/{}", run.done, run.total),
        run.running.to_string(),
        run.failed.to_string(),
        shown(&first.unwrap_or_default()),
    ])
}

/// Text from whoever submitted the run, without commands for the terminal.
fn shown(text: &str) -> String {
    output::harmless(text).into_owned()
}

fn styled(log: &str) -> Text<'static> {
    let mut lines = Text::from(Line::default());
    for (style, text) in ansi::styled(log) {
        let style = if output::has_colors() { Style::from(style) } else { Style::new() };
        for (index, part) in text.split('\n').enumerate() {
            if index > 0 {
                lines.push_line(Line::default());
            }
            lines.push_span(Span::styled(part.to_owned(), style));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;
    use ringrift_wire::status::WorkStats;
    use serde_json::json;

    use super::*;

    fn sample() -> ClusterSample {
        let run = |id: &str, phase: &str| {
            json!({
                "run_id": id, "queue": "default", "kind": "job", "phase": phase, "version": 1, "log_index": 1,
                "submitted_at": 1.0, "done": 79, "total": 200, "running": 6, "failed": 1,
                "message": "79 of 200 tasks", "matchups": [], "standings": [],
                "failures": [{ "matchup": 0, "index": 13, "error": "exit code 7\nboom" }],
                "resources": { "cpu": 0.0, "memory_mib": 0, "gpus": 0.0, "disk_free_mib": 0 },
            })
        };
        ClusterSample {
            leader: "a1".to_owned(),
            voters: [2, 3],
            agents: 2,
            gpus: [1.5, 4.0],
            pane: Pane::Runs,
            text: String::new(),
            marks: sample::Bookmarks::default(),
            lost: vec!["a3 is failed".to_owned()],
            work: WorkStats::default(),
            runs: [run("sweep1", "active"), run("old", "succeeded")]
                .map(|run| serde_json::from_value(run).unwrap())
                .into(),
        }
    }

    fn text(view: &mut Screen) -> String {
        let mut terminal = Terminal::new(TestBackend::new(90, 18)).unwrap();
        terminal.draw(|frame| view.draw(frame)).unwrap();
        terminal.backend().to_string()
    }

    #[test]
    fn the_chosen_run_is_shown_with_its_failures() {
        let mut view = Screen::default();
        assert!(text(&mut view).contains("connecting to the cluster"));
        view.take(Ok(sample()));
        let shown = text(&mut view);
        assert!(shown.contains("leader a1   voters 2/3   agents 2"), "{shown}");
        assert!(shown.contains("79/200") && !shown.contains("13 failed"), "{shown}");
        assert_eq!(view.press(KeyCode::Down.into()), Wish::Stay);
        let shown = text(&mut view);
        assert!(
            shown.contains("13 failed: exit code 7; boom") && !shown.contains("old"),
            "{shown}"
        );
        assert_eq!(view.press(KeyCode::Char('a').into()), Wish::Stay);
        assert!(text(&mut view).contains("old"));
        view.take(Err(Failure::failed("no agent replies".to_owned())));
        let shown = text(&mut view);
        assert!(shown.contains("no agent replies") && shown.contains("sweep1"), "{shown}");
        assert_eq!(view.press(KeyCode::Char('q').into()), Wish::Leave);
    }

    fn type_in(view: &mut Screen, keys: &str) -> Option<Wish> {
        let code = |key| if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) };
        keys.chars().map(|key| view.press(code(key).into())).collect::<Vec<_>>().pop()
    }

    #[test]
    fn the_chosen_run_is_cancelled_after_a_question_although_the_list_has_changed() {
        let mut view = Screen::default();
        view.take(Ok(sample()));
        assert_eq!(type_in(&mut view, "ajcny"), Some(Wish::Stay));
        let mut later = sample();
        later.runs.reverse();
        view.take(Ok(later));
        assert_eq!(type_in(&mut view, "cy"), Some(Wish::Cancel("sweep1".to_owned())));
    }

    #[test]
    fn each_of_many_nodes_is_reached_by_scrolling_or_by_the_filter() {
        let mut view = Screen::default();
        type_in(&mut view, "n");
        let rows = Vec::from_iter((0..2_000).map(|at| format!("w{at:04}"))).join("\n");
        view.take(Ok(ClusterSample {
            pane: Pane::Nodes,
            text: format!("NODE\n{rows}"),
            ..sample()
        }));
        assert!(text(&mut view).contains("w0012"));
        view.press(KeyCode::PageDown.into());
        type_in(&mut view, "j");
        let shown = text(&mut view);
        assert!(shown.contains("NODE") && shown.contains("w0014") && !shown.contains("w0013"));
        type_in(&mut view, "/1999\n");
        assert!(text(&mut view).contains("w1999"));
        type_in(&mut view, "r");
        assert!(text(&mut view).contains("sweep1"), "the runs have their own filter");
    }

    #[test]
    fn runs_are_filtered_and_a_log_shows_its_end() {
        let mut view = Screen::default();
        view.take(Ok(sample()));
        type_in(&mut view, "a/ol\n");
        assert!(!text(&mut view).contains("sweep1"));
        type_in(&mut view, "l");
        let log = format!("old/3 failed\n{}\x1b[31mlast\x1b[0m words", "noise\n".repeat(99));
        view.take(Ok(ClusterSample { pane: Pane::Log("old".to_owned()), text: log, ..sample() }));
        let shown = text(&mut view);
        assert!(shown.contains("old/3 failed") && shown.contains("last words"), "{shown}");
    }
}
