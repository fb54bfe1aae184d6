//! The commands of a transcript. What stands in brackets may be left out.
//!
//! ```text
//! wait 30s                     time passes, and whatever is due happens
//! show w1 | show queue NAME | why w1
//!
//! enqueue TYPE [queue= priority= attempts= timeout=60s delay=5s group= key= notify=true capabilities=a,b
//!               cpu=2 gpu=0.5 after=w1,w2 after-success=w1,w2]
//! array TYPE count=4 [as for enqueue]
//! claim NODE [lease=30s limit=1 types=a,b capabilities=a,b]
//! start w1 | complete w1 [games=win,draw] [then TYPE ...] | fail w1 [error= retry=false] | release w1
//!                              said by the holder; by=NODE lets an earlier one speak
//! heartbeat NODE w1 [lease=30s]
//! cancel w1 | cancel-array w1 | redrive w1
//!
//! node NAME [cpu=4 gpus=2] | node-gone NAME | drain NAME reason= [deadline=10m] | undrain NAME
//! queue NAME [weight=1 max-running= max-queued= max-gpu= max-priority=]
//! lock NAME OWNER [ttl=10s wait=60s] | unlock NAME OWNER
//! open-session | s1 request=2 [answered=1]: enqueue ...
//! gauntlet NAME baselines=a,b [window=2]
//! ```

use ringrift_core::command::{Claim, Command, WorkResult};
use ringrift_core::limits;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::item::{Dependency, Needs, NewItem, Payload, Predecessor};
use ringrift_core::queue::lock::RequestId;
use ringrift_core::queue::resources::{Capacity, Demand, ReportedBy};
use ringrift_core::queue::tenant::QueueSettings;
use ringrift_core::time::Span;

use super::gauntlet;
use super::words::Words;
use super::world::World;

pub(crate) fn read(line: &str, world: &World) -> Result<Command, String> {
    let (session, line) = line.split_once(": ").map_or((None, line), |(of, line)| (Some(of), line));
    let mut words = Words::of(line);
    let verb: String = words.next("a command")?;
    let command = match verb.as_str() {
        "enqueue" => Command::Enqueue(vec![item(&mut words)?]),
        "array" => {
            let count = words.get("count")?.unwrap_or(1);
            Command::EnqueueArray { request: item(&mut words)?, count }
        }
        "cancel" => Command::Cancel { work_id: words.next("an item")? },
        "cancel-array" => Command::CancelArray { array: words.next("an array")? },
        "redrive" => Command::Redrive { work_id: words.next("an item")? },
        "node-gone" => Command::ExpireNode { node: words.next("a node")? },
        "drain" => {
            let node = words.next("a node")?;
            let reason = words.get("reason")?.unwrap_or_default();
            let deadline = words.span("deadline")?;
            let drain = Some(DrainRequest { reason, deadline, leave: false });
            Command::DrainNode { node, drain, by: ReportedBy::Operator }
        }
        "undrain" => {
            let node = words.next("a node")?;
            let by = ReportedBy::Operator;
            Command::DrainNode { node, drain: None, by }
        }
        "open-session" => Command::OpenSession,
        "gauntlet" => gauntlet::submission(&mut words)?,
        "start" | "complete" | "fail" | "release" => of_holder(&verb, &mut words, world)?,
        "claim" | "heartbeat" => of_worker(&verb, &mut words, world)?,
        "lock" | "unlock" => of_lock(&verb, &mut words, world)?,
        "node" | "queue" => of_operator(&verb, &mut words)?,
        unknown => return Err(format!("unknown command {unknown:?}")),
    };
    words.end()?;
    let Some(session) = session else {
        return Ok(command);
    };
    let mut words = Words::of(session);
    let session = words.next("a session")?;
    let seq = words.get("request")?.ok_or("request= is missing")?;
    let acknowledged = words.get("answered")?.map_or(0, |answered: u64| answered + 1);
    words.end()?;
    Ok(Command::InSession { session, seq, acknowledged, command: Box::new(command) })
}

fn item(words: &mut Words<'_>) -> Result<NewItem, String> {
    let mut after = Vec::new();
    for (name, ok) in [("after", false), ("after-success", true)] {
        let items = words.list(name)?.into_iter().map(Predecessor::Item);
        after.extend(items.map(|on| Dependency { on, ok }));
    }
    let cpu_milli = words.milli("cpu")?;
    let gpu_milli = words.milli("gpu")?;
    let demand = Demand { cpu_milli, gpu_milli, ..Demand::default() };
    let capabilities = words.list("capabilities")?.into_iter().collect();
    Ok(NewItem {
        work_type: words.next("a work type")?,
        key: words.get("key")?,
        queue: words.get("queue")?.unwrap_or_default(),
        priority: words.get("priority")?.unwrap_or(50),
        payload: Payload::Opaque("{}".into()),
        needs: Needs { capabilities, demand, ..Needs::default() },
        attempts_max: words.get("attempts")?.unwrap_or(limits::ATTEMPTS_DEFAULT),
        attempt_timeout: words.span("timeout")?.unwrap_or(limits::ATTEMPT_TIMEOUT_DEFAULT),
        pending_timeout: None,
        total_timeout: None,
        delay: words.span("delay")?.unwrap_or_default(),
        group: words.get("group")?,
        after: after.into(),
        notify: words.get("notify")?.unwrap_or(false),
    })
}

/// Reads a command of an item's holder.
fn of_holder(verb: &str, words: &mut Words<'_>, world: &World) -> Result<Command, String> {
    let item_name: String = words.next("an item")?;
    let token = world.token(&item_name, words.get::<String>("by")?.as_deref())?;
    let work_id = item_name.parse().map_err(|error| format!("{error}"))?;
    Ok(match verb {
        "start" => Command::Start { work_id, token },
        "release" => Command::Release { work_id, token, delay: Span::default() },
        "complete" => {
            let result = WorkResult { text: "{}".into(), pair: gauntlet::games(words)? };
            let then = if words.skip("then") { vec![item(words)?] } else { Vec::new() };
            Command::Complete { work_id, token, result, then }
        }
        _ => {
            let error = words.get("error")?.unwrap_or_default();
            Command::Fail { work_id, token, error, retry: words.get("retry")?.unwrap_or(true) }
        }
    })
}

fn of_worker(verb: &str, words: &mut Words<'_>, world: &World) -> Result<Command, String> {
    let name: String = words.next("a node")?;
    let node = name.parse().map_err(|error| format!("{error}"))?;
    let lease = words.span("lease")?.unwrap_or(limits::LEASE_DEFAULT);
    if verb == "heartbeat" {
        let item: String = words.next("an item")?;
        let token = world.token(&item, Some(&name))?;
        let work_id = item.parse().map_err(|error| format!("{error}"))?;
        return Ok(Command::Heartbeat { node, claims: vec![(work_id, token)], lease });
    }
    Ok(Command::Claim(Claim {
        node,
        capabilities: words.list("capabilities")?.into_iter().collect(),
        labels: [].into(),
        work_types: words.list("types")?.into_iter().collect(),
        limit: words.get("limit")?.unwrap_or(1),
        lease,
    }))
}

fn of_lock(verb: &str, words: &mut Words<'_>, world: &World) -> Result<Command, String> {
    let lock: String = words.next("a lock")?;
    let owner: String = words.next("an owner")?;
    let name = lock.parse().map_err(|error| format!("{error}"))?;
    if verb == "unlock" {
        return Ok(Command::LockRelease { name, token: world.token(&lock, Some(&owner))? });
    }
    let ttl = words.span("ttl")?.unwrap_or(Span::seconds(10));
    let wait = words.span("wait")?;
    let asker = RequestId(world.entries);
    Ok(Command::LockAcquire { name, owner, ttl, wait, asker })
}

fn of_operator(verb: &str, words: &mut Words<'_>) -> Result<Command, String> {
    if verb == "node" {
        let node = words.next("a node")?;
        let cpu_milli = words.milli("cpu")?;
        let gpu_devices = words.get("gpus")?.unwrap_or(0);
        let capacity = Some(Capacity { cpu_milli, gpu_devices, ..Capacity::default() });
        return Ok(Command::SetCapacity { node, capacity, by: ReportedBy::Agent });
    }
    let queue = words.next("a queue")?;
    let settings = QueueSettings {
        weight: words.get("weight")?.unwrap_or(1),
        max_running: words.get("max-running")?,
        max_queued: words.get("max-queued")?,
        max_priority: words.get("max-priority")?,
        max_gpu_milli: Some(words.milli("max-gpu")?).filter(|milli| *milli > 0),
    };
    Ok(Command::SetQueue { queue, settings })
}
