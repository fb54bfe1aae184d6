//! The git checkout of `--admin-checkout`, by the system's `git`.

use std::io;
use std::path::PathBuf;
use std::process::Stdio;

use ringrift_wire::admin::CheckoutStatus;
use tokio::process::Command;

/// Time for one command. A fetch and a merge together end before a forwarded request does.
const GIT_TIMEOUT: &str = "30s";
/// The exit code by which the program `timeout` says that the time was over.
const TIMED_OUT: i32 = 124;
/// The variables that git gets. Its hooks must not see the cluster's secret.
const VARIABLES: [&str; 6] =
    ["PATH", "HOME", "SSH_AUTH_SOCK", "http_proxy", "https_proxy", "no_proxy"];

/// A checkout whose branch follows an upstream branch.
#[derive(Debug)]
pub struct Checkout(pub PathBuf);

impl Checkout {
    /// Fetches the upstream branch, and compares it with the one that is checked out.
    pub async fn status(&self) -> io::Result<CheckoutStatus> {
        self.git(&["fetch", "--quiet"]).await?;
        let behind = self.git(&["rev-list", "--count", "HEAD..@{upstream}"]).await?;
        let commits_behind = behind.parse().map_err(io::Error::other)?;
        Ok(CheckoutStatus {
            ringrift_path: self.0.display().to_string(),
            local_branch: self.git(&["branch", "--show-current"]).await?,
            local_commit: self.git(&["rev-parse", "HEAD"]).await?,
            remote_commit: self.git(&["rev-parse", "@{upstream}"]).await?,
            commits_behind,
            has_updates: commits_behind > 0,
            has_local_changes: !self.git(&["diff", "--shortstat", "HEAD"]).await?.is_empty(),
        })
    }

    /// Moves the branch forward. git refuses if a local commit or change would be lost.
    pub async fn advance_to(&self, commit: &str) -> io::Result<()> {
        self.git(&[
            "merge",
            "--quiet",
            "--ff-only",
            "--no-overwrite-ignore",
            "--no-autostash",
            commit,
        ])
        .await
        .map(drop)
    }

    async fn git(&self, words: &[&str]) -> io::Result<String> {
        // `timeout` also ends the processes of git, such as ssh, and by SIGTERM, so that git removes its locks.
        let mut git = Command::new("timeout");
        let variables =
            VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
        git.env_clear().envs(variables).env("GIT_TERMINAL_PROMPT", "0").stdin(Stdio::null());
        git.args(["-k", "3s", GIT_TIMEOUT, "git", "-C"]).arg(&self.0).args(words);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        let cause = match git.output().await {
            Ok(output) if output.status.success() => return Ok(text(&output.stdout)),
            Ok(output) if output.status.code() == Some(TIMED_OUT) => {
                format!("it did not end within {GIT_TIMEOUT}; look at `git status` there")
            }
            Ok(output) => text(&output.stderr),
            Err(error) => error.to_string(),
        };
        Err(io::Error::other(format!(
            "`git {}` failed in {}: {cause}",
            words.join(" "),
            self.0.display()
        )))
    }
}
