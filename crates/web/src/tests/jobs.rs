//! The page of a Job.

use std::sync::Arc;

use ringrift_core::id::WorkId;
use ringrift_core::run::tasks::TaskEnd;
use ringrift_core::time::{Moment, Span};
use ringrift_wire::rows::Row;
use ringrift_wire::task::TaskResult;

use super::*;
use crate::survey::{EndedTasks, Sort, Survey, TaskValues};

/// A Job whose tasks ended with these texts. Objects are results, and all others are errors.
pub(super) fn ended(texts: impl IntoIterator<Item = impl Into<Box<str>>>) -> EndedTasks {
    let mut ended = EndedTasks::default();
    for (index, text) in (0..).zip(texts) {
        let text: Box<str> = text.into();
        let node = "gpu-3".parse().ok();
        let is_done = text.starts_with('{');
        let end = TaskEnd {
            work_id: WorkId(1),
            replay: 0,
            node,
            attempts: 1,
            took: Span::seconds(61),
            at: Moment(0),
            text,
        };
        ended.tasks.end(index, end, is_done);
    }
    ended
}

pub(super) fn sorted(ended: &EndedTasks, column: &str, is_descending: bool) -> JobParts {
    let survey = Survey::of(ended, Sort { column: column.to_owned(), is_descending });
    JobParts { ended: Arc::new(ended.clone()), survey: Arc::new(survey), ..JobParts::default() }
}

fn html(parts: &JobParts) -> String {
    sound(&job::page(&run_of("job", json!({ "failed": 1 })), parts, MADE), MADE)
}

#[test]
fn a_rare_error_shows_beside_a_frequent_one() {
    let mut texts = vec!["the program exited with code 1; Traceback:\n  line 3\nboom"; 60];
    texts.extend(["HTTP 404", "HTTP 503"]);
    let mut ended = ended(texts);
    ended.parameters.names = vec!["lr".to_owned(), "seed".to_owned()];
    ended.parameters.rows = (0..62).map(|seed| vec!["5".to_owned(), seed.to_string()]).collect();
    let parts = sorted(&ended, "task", false);
    let page = html(&parts);
    assert_says(
        &page,
        &[
            "<h1>79 of 200 tasks are done, 1 failed</h1>",
            r#"width="39.5%""#,
            "18 min ago",
            "ringrift retry sweep1",
        ],
    );
    assert_says(&page, &[r#"?error=0">60 tasks"#, ">lr=5, node gpu-3<", "HTTP 404", "HTTP 503"]);
    assert_eq!(page.matches("the program exited with code 1; boom").count(), 1);

    let group = html(&JobParts { error: Some(0), page: 2, ..parts });
    assert_says(
        &group,
        &["51 to 60 of 60", "/ui/work/sweep1/59", "lr=5 seed=59", "gpu-3", "1 min"],
    );
    assert!(!group.contains("HTTP 404"), "{group}");
}

#[test]
fn many_errors_are_grouped_without_their_numbers_and_none_is_lost() {
    let sizes = |texts: Vec<String>| {
        let survey = Survey::of(&ended(texts), Sort::default());
        Vec::from_iter(survey.errors.iter().map(|group| group.tasks.len()))
    };
    let numbered =
        (0..100).map(|it| format!("exited with code {}; no {it}.5 MiB at 0x{it:x}", 1 + it / 70));
    assert_eq!(sizes(numbered.chain(["disk full".to_owned()]).collect()), [70, 30, 1]);
    assert_eq!(
        sizes((1..=40).map(|it| "x".repeat(it)).collect()),
        [vec![1; 30], vec![10]].concat()
    );
}

#[test]
fn results_sort_by_value_with_gaps_last() {
    let values = [
        "null",
        "10",
        r#""NaN""#,
        "9.5",
        r#""0.10""#,
        "-1e3",
        "9007199254740993",
        "9007199254740992",
        "10",
    ];
    let ended = ended(values.map(|value| format!(r#"{{"x":{value}}}"#)));
    assert_eq!(sorted(&ended, "x", false).survey.order, [5, 4, 3, 1, 8, 7, 6, 2, 0]);
    assert_eq!(sorted(&ended, "x", true).survey.order, [6, 7, 1, 8, 3, 4, 5, 2, 0]);
}

#[test]
fn every_page_has_the_columns_of_all_results() {
    let mut texts = vec![
        r#"{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"val_loss":0.998271482491084}"#;
        119
    ];
    texts.push(r#"{"p&l #1":"`x`"}"#);
    let mut ended = ended(texts);
    ended.parameters.names = vec!["lr".to_owned()];
    ended.parameters.rows = vec![vec!["0.123456789".to_owned()]; 120].into();
    let parts = sorted(&ended, "task", false);
    let first = html(&parts);
    assert_says(
        &first,
        &[
            "1 to 50 of 120; 12 columns",
            ">val_loss<",
            "?sort=p%26l+%231&",
            r#"title="0.998271482491084">0.99827<"#,
            ">0.123456789<",
            r#"page=2#sorted">Next"#,
            "/ui/runs/sweep1/results.csv",
        ],
    );
    let last = html(&JobParts { page: usize::MAX, ..parts });
    assert_says(&last, &["101 to 120 of 120", ">`x`<", ">Previous<"]);
    assert!(!first.contains(">Previous<") && !last.contains(">Next<"));
}

#[test]
fn the_page_says_when_it_is_incomplete() {
    let wide = sorted(&ended((0..1_000).map(|it| format!(r#"{{"c{it}":1}}"#))), "task", false);
    assert_says(&html(&wide), &["only 1000 of the columns"]);
    let current = sorted(&ended(["{}", "boom"]), "task", false);
    assert!(!html(&current).contains("The tables cover"));
    let retried = JobParts { ended: Arc::new(ended(["{}", "{}"])), ..current.clone() };
    assert_says(&html(&retried), &["The tables cover 2 ended tasks"]);
    let behind = JobParts { ended: Arc::new(ended(["{}", "boom", "{}"])), ..current };
    assert_says(&html(&behind), &["The tables cover 2 ended tasks"]);
}

#[test]
fn unavailable_parameters_are_noted_and_not_called_common() {
    #[derive(Debug)]
    struct OnlyFirstRow;
    impl TaskValues for OnlyFirstRow {
        fn parameters(&self, index: u32) -> Option<Row> {
            (index == 0).then(|| [("lr".to_owned(), "5".to_owned())].into_iter().collect())
        }
        fn result(&self, _: u32, _: &str) -> Option<TaskResult> {
            None
        }
        fn has_gaps(&self) -> bool {
            true
        }
    }
    let ended = EndedTasks { stored: Some(Arc::new(OnlyFirstRow)), ..ended(["boom", "boom"]) };
    let parts = sorted(&ended, "task", false);
    assert_eq!(parts.survey.errors[0].shared, ["node gpu-3"]);
    assert_says(&html(&JobParts { error: Some(0), ..parts }), &["lr=5", "or unavailable"]);
}
