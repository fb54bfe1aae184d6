//! The limits that the cluster is near, as callers see them.

use ringrift_core::limit_usage::{LimitUsage, LimitWords};
use ringrift_wire::limits::{LimitUser, NearLimit};

/// It names the users that `usage` has.
#[must_use]
pub fn near_limit(usage: &LimitUsage) -> NearLimit {
    let LimitWords { name, remedy, unit: _ } = usage.limit.words();
    let users =
        usage.users.iter().map(|(name, used)| LimitUser { name: name.clone(), used: *used });
    NearLimit {
        limit: name.to_owned(),
        used: usage.used,
        most: usage.most,
        reached: usage.is_reached(),
        users: users.collect(),
        message: usage.in_words(),
        remedy: remedy.to_owned(),
    }
}
