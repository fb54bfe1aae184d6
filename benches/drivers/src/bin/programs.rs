//! The price of running a program on a node, without a queue: runs `/bin/true` again and again.
//!
//! ```text
//! programs 2000 2          2,000 of them, two at a time
//! programs 2000 1 ./now    runs `./now` instead, which prints the nanoseconds since the machine's start
//! ```
//!
//! The first measures the time until the end of each program, and the second the time until it runs.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use ringrift_system::clock::since_boot;
use ringrift_worker::process::{
    Attempt, Deadline, Ending, Supervisors, Trash, inherited_environment, run,
};
use tokio::sync::watch;

/// Time that one program may take.
const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> ExitCode {
    let mut numbers = std::env::args().skip(1).map_while(|word| word.parse().ok());
    let count = numbers.next().unwrap_or(2_000);
    let at_once = numbers.next().unwrap_or(1);
    match measure(count, at_once, std::env::args().nth(3).as_deref()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _nobody_listens = writeln!(io::stderr(), "programs: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn measure(count: u32, at_once: u32, clock: Option<&str>) -> io::Result<()> {
    let root = std::env::temp_dir().join(format!("ringrift-programs-{}", std::process::id()));
    std::fs::create_dir(&root)?;
    let trash = Trash::open(root.join("trash"))?;
    let supervisors = Supervisors::new(None, 0);
    let attempt = |number: u32| Attempt {
        supervisors: supervisors.clone(),
        argv: vec![clock.unwrap_or("/bin/true").to_owned()],
        env: inherited_environment().into(),
        cwd: Some("/".to_owned()),
        directory: root.join(number.to_string()),
        trash: trash.clone(),
        log: root.join(format!("{number}.log")),
        stdin: Vec::new(),
        reply: None,
        memory_mib: 0,
        cpu_milli: 0,
        ranks: None,
        user: None,
        is_awaited: false,
        interruption: Default::default(),
        hidden: Vec::new(),
        echo: None,
        retry_on: [].into(),
        timeout: TIMEOUT,
        begun: since_boot(),
        note: Vec::new(),
        checkpoint: Default::default(),
        residency: None,
        metered: None,
    };
    let first = since_boot();
    let times = stream::iter(0..count).map(|number| async move {
        let never = Deadline::new(watch::channel(Duration::MAX).1, Duration::ZERO);
        let begun = since_boot();
        let attempt = attempt(number);
        let finished = run(&attempt, never, std::future::pending()).await;
        let until = match clock {
            Some(_) => Duration::from_nanos(
                std::fs::read_to_string(&attempt.log).ok()?.trim().parse().ok()?,
            ),
            None => since_boot(),
        };
        let succeeded = finished.ending == Ending::Exited { code: 0 };
        if succeeded { until.checked_sub(begun) } else { None }
    });
    let at_once = usize::try_from(at_once).unwrap_or(1).max(1);
    let times: Vec<Option<Duration>> = times.buffer_unordered(at_once).collect().await;
    let whole = since_boot().saturating_sub(first);
    std::fs::remove_dir_all(&root)?;
    let mut times: Vec<Duration> = times.into_iter().flatten().collect();
    times.sort_unstable();
    let rate = f64::from(count) / whole.as_secs_f64();
    let good = times.len();
    let slowest_of = |percent| times.get(good * percent / 100).copied().unwrap_or_default();
    writeln!(
        io::stdout(),
        "{good} of {count} succeeded; {rate:.0} a second; from the item to the {} of its program: median {} µs, 99 % \
         within {} µs",
        if clock.is_some() { "start" } else { "end" },
        slowest_of(50).as_micros(),
        slowest_of(99).as_micros()
    )
}
