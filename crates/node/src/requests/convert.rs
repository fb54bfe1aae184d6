//! Between the wire and the core: requests are checked here once, and everything behind trusts them.

pub mod access;
mod builds;
pub mod capacity;
mod caveats;
pub mod config;
pub mod course;
pub mod damage;
pub mod data;
pub mod event;
pub mod job;
pub mod json;
pub mod loops;
pub mod mode;
pub mod near_limits;
pub mod optimization;
pub mod outputs;
pub mod pair;
pub mod provenance;
pub mod run;
pub mod task;
pub mod training;
pub mod usage;
mod warm;
pub mod words;

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use ringrift_core::command;
use ringrift_core::data::Placement;
use ringrift_core::id::QueueName;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::{
    Dependency, Item, Needs, NewItem, Payload, Predecessor, State, Status,
};
use ringrift_core::queue::why::Reason;
use ringrift_core::run::RunSpec;
use ringrift_core::run::trial;
use ringrift_core::time::{Moment, Span};
use ringrift_spec::resources::http::{demand, resources};
pub use ringrift_spec::time::seconds;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::problem::Code;
use ringrift_wire::status::Role;
use ringrift_wire::work::{self, ItemStatus};

use super::failure::Failure;

/// [`limits::CLAIM_ITEMS_MAX`] as the wire's type.
const CLAIM_ITEMS_MAX: u32 = 256;
const _: () = assert!(CLAIM_ITEMS_MAX as usize == limits::CLAIM_ITEMS_MAX);

/// The longest wait in one request, for work, a lock or events: proxies on the way give up at about
/// a minute.
pub const WAIT_MAX: Span = Span::seconds(60);

/// Reads an identifier, a work id or a token.
pub fn id<T>(field: &str, text: &str) -> Result<T, Failure>
where
    T: FromStr,
    T::Err: std::fmt::Display,
{
    text.parse().map_err(|error: T::Err| Failure::invalid(field, format!("is not valid: {error}")))
}

/// Reads how long a request may wait for its answer.
pub fn wait(field: &str, seconds: f64) -> Result<Duration, Failure> {
    let wait = span(field, seconds)?;
    if wait > WAIT_MAX {
        let most = WAIT_MAX.0 / 1_000;
        return Err(Failure::invalid(field, format!("must be at most {most}")));
    }
    Ok(Duration::from_millis(wait.0))
}

/// Unix seconds.
pub fn unix_seconds(moment: Moment) -> f64 {
    moment.0 as f64 / 1_000.0
}

/// The machine names its own fields; callers know those of the wire.
pub fn wire_field(failure: Failure) -> Failure {
    failure.rename(|field| {
        let (path, name) = field.rsplit_once('.').unwrap_or(("", field));
        let name = match name {
            "attempts_max" => "max_attempts",
            "attempt_timeout" => "timeout_seconds",
            "delay" => "delay_seconds",
            "pending_timeout" => "pending_timeout_seconds",
            "total_timeout" => "total_timeout_seconds",
            "gpu_milli" => "resources.gpus",
            "payload" => "config",
            "limit" => "max_items",
            "lease" => "lease_seconds",
            "ttl" => "ttl_seconds",
            "wait" => "wait_seconds",
            "needs" => "capabilities",
            other => other,
        };
        let path = path.strip_suffix("needs").map_or(path, |path| path.trim_end_matches('.'));
        if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
    })
}

/// The same for a request that is one item: the machine numbers items, the caller sent only one.
pub fn wire_field_of_one(failure: Failure) -> Failure {
    wire_field(failure).rename(|field| field.strip_prefix("items[0].").unwrap_or(field).to_owned())
}

/// The item that `POST /work/add` asks for.
pub fn new_item(add: work::Add) -> Result<NewItem, Failure> {
    let work::Add {
        key,
        queue,
        work_type,
        priority,
        config,
        timeout_seconds,
        max_attempts,
        pending_timeout_seconds,
        total_timeout_seconds,
        delay_seconds,
        group,
        after,
        resources,
        mut capabilities,
        labels,
        notify,
    } = add;
    if !config.is_object() {
        let text = "config must be a JSON object";
        return Err(Failure::problem(Code::WrongType, text).at("config"));
    }
    capabilities.extend(config::check(&work_type, &config)?);
    json::check_depth("config", config.json())?;
    // A repeat under the same key is compared as text, and may order its fields differently.
    let config = if key.is_some() { config.sorted().to_string() } else { config.to_string() };
    let optional = |field, seconds: Option<f64>| seconds.map(|it| span(field, it)).transpose();
    let after = after.iter().enumerate().map(|(at, after)| dependency(at, after));
    Ok(NewItem {
        key,
        queue: id("queue", &queue)?,
        work_type,
        priority,
        payload: Payload::Opaque(config),
        needs: Needs { capabilities, labels, demand: demand(resources)? },
        attempts_max: max_attempts,
        attempt_timeout: span("timeout_seconds", timeout_seconds)?,
        pending_timeout: optional("pending_timeout_seconds", pending_timeout_seconds)?,
        total_timeout: optional("total_timeout_seconds", total_timeout_seconds)?,
        delay: span("delay_seconds", delay_seconds)?,
        group: group.map(|group| id("group", &group)).transpose()?,
        after: after.collect::<Result<_, _>>()?,
        notify,
    })
}

fn dependency(at: usize, after: &work::After) -> Result<Dependency, Failure> {
    let work::After { work_id, earlier, condition } = after;
    let on = match (work_id, earlier) {
        (Some(work_id), None) => Predecessor::Item(id(&format!("after[{at}].work_id"), work_id)?),
        (None, Some(place)) => Predecessor::Earlier(*place),
        (Some(_), Some(_)) | (None, None) => {
            let problem = "must name an item by exactly one of work_id and earlier";
            return Err(Failure::invalid(format!("after[{at}]"), problem));
        }
    };
    Ok(Dependency { on, ok: *condition == work::Condition::Ok })
}

/// The items that a claim may get.
#[derive(Debug, PartialEq, Eq)]
pub enum Wanted {
    /// Any that suit the claimer. It waits for them no longer than this.
    Suitable { wait: Duration },
    /// The one that was added with this key.
    Keyed { queue: QueueName, key: String },
}

fn wanted(key: Option<String>, queue: Option<String>, wait: Duration) -> Result<Wanted, Failure> {
    match (key, queue) {
        (None, None) => Ok(Wanted::Suitable { wait }),
        (None, Some(_)) => Err(Failure::invalid("queue", "must be absent without key")),
        (Some(_), _) if !wait.is_zero() => {
            Err(Failure::invalid("wait_seconds", "must be 0 with key: such a claim does not wait"))
        }
        (Some(key), None) => Ok(Wanted::Keyed { queue: QueueName::default(), key }),
        (Some(key), Some(queue)) => Ok(Wanted::Keyed { queue: id("queue", &queue)?, key }),
    }
}

/// The claim that `POST /work/claim` asks for, and the items that it may get.
pub fn claim(claim: work::Claim) -> Result<(command::Claim, Wanted), Failure> {
    let work::Claim {
        node_id,
        capabilities,
        labels,
        work_types,
        max_items,
        lease_seconds,
        wait_seconds,
        key,
        queue,
    } = claim;
    let wanted = wanted(key, queue, wait("wait_seconds", wait_seconds)?)?;
    // The machine checks these too, but a claim that finds no work never comes to it.
    page("max_items", max_items, CLAIM_ITEMS_MAX)?;
    let lease = span("lease_seconds", lease_seconds)?;
    if !(limits::LEASE_MIN..=limits::LEASE_MAX).contains(&lease) {
        let least = limits::LEASE_MIN;
        let most = limits::LEASE_MAX;
        return Err(Failure::invalid("lease_seconds", format!("must be {least} to {most}")));
    }
    let node = id("node_id", &node_id)?;
    let claim = command::Claim { node, capabilities, labels, work_types, limit: max_items, lease };
    ringrift_core::machine::check_claim(&claim)?;
    Ok((claim, wanted))
}

/// The items of a claim, as their holder sees them. See [`work::ClaimQuery`] for `programs_once`.
pub fn claimed_items(
    machine: &Machine,
    items: &[Arc<Item>],
    programs_once: bool,
) -> Vec<work::WorkItem> {
    let mut embedded_data = false;
    let convert = |(at, item): (usize, &Arc<Item>)| {
        let before = if programs_once { items[..at].last() } else { None };
        let short = before.and_then(|before| config::without_program(machine, before, item));
        let source = if short.is_none() { provenance::claimed(machine, item) } else { None };
        let reuse_key = if short.is_none() { warm::reuse_key(machine, item) } else { None };
        let config = short.unwrap_or_else(|| {
            let config = config::render(machine, item);
            embedded_data = Placement::Anywhere.is_in(config.json())
                && machine.placement_of(item) == Placement::Anywhere;
            config
        });
        let token = item.state.lease().map(|lease| lease.token.to_string());
        let files = item.origin().map(|origin| machine.file_checks(origin)).unwrap_or_default();
        let training = warm::part(machine, item);
        work::WorkItem {
            token,
            embedded_data,
            source,
            training,
            reuse_key,
            files,
            ..with_config(machine, item, config)
        }
    };
    items.iter().enumerate().map(convert).collect()
}

/// An item as others than its holder see it. It has no token: with one they could act in the holder's place.
pub fn work_item(machine: &Machine, item: &Item) -> work::WorkItem {
    with_config(machine, item, config::render(machine, item))
}

fn with_config(machine: &Machine, item: &Item, config: ExactJson) -> work::WorkItem {
    let Item {
        id,
        request,
        awaited: _,
        state,
        attempts,
        deliveries: _,
        claims_lost: _,
        created,
        last_error,
        last_node,
    } = item;
    let lease = state.lease();
    let result = match state {
        State::Completed(completion) => Some(completion.result.parse().unwrap_or_default()),
        State::Delayed { .. }
        | State::Blocked { .. }
        | State::Ready { .. }
        | State::Claimed(_)
        | State::Dead { .. }
        | State::Cancelled { .. } => None,
    };
    let gpus = lease.map(|lease| lease.share.gpus.as_slice()).unwrap_or_default();
    let capacity = lease.and_then(|lease| machine.capacity(&lease.node));
    let device = |(device, milli): &(u16, u16)| work::Device {
        device: *device,
        id: capacity.and_then(|it| it.gpus.get(device)).map(|gpu| gpu.id.clone()),
        part: f64::from(*milli) / 1_000.0,
    };
    work::WorkItem {
        work_id: id.to_string(),
        work_type: request.work_type.clone(),
        queue: request.queue.to_string(),
        priority: request.priority,
        status: words::item_status(item.status()),
        config,
        attempts: (*attempts).into(),
        starts: machine.starts(*id),
        checkpoint: machine.checkpoint_of(item),
        checkpoints: data::checkpoints(machine, machine.checkpoints_of(item)),
        fallback: machine
            .fallback_of(item)
            .map(|(fallback, cause)| data::fallback(fallback, cause).into()),
        max_attempts: request.attempts_max,
        timeout_seconds: seconds(request.attempt_timeout),
        created_at: unix_seconds(*created),
        claimed_by: last_node.as_ref().map(ToString::to_string),
        token: None,
        deadline: lease.map(|lease| unix_seconds(lease.deadline)),
        run_id: item.origin().map(|origin| origin.run.to_string()),
        engines_key: config::engines_key(machine, item),
        reuse_key: None,
        files: Vec::new(),
        workspace_key: config::workspace_key(machine, item),
        source: None,
        training: None,
        embedded_data: false,
        row: config::row_address(machine, item),
        array_id: item.element().map(|element| element.array.to_string()),
        array_index: item.element().map(|element| element.index),
        devices: gpus.iter().map(device).collect(),
        cpu: lease.map_or(0.0, |lease| f64::from(lease.share.cpu_milli) / 1_000.0),
        memory_mib: lease.map_or(0, |lease| lease.share.memory_mib),
        cause: cause_of_death(state),
        result,
        error: last_error.as_deref().map(str::to_owned),
        ended_at: state.ended().map(unix_seconds),
        why: Vec::new(),
    }
}

fn cause_of_death(state: &State) -> Option<work::DeathCause> {
    match state {
        State::Dead { cause, .. } => Some(words::death_cause(*cause)),
        State::Delayed { .. }
        | State::Blocked { .. }
        | State::Ready { .. }
        | State::Claimed(_)
        | State::Completed(_)
        | State::Cancelled { .. } => None,
    }
}

/// The reasons for which an item waits, as callers see them.
pub fn reasons(reasons: &[Reason]) -> Vec<work::Pending> {
    reasons.iter().map(words::pending).collect()
}

/// A status by which history can be filtered.
pub fn ended_status(status: &ItemStatus) -> Result<Status, Failure> {
    match status {
        ItemStatus::Completed => Ok(Status::Completed),
        ItemStatus::Failed => Ok(Status::Dead),
        ItemStatus::Cancelled => Ok(Status::Cancelled),
        ItemStatus::Pending
        | ItemStatus::Delayed
        | ItemStatus::Blocked
        | ItemStatus::Claimed
        | ItemStatus::Running
        | ItemStatus::Unknown(_) => {
            let word = status.as_str();
            let problem = format!("is {word:?}, not one of completed, failed, cancelled");
            Err(Failure::invalid("status", problem))
        }
    }
}

/// A number of lines that a caller may ask for.
pub fn page(field: &str, asked: u32, most: u32) -> Result<usize, Failure> {
    if (1..=most).contains(&asked) {
        Ok(usize::try_from(asked).unwrap_or(usize::MAX))
    } else {
        Err(Failure::invalid(field, format!("must be 1 to {most}, not {asked}")))
    }
}

/// The index of the pair that an item is; nothing when it is none.
pub fn pair_of(machine: &Machine, item: &Item) -> Option<u32> {
    let origin = item.origin()?;
    let spec = &machine.run(&origin.run)?.spec;
    match spec {
        RunSpec::Job(_) => None,
        // The runner knows a pair by its opening.
        RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => {
            Some(spec.opening_of(origin.matchup, origin.index))
        }
    }
}

/// The result of a completed item, for the machine: JSON text, and the games when it is a pair.
pub fn work_result(
    result: &ExactJson,
    pair_index: Option<u32>,
) -> Result<command::WorkResult, Failure> {
    let text = result.to_string();
    if text.len() > limits::RESULT_BYTES_MAX {
        let problem = format!("holds {} of at most {} bytes", text.len(), limits::RESULT_BYTES_MAX);
        return Err(Failure::invalid("result", problem));
    }
    json::check_depth("result", &text)?;
    let pair = match pair_index {
        None => None,
        Some(trial::INDEX) => pair::of_trial(&json::parse_field("result", result)?)?,
        Some(index) => Some(match result.get(ringrift_wire::any_game::REPORT_FIELD) {
            Some(report) => pair::of_own_runner(&report.rounded())?,
            None => pair::result(&json::parse_field("result", result)?, index)?,
        }),
    };
    Ok(command::WorkResult { text, pair })
}

/// The role of an agent with a replica.
pub const fn role(role: ringrift_consensus::Role) -> Role {
    match role {
        ringrift_consensus::Role::Leader => Role::Leader,
        ringrift_consensus::Role::Follower => Role::Follower,
        ringrift_consensus::Role::Candidate => Role::Candidate,
        ringrift_consensus::Role::Learner => Role::Learner,
        ringrift_consensus::Role::Stopped => Role::Stopped,
    }
}

/// Reads seconds.
pub fn span(field: &str, seconds: f64) -> Result<Span, Failure> {
    Ok(ringrift_spec::time::span(field, seconds)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_become_whole_milliseconds() {
        assert_eq!(span("ttl_seconds", 0.3).unwrap(), Span(300));
        assert_eq!(span("ttl_seconds", 30.0).unwrap(), Span::seconds(30));
        for bad in [-1.0, f64::NAN, f64::INFINITY, 1e300] {
            assert!(span("ttl_seconds", bad).is_err(), "{bad} must be refused");
        }
    }

    #[test]
    fn a_claim_gets_suitable_items_or_the_one_with_its_key() {
        let second = Duration::from_secs(1);
        let text = |text: &str| Some(text.to_owned());
        let keyed = |queue: &str| Wanted::Keyed { queue: queue.parse().unwrap(), key: "a".into() };
        assert_eq!(wanted(None, None, second).unwrap(), Wanted::Suitable { wait: second });
        assert_eq!(wanted(text("a"), None, Duration::ZERO).unwrap(), keyed("default"));
        assert_eq!(wanted(text("a"), text("team"), Duration::ZERO).unwrap(), keyed("team"));
        assert!(wanted(text("a"), None, second).is_err(), "it does not wait");
        assert!(wanted(None, text("team"), second).is_err(), "a queue alone is no wish");
    }

    #[test]
    fn the_machines_fields_become_the_wires() {
        let renamed = |field: &str, one: bool| {
            let failure = Failure::invalid(field, "must be 1");
            let failure = if one { wire_field_of_one(failure) } else { wire_field(failure) };
            let problem = failure.into_problem();
            assert!(problem.error.ends_with(" must be 1"), "{}", problem.error);
            assert!(problem.error.starts_with(problem.field.as_deref().unwrap()));
            problem.field.unwrap()
        };
        assert_eq!(renamed("items[3].attempts_max", false), "items[3].max_attempts");
        assert_eq!(renamed("items[0].attempts_max", true), "max_attempts");
        assert_eq!(renamed("items[0].needs.labels", true), "labels");
        assert_eq!(renamed("limit", false), "max_items");
        assert_eq!(renamed("labels", false), "labels");
    }
}
