//! Recognises attempts whose node lacks the program.

use ringrift_spec::program::work_type::PAIR;
use ringrift_wire::pair::{self, PairReport, WARM_REPORT_FIELD};
use ringrift_wire::work::WorkItem;
use rustix::io::Errno;

use crate::process::{Ending, Finished};

/// A persistent program begins its error so if another node may do better, as with the wrong version of Python.
const DECLINED: &str = "cannot run on this node: ";

/// The error of an item of a run whose program or engine cannot be started here.
pub(super) fn program(item: &WorkItem, finished: &Finished) -> Option<String> {
    match &finished.ending {
        _ if item.run_id.is_none() => None,
        Ending::NotStarted { cause } => is_due_to_node(cause).then(|| finished.error()),
        Ending::Failed { error, retry: _ } if error.starts_with(DECLINED) => {
            finished.error().strip_prefix(DECLINED).map(str::to_owned)
        }
        _ if item.work_type == PAIR => engine(finished),
        _ => None,
    }
}

fn engine(finished: &Finished) -> Option<String> {
    let result = finished.result();
    let report = result.get(WARM_REPORT_FIELD).unwrap_or(result);
    let games = serde_json::from_str::<PairReport>(report.json()).ok()?.games.into_iter();
    let unplayed =
        games.filter(|game| game.ending == pair::Ending::Infrastructure && game.plies == 0);
    unplayed
        .filter_map(|game| game.detail)
        .find(|detail| is_due_to_node(detail) || detail.starts_with(pair::BENCH_FAILURE))
}

/// Other errors, such as too long arguments, would occur anywhere. A game's report has the error as text only.
fn is_due_to_node(error: &str) -> bool {
    let errors = [Errno::NOENT, Errno::NOTDIR, Errno::ACCESS, Errno::NOEXEC];
    errors.iter().any(|errno| error.contains(&format!("(os error {})", errno.raw_os_error())))
}
