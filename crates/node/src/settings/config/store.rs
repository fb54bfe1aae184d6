//! The settings of the object store.

use std::time::Duration;

use ringrift_blobs::leader::StoreSettings;
use ringrift_store::Bucket;

use super::{ConfigError, contradiction, setting};
use crate::settings::args::Args;

/// Each backup writes a snapshot.
const BACKUP_PERIOD_MIN: Duration = Duration::from_secs(1);

pub(super) fn settings(args: &Args) -> Result<StoreSettings, ConfigError> {
    let given = &args.store;
    let location = given.store.as_deref().filter(|text| !text.is_empty());
    let is_disabled = location == Some("none");
    let bucket = if is_disabled { Ok(None) } else { location.map(Bucket::open).transpose() };
    let bucket = bucket.map_err(|error| setting("--store", format!("cannot be used: {error}")))?;
    let period = humantime::parse_duration(&given.backup_every).ok();
    let backup_period = period.filter(|period| *period >= BACKUP_PERIOD_MIN).ok_or_else(|| {
        let problem =
            format!("is {:?}; give a time of at least 1s, such as 5m", given.backup_every);
        setting("--backup-every", problem)
    })?;
    let founds = args.join.iter().all(|address| address.trim().is_empty()) || args.bootstraps();
    let backup = given.backup.clone().filter(|name| !name.is_empty());
    if given.restore && bucket.is_none() {
        return Err(contradiction(
            "--restore",
            "the missing --store",
            "give the old cluster's store",
        ));
    }
    if given.restore && !founds && args.bootstrap_host.is_none() {
        return Err(contradiction(
            "--restore",
            "--join",
            "only the first agent restores; the others join it",
        ));
    }
    if backup.is_some() && !given.restore {
        return Err(contradiction(
            "--backup",
            "the missing --restore",
            "it names the backup to restore",
        ));
    }
    let backups_kept = given.backups_kept.get().into();
    let restores = given.restore && founds;
    let archive_tenants = given.archive_tenants.clone();
    Ok(StoreSettings {
        bucket,
        is_disabled,
        backup_period,
        backups_kept,
        restores,
        backup,
        archive_tenants,
    })
}
