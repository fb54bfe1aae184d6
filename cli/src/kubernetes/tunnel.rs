//! A forwarded port. kubectl ends with the pod that it chose, so it is started again on the same port.

use std::io::{BufRead as _, BufReader, Lines, Read as _};
use std::process::{Child, ChildStdout, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use super::Kubectl;
use crate::output::{self, Failure};

/// Failed starts in a row after which the port stays closed: at least five minutes.
const RESTARTS_MAX: u32 = 600;
const RESTART_PAUSE: Duration = Duration::from_millis(500);

/// The port closes when this is dropped.
pub(crate) struct Tunnel {
    /// The address on this machine.
    pub(crate) address: String,
    forwarder: Arc<Forwarder>,
    given_up: oneshot::Receiver<()>,
}

struct Forwarder {
    kubectl: Kubectl,
    namespace: String,
    process: Mutex<Process>,
}

enum Process {
    Absent,
    Running(Child),
    Unwanted,
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Self::Running(child) = self {
            // Both fail only if kubectl has ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

type Output = Lines<BufReader<ChildStdout>>;

impl Forwarder {
    /// Returns the address, and the output that ends with kubectl.
    fn start(&self, target: &str, port: &str) -> Result<(String, Output), String> {
        let mut command = self.kubectl.command(&[
            "port-forward",
            "--namespace",
            &self.namespace,
            target,
            &format!("{port}:http"),
        ]);
        let mut process = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        if matches!(*process, Process::Unwanted) {
            return Err(String::new());
        }
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|it| it.to_string())?;
        let pipes = child.stdout.take().zip(child.stderr.take());
        *process = Process::Running(child);
        drop(process);
        let (output, mut errors) = pipes.ok_or("it has no output")?;
        // It prints `Forwarding from 127.0.0.1:40123 -> 8770`, and then a line for each connection.
        let mut lines = BufReader::new(output).lines();
        let Some(address) =
            lines.next().and_then(|line| Some(line.ok()?.split_whitespace().nth(2)?.to_owned()))
        else {
            let mut cause = String::new();
            return Err(errors
                .read_to_string(&mut cause)
                .map_or_else(|it| it.to_string(), |_| cause));
        };
        std::thread::spawn(move || std::io::copy(&mut errors, &mut std::io::sink()));
        Ok((address, lines))
    }

    fn keep(&self, first: Output, targets: &[String], port: &str) {
        first.map_while(Result::ok).for_each(drop);
        let mut failures = 0;
        for target in targets.iter().cycle() {
            std::thread::sleep(RESTART_PAUSE);
            match self.start(target, port) {
                Ok((_, output)) => {
                    output.map_while(Result::ok).for_each(drop);
                    failures = 0;
                }
                Err(_) if failures < RESTARTS_MAX => failures += 1,
                Err(_) => return,
            }
        }
    }
}

impl Tunnel {
    /// Forwards a port to the first Service or pod that takes it.
    pub(crate) fn open(
        kubectl: &Kubectl,
        namespace: &str,
        mut targets: Vec<String>,
    ) -> Result<Self, Failure> {
        let forwarder = Arc::new(Forwarder {
            kubectl: kubectl.clone(),
            namespace: namespace.to_owned(),
            process: Mutex::new(Process::Absent),
        });
        let mut cause = String::new();
        for _ in 0..targets.len() {
            let started = forwarder.start(&targets[0], "");
            targets.rotate_left(1);
            let Ok((address, output)) = started.map_err(|it| cause = it) else { continue };
            let (running, given_up) = oneshot::channel();
            let keeper = Arc::clone(&forwarder);
            let port = address.rsplit(':').next().unwrap_or_default().to_owned();
            std::thread::spawn(move || {
                keeper.keep(output, &targets, &port);
                drop(running);
            });
            return Ok(Self { address, forwarder, given_up });
        }
        Err(Failure::failed(format!(
            "kubectl cannot forward a port to the voters in {namespace}: {}",
            cause.trim()
        )))
    }

    /// Keeps the port open for a browser, until a signal comes.
    pub(crate) async fn hold(mut self) -> Result<(), Failure> {
        let listen = |kind| {
            signal(kind).map_err(|error| Failure::failed(format!("cannot await signals: {error}")))
        };
        let mut interrupt = listen(SignalKind::interrupt())?;
        let mut terminate = listen(SignalKind::terminate())?;
        output::note("forwarding the port of the web UI; press Ctrl-C to stop");
        tokio::select! {
            _ = interrupt.recv() => Ok(()),
            _ = terminate.recv() => Ok(()),
            _ = &mut self.given_up => Err(Failure::failed("kubectl cannot forward the port any more; run this command again".to_owned())),
        }
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        *self.forwarder.process.lock().unwrap_or_else(PoisonError::into_inner) = Process::Unwanted;
    }
}
