//! The flags for the machine's resources: a number, or `auto`.

use std::path::Path;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use ringrift_core::limits;
use ringrift_core::time::Moment;
use ringrift_spec::budget;
use ringrift_system::disk;
use ringrift_worker::gpus::device_name;

use super::{ConfigError, contradiction, setting};
use crate::settings::args::{ResourceArgs, SshArgs};

/// The word for: whatever there is.
const AUTO: &str = "auto";
/// Processors of one node: above it one machine cannot be meant.
const CPUS_MAX: u32 = 65_536;
/// Tasks at once: above it one machine cannot be meant.
const SLOTS_MAX: u32 = 4_096;

/// The capacity given by flags. Missing values are measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Given {
    /// Thousandths of a processor.
    pub cpu_milli: Option<u32>,
    /// Mebibytes of memory.
    pub memory_mib: Option<u32>,
    /// GPU devices.
    pub gpu_devices: Option<u16>,
    /// When the machine goes away.
    pub until: Option<Moment>,
}

pub(super) fn given(resources: &ResourceArgs) -> Result<Given, ConfigError> {
    let ResourceArgs { cpus, memory_mib, gpus, gpu_devices: _, until, price: _ } = resources;
    let cpu_milli = unless_auto(cpus).map(|text| {
        milli(text).filter(|milli| *milli <= CPUS_MAX * 1_000).ok_or_else(|| {
            let problem = format!(
                "is {text:?}; give a number up to {CPUS_MAX} with at most three decimals, or {AUTO}"
            );
            setting("--cpus", problem)
        })
    });
    let memory_mib = unless_auto(memory_mib).map(|text| number("--memory-mib", text, u32::MAX));
    let gpu_devices = unless_auto(gpus).map(|text| number("--gpus", text, limits::NODE_GPUS_MAX));
    Ok(Given {
        cpu_milli: cpu_milli.transpose()?,
        memory_mib: memory_mib.transpose()?,
        gpu_devices: gpu_devices.transpose()?,
        until: until.as_deref().filter(|text| !text.is_empty()).map(moment).transpose()?,
    })
}

/// An empty text, as from a variable that a script has not set, is no price.
pub(super) fn price(resources: &ResourceArgs) -> Result<Option<f64>, ConfigError> {
    let text = resources.price.as_deref().filter(|text| !text.is_empty());
    let read = |text| {
        budget::price(text).map_err(|hint| setting("--price", format!("is {text:?}; {hint}")))
    };
    text.map(read).transpose()
}

pub(super) fn slots(slots: Option<u32>, given: Given) -> Result<u32, ConfigError> {
    let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let cpus = u32::try_from(cpus).unwrap_or(SLOTS_MAX);
    let slots = slots.unwrap_or_else(|| cpus.max(given.gpu_devices.unwrap_or(0).into()));
    if slots > SLOTS_MAX {
        return Err(setting("--slots", format!("is {slots}, more than {SLOTS_MAX}")));
    }
    Ok(slots)
}

pub(super) fn disk_limit(given: Option<u8>, is_legacy: bool, data_dir: &Path) -> u8 {
    given.unwrap_or_else(
        || if is_legacy { disk::LEGACY_LIMIT } else { disk::default_limit(data_dir) },
    )
}

pub(super) fn idle_time(
    text: Option<&str>,
    ssh: &SshArgs,
) -> Result<Option<Duration>, ConfigError> {
    const FLAG: &str = "--exit-when-idle";
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(None) };
    if ssh.ssh_hosts.iter().any(|host| !host.trim().is_empty()) {
        return Err(contradiction(
            FLAG,
            "--ssh",
            "the tasks of those machines would end with this agent",
        ));
    }
    time(FLAG, Some(text))
}

pub(super) fn time(
    flag: &'static str,
    text: Option<&str>,
) -> Result<Option<Duration>, ConfigError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(None) };
    match humantime::parse_duration(text) {
        Ok(time) if time.as_secs() > 0 => Ok(Some(time)),
        Ok(_) | Err(_) => {
            Err(setting(flag, format!("is {text:?}; give a time of at least 1s, such as 10m")))
        }
    }
}

pub(super) fn gpu_devices(resources: &ResourceArgs) -> Result<Vec<String>, ConfigError> {
    let checked = |text: &String| {
        device_name(text)
            .map_err(|remedy| setting("--gpu-devices", format!("has {text:?}; {remedy}")))
    };
    resources.gpu_devices.iter().filter(|text| !text.is_empty()).map(checked).collect()
}

fn moment(text: &str) -> Result<Moment, ConfigError> {
    let since_epoch = humantime::parse_rfc3339(text)
        .ok()
        .and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok())
        .and_then(|time| u64::try_from(time.as_millis()).ok());
    since_epoch.map(Moment).ok_or_else(|| {
        setting("--until", format!("is {text:?}; give a time such as 2026-12-24T18:00:00Z"))
    })
}

fn unless_auto(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| *text != AUTO)
}

fn number<T>(flag: &'static str, text: &str, most: T) -> Result<T, ConfigError>
where
    T: FromStr + PartialOrd + std::fmt::Display,
{
    let number = text.parse().ok().filter(|number| *number <= most);
    number.ok_or_else(|| {
        setting(flag, format!("is {text:?}; give a number from 0 to {most}, or {AUTO}"))
    })
}

/// Thousandths, as a decimal number is written: `3`, `3.5`, `0.125`.
fn milli(text: &str) -> Option<u32> {
    let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !digits(whole) || !digits(part) || part.len() > 3 {
        return None;
    }
    let part: u32 = format!("{part:0<3}").parse().ok()?;
    whole.parse::<u32>().ok()?.checked_mul(1_000)?.checked_add(part)
}
