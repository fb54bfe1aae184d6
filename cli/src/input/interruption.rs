//! `--on-disconnect`, `--grace` and `--sigterm`: how the tasks of a Job or a Training are interrupted.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use ringrift_core::limits::TASK_GRACE_MAX;
use ringrift_wire::process::{Disconnect, Sigterm};

/// How tasks are interrupted. The flags override the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Args)]
pub(crate) struct Interruption {
    /// Whether a task keeps running while its node cannot reach a leader. With `continue`, attempts
    /// may overlap, and one result counts [default: stop].
    #[arg(long, value_name = "ACTION", value_parser = actions())]
    pub(crate) on_disconnect: Option<Disconnect>,
    /// Time between SIGTERM and SIGKILL, such as `2m` [default: 30s for evictions].
    #[arg(long = "grace", value_name = "TIME", value_parser = seconds)]
    pub(crate) grace_seconds: Option<u64>,
    /// The processes that get SIGTERM. With `main`, the others get it when the main process has
    /// exited, so that the workers of a data loader outlast a last save [default: all].
    #[arg(long, value_name = "PROCESSES", value_parser = receivers())]
    pub(crate) sigterm: Option<Sigterm>,
}

impl Interruption {
    pub(crate) fn put_into(
        self,
        on_disconnect: &mut Option<Disconnect>,
        grace: &mut Option<u64>,
        sigterm: &mut Option<Sigterm>,
    ) {
        *on_disconnect = self.on_disconnect.or(*on_disconnect);
        *grace = self.grace_seconds.or(*grace);
        *sigterm = self.sigterm.or(*sigterm);
    }
}

fn actions() -> impl TypedValueParser<Value = Disconnect> {
    PossibleValuesParser::new(["stop", "continue"])
        .map(|word| if word == "stop" { Disconnect::Stop } else { Disconnect::Continue })
}

fn receivers() -> impl TypedValueParser<Value = Sigterm> {
    PossibleValuesParser::new(["all", "main"])
        .map(|word| if word == "all" { Sigterm::All } else { Sigterm::Main })
}

/// Rounds up, so that a task gets at least the time that was asked for.
fn seconds(text: &str) -> Result<u64, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if time.as_millis() > u128::from(TASK_GRACE_MAX.0) {
        return Err(format!("it must be at most {TASK_GRACE_MAX}"));
    }
    Ok(time.as_secs() + u64::from(time.subsec_nanos() > 0))
}
