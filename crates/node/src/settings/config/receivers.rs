//! The receivers of notifications, from variables and from a file. Their addresses and keys are secrets, so no error has them.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use jiff::civil::Time;
use jiff::tz::TimeZone;
use reqwest::Url;
use ringrift_core::event::Severity;
use ringrift_core::id::ReceiverName;
use ringrift_core::notify::RECEIVERS_MAX;
use ringrift_core::time::Moment;
use serde::Deserialize;

use super::{ConfigError, setting};
use crate::settings::args::NotifyArgs;

/// Far more than the largest number of receivers needs.
const FILE_BYTES_MAX: u64 = 64 * 1024;
/// The folder with the rules of time zones.
const ZONES: &str = "/usr/share/zoneinfo";

/// The form of a receiver's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ReceiverKind {
    Slack,
    Discord,
    Webhook,
    Cloudevents,
}

/// One receiver.
#[derive(Clone)]
pub struct Receiver {
    pub name: ReceiverName,
    pub kind: ReceiverKind,
    pub(crate) url: Url,
    /// Each gives a signature.
    pub keys: Vec<Vec<u8>>,
    /// The lowest severity that it gets.
    pub least: Severity,
    /// Their beginning and their end.
    quiet_hours: Option<([Time; 2], TimeZone)>,
    /// The address of the pages, without a slash at its end.
    pub pages: Option<String>,
}

impl fmt::Debug for Receiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Receiver").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Receiver {
    /// Whether this time of the wall clock is in its quiet hours.
    pub(crate) fn is_quiet(&self, wall: Moment) -> bool {
        let now =
            i64::try_from(wall.0).ok().and_then(|millis| Timestamp::from_millisecond(millis).ok());
        self.quiet_hours.as_ref().zip(now).is_some_and(|(([from, to], zone), now)| {
            let time = zone.to_datetime(now).time();
            if from <= to { (*from..*to).contains(&time) } else { !(*to..*from).contains(&time) }
        })
    }
}

/// A receiver as people write it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenReceiver {
    kind: ReceiverKind,
    url: String,
    secret: Option<String>,
    severity: Option<String>,
    quiet_hours: Option<String>,
    time_zone: Option<String>,
}

pub(super) fn all(args: NotifyArgs) -> Result<Vec<Receiver>, ConfigError> {
    let NotifyArgs {
        slack_webhook_url,
        discord_webhook_url,
        webhook_url,
        webhook_secret,
        alert_level,
        receivers_file,
        pages_url,
    } = args;
    let least = severity(&alert_level).map_err(|problem| setting("--alert-level", problem))?;
    let pages = pages_url.filter(|url| !url.is_empty()).map(|it| url(&it)).transpose();
    let pages = pages.map_err(|problem| setting("--pages-url", problem))?;
    let mut written = Vec::new();
    for (flag, name, kind, url, secret) in [
        ("--slack-webhook-url", "slack", ReceiverKind::Slack, slack_webhook_url, None),
        ("--discord-webhook-url", "discord", ReceiverKind::Discord, discord_webhook_url, None),
        ("--webhook-url", "webhook", ReceiverKind::Webhook, webhook_url, webhook_secret),
    ] {
        let receiver = |url| WrittenReceiver {
            kind,
            url,
            secret,
            severity: None,
            quiet_hours: None,
            time_zone: None,
        };
        written.extend(
            url.filter(|url| !url.is_empty()).map(|url| (flag, name.to_owned(), receiver(url))),
        );
    }
    if let Some(path) = receivers_file {
        let file = read(&path).map_err(|problem| {
            setting("--receivers-file", format!("is {}, which {problem}", path.display()))
        })?;
        written
            .extend(file.into_iter().map(|(name, receiver)| ("--receivers-file", name, receiver)));
    }
    let mut receivers: Vec<Receiver> = Vec::new();
    for (flag, name, written) in written {
        if receivers.len() >= RECEIVERS_MAX || receivers.iter().any(|it| it.name.as_str() == name) {
            return Err(setting(
                flag,
                format!(
                    "has {name}, but at most {RECEIVERS_MAX} notification targets are allowed, each with a unique name"
                ),
            ));
        }
        let checked = check(&name, written, least, pages.as_ref());
        receivers.push(checked.map_err(|problem| {
            setting(flag, format!("has the notification target {name}, whose {problem}"))
        })?);
    }
    Ok(receivers)
}

/// The links in messages lead there, so browsers may call the agent by that name.
pub(super) fn hosts_of_pages(args: &NotifyArgs) -> Vec<String> {
    let Some(pages) = pages_url(args) else { return Vec::new() };
    let host = pages.host_str().unwrap_or_default();
    // The header `Origin` has the port too.
    let with_port = pages.port().map(|port| format!("{host}:{port}"));
    with_port.into_iter().chain([host.to_owned()]).collect()
}

pub(super) fn pages_url(args: &NotifyArgs) -> Option<Url> {
    url(args.pages_url.as_ref()?).ok()
}

fn read(path: &Path) -> Result<BTreeMap<String, WrittenReceiver>, String> {
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(|error| format!("cannot be read: {error}"))? as u64 > FILE_BYTES_MAX {
        return Err(format!("has more than {FILE_BYTES_MAX} bytes"));
    }
    // The parser's own error would quote the file.
    serde_saphyr::from_str(&text).map_err(|error| {
        let line = error.location().map(|at| format!(" in line {}", at.line())).unwrap_or_default();
        format!(
            "is not valid{line}: each name needs a kind (slack, discord, webhook or cloudevents) and a url, and may have secret, \
             severity, quiet_hours and time_zone"
        )
    })
}

fn check(
    name: &str,
    written: WrittenReceiver,
    least: Severity,
    pages: Option<&Url>,
) -> Result<Receiver, String> {
    let WrittenReceiver { kind, url: address, secret, severity: own, quiet_hours, time_zone } =
        written;
    let key = |word: &str| {
        BASE64_STANDARD.decode(word.strip_prefix("whsec_")?).ok().filter(|key| !key.is_empty())
    };
    let keys =
        secret.iter().flat_map(|secret| secret.split_whitespace()).map(key).collect::<Option<_>>();
    let zone = time_zone.map_or(Ok(TimeZone::UTC), |name| zone(&name))?;
    Ok(Receiver {
        name: name.parse().map_err(|error| format!("name is not valid: {error}"))?,
        kind,
        url: url(&address).map_err(|problem| format!("url {problem}"))?,
        keys: keys.ok_or(
            "secret must be whsec_ and a key in base64, such as from `echo whsec_$(openssl rand -base64 32)`",
        )?,
        least: own
            .map_or(Ok(least), |word| severity(&word))
            .map_err(|problem| format!("severity {problem}"))?,
        quiet_hours: quiet_hours.map(|text| hours(&text)).transpose()?.map(|hours| (hours, zone)),
        pages: pages.map(|url| url.as_str().trim_end_matches('/').to_owned()),
    })
}

fn url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text.trim()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or("must be an address that begins with https:// or http://")
}

pub fn severity(word: &str) -> Result<Severity, String> {
    Severity::named(word)
        .ok_or_else(|| format!("is {word:?}, not info, warning, error or critical"))
}

fn hours(text: &str) -> Result<[Time; 2], String> {
    let times = text
        .split_once('-')
        .and_then(|(from, to)| Some([from.trim().parse().ok()?, to.trim().parse().ok()?]));
    times.ok_or_else(|| format!("quiet_hours are {text:?}, not two times such as 22:00-07:00"))
}

fn zone(name: &str) -> Result<TimeZone, String> {
    let of_file = std::fs::read(Path::new(ZONES).join(name))
        .ok()
        .and_then(|rules| TimeZone::tzif(name, &rules).ok());
    of_file.or_else(|| TimeZone::posix(name).ok()).ok_or_else(|| {
        format!("time_zone is {name:?}, which is neither a file in {ZONES} nor a rule such as CET-1CEST,M3.5.0,M10.5.0/3")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_file(text: &str) -> Result<Vec<Receiver>, String> {
        let file = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
        std::fs::write(&file, text).map_err(|error| error.to_string())?;
        let words = ["agent", "--receivers-file", &file.path().to_string_lossy()];
        all(<crate::settings::args::Args as clap::Parser>::parse_from(words).notify)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn quiet_hours_pass_midnight_and_follow_summer_time() {
        let text = "a: {kind: slack, url: 'https://a', quiet_hours: 22:00-07:00, time_zone: 'CET-1CEST,M3.5.0,M10.5.0/3'}";
        let receiver = of_file(text).unwrap().remove(0);
        let is_quiet = |time: &str| {
            receiver.is_quiet(Moment(
                time.parse::<Timestamp>().unwrap().as_millisecond().unsigned_abs(),
            ))
        };
        let times =
            ["2026-01-01T20:59Z", "2026-01-01T21:00Z", "2026-01-01T05:30Z", "2026-07-01T05:30Z"];
        assert_eq!(times.map(is_quiet), [false, true, true, false]);
    }

    #[test]
    fn errors_name_the_fault_and_never_the_secret() {
        for (fields, fault) in [
            ("url: 'https://a/SECRET', colour: red", "line 1"),
            ("url: 'ftp://a/SECRET'", "url must be"),
            ("url: 'https://a', secret: SECRET", "secret must be"),
            ("url: 'https://a/SECRET', severity: loud", "\"loud\""),
            ("url: 'https://a/SECRET', quiet_hours: night", "22:00-07:00"),
            ("url: 'https://a/SECRET', time_zone: Nowhere/Town", "Nowhere/Town"),
        ] {
            let error = of_file(&format!("a: {{kind: webhook, {fields}}}")).unwrap_err();
            assert!(error.contains(fault) && !error.contains("SECRET"), "{error}");
        }
        assert!(
            !format!("{:?}", of_file("a: {kind: slack, url: 'https://a/SECRET'}"))
                .contains("SECRET")
        );
    }
}
