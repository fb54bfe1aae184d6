//! The form for the cluster's secret or a token.

use crate::frame::Page;
use crate::parts::{Field, Form, Part};

/// The page with the form. The login leads to the path `next`. `problem` says why the last try failed.
#[must_use]
pub fn page(next: &str, problem: Option<&str>) -> Page {
    let answer = if problem.is_some() {
        "You are not logged in"
    } else {
        "Log in to see runs, tasks and errors"
    };
    Page {
        answer: answer.to_owned(),
        lead: problem.unwrap_or_default().to_owned(),
        ..Page::default()
    }
    .with(form(next))
}

pub(super) fn form(next: &str) -> Vec<Part> {
    let fields = vec![
        Field { label: "Secret or token", kind: "password", name: "secret", value: String::new() },
        Field::hidden("next", next.to_owned()),
    ];
    let mut parts = vec![Part::heading("Log in", "")];
    parts.extend(Part::command("Type this on a machine that has the cluster's secret or a token. It logs you in for twelve hours:", "ringrift ui"));
    parts.push(Part::Text("Or give one of them here. The secret is in the file “token” in the data directory of each agent.".to_owned()));
    parts.push(Part::Form(Form {
        method: "post",
        to: "/ui/login".to_owned(),
        fields,
        button: "Log in",
    }));
    parts
}
