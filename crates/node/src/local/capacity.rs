//! Tells the cluster what this node has, so that work which asks for something finds room.
//!
//! Now and then the agent looks at itself and at the ledger, and the core says whether there is
//! anything to say: nothing when the ledger is right, and nothing while an operator's word stands. So a
//! node at rest writes no log entries, and one whose word got lost says it again. It is told as a
//! worker tells everything: over HTTP, to its own agent, which passes it on.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_client::{Client, ClientError};
use ringrift_core::command::in_first_format;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::queue::drain::{Drain, DrainRequest, DrainStep, OwnState, own_step};
use ringrift_core::queue::resources::{Capacity, CapacityChange, Gpu, ReportedCapacity};
use ringrift_core::time::Span;
use ringrift_hardware::gpus::Found;
use ringrift_hardware::measure;
use ringrift_system::backoff::Backoff;
use ringrift_system::clock::Clock;
use ringrift_system::disk;
use ringrift_wire::problem::Code;
use ringrift_wire::tenancy::{self as wire, Nodes, Set};
use tokio_util::sync::CancellationToken;

use super::gpus;
use crate::requests::convert::{capacity as convert, seconds};
use crate::settings::config::Given;

/// Between two looks. It bounds how often a node whose disk fills and empties writes log entries, and
/// how long a word is missing that somebody removed.
const LOOK_INTERVAL: Duration = Duration::from_secs(30);
/// Pause after a look that failed, which doubles up to [`LOOK_INTERVAL`]: an agent that has just
/// started has no cluster yet.
const RETRY_FIRST: Duration = Duration::from_millis(250);
/// Taking the word back is a courtesy: who cannot is lost to the others soon, and its word with it.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the line that says what this node offers waits for the drivers of GPUs.
const GPUS_WAIT: Duration = Duration::from_secs(5);

/// Tells what one node has.
#[derive(Debug, Clone)]
pub struct Offer {
    pub node_id: NodeId,
    /// Whether it runs work at all; else it offers nothing.
    pub works: bool,
    pub given: Given,
    /// Percent of the disk that may be in use before this node takes no new tasks.
    pub disk_limit: u8,
    /// Until the drivers reply, the GPUs of the ledger stay, with their tasks.
    pub gpus: gpus::Cards,
    /// How long tasks wait for the next agent. Unless it is zero, their reservations outlive this one.
    pub restarts_within: Duration,
    /// The disk under it counts.
    pub data_dir: PathBuf,
    pub clock: Clock,
    pub client: Client,
}

impl Offer {
    /// The capacity in words, such as `2 processors, 24 GiB of memory and no GPU`.
    pub fn in_words(&mut self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            if !self.works {
                return "nothing, since --slots is 0".to_owned();
            }
            let replied =
                tokio::time::timeout(GPUS_WAIT, self.gpus.wait_for(Option::is_some)).await;
            let cards = replied.ok().and_then(|cards| cards.ok()?.clone());
            let is_known = cards.is_some();
            let cards = cards.unwrap_or_default();
            let found = cards.gpus.len();
            let Capacity { cpu_milli, memory_mib, gpu_devices, gpu_faults, .. } =
                offered(self.given, measure::now(&self.data_dir), cards);
            let counted = |number: f64, one: &str| {
                format!("{number} {one}{}", if number == 1.0 { "" } else { "s" })
            };
            let processors = counted(f64::from(cpu_milli) / 1_000.0, "CPU");
            let gpus = match gpu_devices {
                0 if !is_known => "maybe GPUs, whose driver has not replied yet".to_owned(),
                0 if !gpu_faults.is_empty() => {
                    format!("no working GPU ({})", gpu_faults.join("; "))
                }
                0 => "no GPU".to_owned(),
                devices if is_known && found < usize::from(devices) => {
                    let gpus = counted(devices.into(), "GPU");
                    format!("{gpus} by --gpus, of which the drivers know {found}")
                }
                devices => counted(devices.into(), "GPU"),
            };
            format!("{processors}, {} GiB of memory and {gpus}", memory_mib / 1_024)
        })
    }

    /// Keeps the ledger right until `stop` is cancelled, and takes the word back then.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut gpus = self.gpus.clone();
            let kept = async {
                // Until the drivers reply, `--gpus` could stand for missing cards, or for those of other people.
                if self.given.gpu_devices.is_some_and(|count| count > 0) {
                    drop(gpus.wait_for(Option::is_some).await);
                }
                let mut backoff = Backoff::new(RETRY_FIRST, LOOK_INTERVAL);
                loop {
                    let pause = match self.look(self.works).await {
                        Ok(()) => {
                            backoff.reset();
                            LOOK_INTERVAL
                        }
                        Err(error) => {
                            tracing::debug!(%error, "cannot report the capacity of this node");
                            backoff.pause()
                        }
                    };
                    tokio::select! {
                        () = tokio::time::sleep(pause) => {}
                        Ok(()) = gpus.changed() => {}
                    }
                }
            };
            tokio::select! {
                () = stop.cancelled() => {}
                () = kept => {}
            }
            if !self.works || !self.restarts_within.is_zero() {
                return;
            }
            let farewell = tokio::time::timeout(FAREWELL_TIMEOUT, self.look(false));
            if !matches!(farewell.await, Ok(Ok(()))) {
                tracing::debug!("cannot remove the capacity of this node");
            }
        })
    }

    /// Compares the ledger with this node once, and says what there is to say.
    async fn look(&self, works: bool) -> Result<(), ClientError> {
        let Self { node_id, given, gpus, data_dir, client, .. } = self;
        let nodes = client.get::<Nodes>(&format!("/nodes?node_id={node_id}")).await?;
        let ledger = nodes.nodes.first().map(convert::stated);
        let found = gpus.borrow().clone();
        let are_known = found.as_ref().is_some_and(|found| !found.has_driver_failed);
        let found = found.unwrap_or_default();
        let given = *given;
        let data_dir = data_dir.clone();
        // Beside the runtime's threads: a disk that hangs answers this late.
        let measuring =
            tokio::task::spawn_blocking(move || offered(given, measure::now(&data_dir), found));
        let restarts_within = Some(Span::seconds(self.restarts_within.as_secs()));
        let measured =
            measuring.await.ok().map(|capacity| Capacity { restarts_within, ..capacity });
        let mut offered = if works { measured } else { None };
        if !are_known
            && let Some(offered) = &mut offered
            && let Some(stated) = &ledger
        {
            offered.gpu_devices = stated.capacity.gpu_devices;
            offered.gpus.clone_from(&stated.capacity.gpus);
            if offered.gpu_faults.is_empty() {
                offered.gpu_faults.clone_from(&stated.capacity.gpu_faults);
            }
        }
        let path = format!("/nodes/{node_id}/capacity?by=agent");
        match CapacityChange::between(offered.as_ref(), ledger.as_ref()) {
            CapacityChange::None => {}
            CapacityChange::Set(capacity) => {
                self.report(&path, &capacity, ledger.as_ref()).await?;
                tracing::debug!(?capacity, "reported the capacity of this node");
            }
            CapacityChange::Withdraw => {
                let _: Set = client.delete(&path, &()).await?;
                tracing::info!("this node offers no capacity any more");
            }
        }
        self.drain_or_resume(works, nodes.drained.first().map(convert::drain)).await
    }

    /// Takes no new tasks while the disk is too full, and before the machine goes away.
    async fn drain_or_resume(
        &self,
        works: bool,
        drained: Option<Drain>,
    ) -> Result<(), ClientError> {
        let data_dir = self.data_dir.clone();
        let used = tokio::task::spawn_blocking(move || disk::used(&data_dir));
        let state = OwnState {
            works,
            time_left: self.given.until.map(|until| until.since(self.clock.wall())),
            disk_used: used.await.unwrap_or(0),
            disk_limit: self.disk_limit,
        };
        let path = format!("/nodes/{}/drain?by=agent", self.node_id);
        match own_step(state, drained.as_ref()) {
            DrainStep::None => {}
            DrainStep::Drain(DrainRequest { reason, deadline, leave }) => {
                tracing::warn!(reason, "this agent takes no new tasks");
                let drain = wire::Drain { reason, deadline_seconds: deadline.map(seconds), leave };
                let _: Set = self.client.put(&path, &drain).await?;
            }
            DrainStep::Resume => {
                let _: Set = self.client.delete(&path, &()).await?;
                tracing::info!("this agent is not drained any more");
            }
        }
        Ok(())
    }

    /// Below format 10 a cluster refuses `restarts_within` and the mark of MIG instances. It gets the rest, if that has changed.
    async fn report(
        &self,
        path: &str,
        capacity: &Capacity,
        ledger: Option<&ReportedCapacity>,
    ) -> Result<(), ClientError> {
        let within = capacity.restarts_within.map_or(0.0, seconds);
        let with_time = format!("{path}&restarts_within_seconds={within}");
        let reply: Result<Set, _> = self.client.put(&with_time, &convert::told(capacity)).await;
        if !reply.as_ref().is_err_and(is_of_earlier_version) {
            return reply.map(drop);
        }
        let mut rest = Capacity { restarts_within: None, ..capacity.clone() };
        rest.gpus.values_mut().filter(|gpu| gpu.is_mig()).for_each(|gpu| gpu.group = 0);
        if CapacityChange::between(Some(&rest), ledger) != CapacityChange::None {
            self.tell(path, &rest).await?;
        }
        Ok(())
    }

    /// A cluster of which some agents have the version before knows neither the names of GPUs nor the end of a machine.
    async fn tell(&self, path: &str, capacity: &Capacity) -> Result<Set, ClientError> {
        let known = in_first_format(capacity);
        match self.client.put(path, &convert::told(capacity)).await {
            Err(error) if known != *capacity && is_of_earlier_version(&error) => {
                tracing::debug!(%error, "the capacity is refused; leaving out what is new in it");
                self.client.put(path, &convert::told(&known)).await
            }
            replied => replied,
        }
    }
}

/// Whether the cluster does not know a field yet.
fn is_of_earlier_version(error: &ClientError) -> bool {
    let code = error.problem().map(|problem| problem.code);
    matches!(code, Some(Code::Unsupported | Code::UnknownField))
}

/// Combines the given values with measured ones for the rest.
fn offered(given: Given, measured: Capacity, found: Found) -> Capacity {
    let Found { mut gpus, mut faults, unlisted, .. } = found;
    let Given { cpu_milli, memory_mib, gpu_devices, until } = given;
    let most = gpu_devices.unwrap_or(u16::MAX).min(limits::NODE_GPUS_MAX);
    // The cluster would refuse the whole capacity for too many or too long faults.
    faults.truncate(if most == 0 { 0 } else { limits::NODE_GPUS_MAX.into() });
    faults.iter_mut().for_each(|it| it.truncate(it.floor_char_boundary(limits::ERROR_BYTES_MAX)));
    if gpu_devices.is_some() && faults.is_empty() {
        let gpu = |id| Gpu { id, model: "unknown".to_owned(), memory_mib: 0, group: 0 };
        gpus.extend(unlisted.iter().flatten().cloned().map(gpu));
    }
    for instance in gpus.iter_mut().filter(|gpu| gpu.id.starts_with("MIG-")) {
        instance.group = Gpu::MIG_GROUP;
    }
    let named: BTreeMap<_, _> = (0..most).zip(gpus).collect();
    let working = u16::try_from(named.len()).unwrap_or(most);
    let (gpu_devices, gpus) = match gpu_devices {
        // A person says that there are more than the driver shows, so tasks get numbers and not names. Not if a device has
        // a fault or is excluded: a task could get its number.
        Some(given) if given > working && faults.is_empty() && unlisted.is_none() => {
            (given, BTreeMap::new())
        }
        Some(_) | None => (working, named),
    };
    Capacity {
        cpu_milli: cpu_milli.unwrap_or(measured.cpu_milli),
        memory_mib: memory_mib.unwrap_or(measured.memory_mib),
        gpu_devices,
        disk_free_mib: measured.disk_free_mib,
        gpus,
        until,
        gpu_faults: faults,
        restarts_within: None,
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::{mpsc, watch};

    use super::*;

    #[tokio::test]
    async fn an_offer_is_told_in_plain_words() {
        let cpu_milli = Some(1_000);
        let memory_mib = Some(24_012);
        let given = Given { cpu_milli, memory_mib, gpu_devices: Some(2), until: None };
        let client = Client::new(&["127.0.0.1:1".to_owned()], None, Duration::from_secs(1));
        let node_id = "a".parse().unwrap();
        let data_dir = PathBuf::from("/");
        let works = true;
        let restarts_within = Duration::ZERO;
        let client = client.unwrap();
        let clock = Clock::start();
        let (_, tasks) = mpsc::channel(1);
        let gpus =
            gpus::keep_looking(None, tasks, watch::channel(None).0, client.clone(), clock, None);
        let mut offer = Offer {
            node_id,
            works,
            given,
            disk_limit: 70,
            gpus,
            restarts_within,
            data_dir,
            clock,
            client,
        };
        assert_eq!(
            offer.in_words().await,
            "1 CPU, 23 GiB of memory and 2 GPUs by --gpus, of which the drivers know 0"
        );
        offer.works = false;
        assert_eq!(offer.in_words().await, "nothing, since --slots is 0");
    }

    #[test]
    fn what_is_given_goes_before_what_is_measured() {
        let measured =
            Capacity { cpu_milli: 8_000, memory_mib: 100, disk_free_mib: 7, ..Capacity::default() };
        assert_eq!(offered(Given::default(), measured.clone(), Found::default()), measured);
        let given =
            |gpus| Given { cpu_milli: Some(500), gpu_devices: Some(gpus), ..Given::default() };
        let expected = Capacity { cpu_milli: 500, gpu_devices: 2, ..measured.clone() };
        assert_eq!(offered(given(2), measured.clone(), Found::default()), expected);
        let card = |id: &str| Gpu {
            id: id.to_owned(),
            model: "H200".to_owned(),
            memory_mib: 143_771,
            group: 0,
        };
        let two = Found { gpus: vec![card("a"), card("b")], ..Found::default() };
        let names = |given| {
            let gpus = offered(given, measured.clone(), two.clone()).gpus;
            gpus.into_values().map(|gpu| gpu.id).collect::<Vec<_>>()
        };
        assert_eq!(names(Given::default()), ["a", "b"]);
        assert_eq!(names(given(1)), ["a"], "a person offers one of them");
        assert_eq!(names(given(3)), [""; 0], "the third has no name");
        let restricted = Found { unlisted: Some(Vec::new()), ..two };
        assert_eq!(offered(given(3), measured.clone(), restricted).gpu_devices, 2);
        let failed = offered(given(1), measured.clone(), Found::failed("é".repeat(9_000)));
        assert_eq!((failed.gpu_devices, failed.gpu_faults[0].len()), (0, limits::ERROR_BYTES_MAX));
        let divided = Found { gpus: vec![card("MIG-a")], ..Found::default() };
        assert!(offered(Given::default(), measured, divided).gpus[&0].is_mig());
    }
}
