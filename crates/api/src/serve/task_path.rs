//! nginx decodes a path from which it cuts a prefix, so `/work/sweep%2F13` arrives as `/work/sweep/13`.

use axum::http::Uri;
use axum::http::uri::PathAndQuery;

/// The words after `/work/` whose routes take a further part.
const OTHER_ROUTES: [&str; 2] = ["arrays", "node"];

/// Makes the name of a task one part of the path again.
pub(super) fn encode_again(uri: &mut Uri) {
    let encoded = uri.path_and_query().and_then(|target| encoded(target.as_str()));
    if let Some(target) = encoded.and_then(|text| text.parse::<PathAndQuery>().ok()) {
        *uri = target.into();
    }
}

fn encoded(target: &str) -> Option<String> {
    let (run, rest) = target.strip_prefix("/work/")?.split_once('/')?;
    let index = rest.split(['/', '?']).next()?;
    let is_task =
        index.parse::<u64>().is_ok() && !run.contains('?') && !OTHER_ROUTES.contains(&run);
    is_task.then(|| format!("/work/{run}%2F{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_slash_in_the_name_of_a_task_is_encoded() {
        assert_eq!(encoded("/work/sweep/13").as_deref(), Some("/work/sweep%2F13"));
        assert_eq!(encoded("/work/a/0/logs?from=1").as_deref(), Some("/work/a%2F0/logs?from=1"));
        for target in ["/work/w1/logs", "/work/a%2F0/why", "/work/node/7", "/work/history?q=a/1"] {
            assert_eq!(encoded(target), None, "{target}");
        }
    }
}
