//! `ringrift ui`.

use std::ffi::OsString;
use std::process::{ExitCode, Stdio};

use ringrift_client::Client;
use serde::Serialize;
use tokio::process::Command;

use crate::output::{self, Failure};

/// Open the pages of the cluster in a browser, and log it in.
///
/// Prints the address too. Open it within a minute. It works once, and the login lasts twelve hours.
#[derive(Debug, clap::Args)]
pub(crate) struct Ui {
    /// Id of the run whose page is opened [default: the overview].
    pub(crate) run_id: Option<String>,
    /// Only print the address.
    #[arg(long)]
    pub(crate) print: bool,
    /// Whether the kubectl plugin forwards a port for the browser.
    #[arg(skip)]
    pub(crate) has_tunnel: bool,
    #[arg(long, env = "DISPLAY", hide = true)]
    pub(crate) display: Option<OsString>,
    #[arg(long, env = "WAYLAND_DISPLAY", hide = true)]
    pub(crate) wayland_display: Option<OsString>,
}

impl Ui {
    /// The program that opens an address in the browser. `None` without a desktop.
    pub(crate) fn opener(&self) -> Option<&'static str> {
        let mut displays = self.display.iter().chain(&self.wayland_display);
        let has_display = displays.any(|display| !display.is_empty());
        match (self.print, cfg!(target_os = "macos"), has_display) {
            (true, _, _) | (false, false, false) => None,
            (false, true, _) => Some("open"),
            (false, false, true) => Some("xdg-open"),
        }
    }
}

/// The output with `--json`.
#[derive(Serialize)]
struct Address<'a> {
    url: &'a str,
}

/// On this machine a browser needs no TLS, and would warn of the agents' own certificates.
fn for_browser(address: &str) -> String {
    let is_here = ["https://127.", "https://localhost:", "https://[::1]:"];
    match address.strip_prefix("https://") {
        Some(rest) if is_here.iter().any(|here| address.starts_with(here)) => {
            format!("http://{rest}")
        }
        _ => address.to_owned(),
    }
}

pub(crate) async fn run(client: &Client, args: &Ui, json: bool) -> Result<ExitCode, Failure> {
    let link = client.get_text(&format!("/ui/code?external={}", !args.has_tunnel)).await?;
    let run = args.run_id.as_ref().map(|id| format!("&run={id}")).unwrap_or_default();
    // The agent that replied is there, and it knows which codes were used.
    let root = if link.starts_with('/') { for_browser(client.address()) } else { String::new() };
    let url = format!("{root}{link}{run}");
    if json {
        output::json(&Address { url: &url })?;
    } else {
        output::line(&url);
    }
    let Some(opener) = args.opener() else { return Ok(ExitCode::SUCCESS) };
    let browser = Command::new(opener)
        .arg(&url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    if let Err(error) = browser {
        output::note(&format!(
            "cannot start {opener} ({error}); open the address yourself, within a minute"
        ));
    }
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_is_opened_where_there_is_a_desktop() {
        let ui = |print, display: Option<&str>| Ui {
            run_id: None,
            print,
            has_tunnel: false,
            display: display.map(Into::into),
            wayland_display: None,
        };
        assert!(ui(false, Some(":0")).opener().is_some());
        assert_eq!(ui(true, Some(":0")).opener(), None);
        assert_eq!(ui(false, None).opener().is_some(), cfg!(target_os = "macos"));
    }
}
