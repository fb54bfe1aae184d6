//! Deterministic mixing: the digest of a request, and the chance of a backoff. Written out, since
//! the standard library's hashes may differ between versions and replicas may not.

use ringrift_spec::fnv::Fnv;

use crate::queue::item::{Dependency, Element, Needs, NewItem, Origin, Payload, Predecessor};
use crate::queue::resources::Demand;

/// The digest of all fields of a request, and of the number of items if it is an array. Somebody who finds a
/// collision only gets the reply to an older request of their own.
pub(in crate::machine) fn of_request(request: &NewItem, count: Option<u32>) -> [u64; 2] {
    let NewItem {
        key,
        queue,
        work_type,
        priority,
        payload,
        needs,
        attempts_max,
        attempt_timeout,
        pending_timeout,
        total_timeout,
        delay,
        group,
        after,
        notify,
    } = request;
    let mut fnv = Fnv::new();
    fnv.text(key.as_deref().unwrap_or_default());
    fnv.text(queue.as_str());
    fnv.text(work_type);
    fnv.number(u64::from(*priority));
    add_payload(&mut fnv, payload);
    let Needs { capabilities, labels, demand } = needs;
    let Demand { cpu_milli, memory_mib, gpu_milli, disk_floor_mib, gpu_memory_mib, stay_s } =
        demand;
    for number in [cpu_milli, memory_mib, gpu_milli, disk_floor_mib] {
        fnv.number(u64::from(*number));
    }
    // Requests without these keep the digest that they had before.
    for (field, number) in [(1, gpu_memory_mib), (2, stay_s)].into_iter().filter(|(_, it)| **it > 0)
    {
        fnv.number(field);
        fnv.number(u64::from(*number));
    }
    fnv.number(capabilities.len() as u64);
    for capability in capabilities {
        fnv.text(capability);
    }
    for (label, value) in labels {
        fnv.text(label);
        fnv.text(value);
    }
    fnv.number(u64::from(*attempts_max));
    fnv.number(attempt_timeout.0);
    // A real time limit is never zero, so zero can stand for `None`.
    fnv.number(pending_timeout.unwrap_or_default().0);
    fnv.number(total_timeout.unwrap_or_default().0);
    fnv.number(delay.0);
    fnv.text(group.as_ref().map_or("", |group| group.as_str()));
    for Dependency { on, ok } in after {
        let (kind, number) = match on {
            Predecessor::Item(id) => (0, id.0),
            Predecessor::Earlier(place) => (1, u64::from(*place)),
        };
        fnv.number(kind);
        fnv.number(number);
        fnv.number(u64::from(*ok));
    }
    // The flag is hashed only if it is set, so requests without it keep the digest that they had before the
    // flag existed.
    if *notify {
        fnv.number(1);
    }
    if let Some(count) = count {
        fnv.number(2);
        fnv.number(u64::from(count));
    }
    let digest = fnv.end();
    let high = digest >> 64;
    let low = digest & u128::from(u64::MAX);
    [u64::try_from(high).unwrap_or_default(), u64::try_from(low).unwrap_or_default()]
}

/// A number that looks random and is the same on every replica: one step of SplitMix64 for each
/// argument.
pub(in crate::machine) const fn chance(first: u64, second: u64) -> u64 {
    mix(mix(first).wrapping_add(second))
}

const fn mix(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

fn add_payload(fnv: &mut Fnv, payload: &Payload) {
    match payload {
        Payload::Opaque(text) => {
            fnv.number(0);
            fnv.text(text);
        }
        Payload::OfRun(Origin { run, matchup, index, replay }) => {
            fnv.number(1);
            fnv.text(run.as_str());
            fnv.number(u64::from(*matchup));
            fnv.number(u64::from(*index));
            fnv.number(u64::from(*replay));
        }
        Payload::OfArray(Element { array, index }) => {
            fnv.number(2);
            fnv.number(array.0);
            fnv.number(u64::from(*index));
        }
    }
}
