//! The line with which another machine uses a new token.

use std::io::{self, IsTerminal as _};
use std::net::IpAddr;

use ringrift_client::Client;
use ringrift_wire::access::{MadeToken, NewToken, TokenRole};
use ringrift_wire::status::ClusterMembers;
use serde::Serialize;

use crate::clusters::normalized;
use crate::connection::Connection;
use crate::output::{self, Failure};
use crate::url;

/// Seconds between tries, so that a machine that boots waits 17 minutes for its head. Before version 7.71, curl's own
/// retries do not cover a head that is switched off.
const PAUSES: &str = "1 2 4 8 16 32 64 128 256 512 0";

#[derive(Debug, clap::Args)]
pub(crate) struct InvitationFlags {
    /// The address at which the other machine reaches the cluster, for the printed line [default: the one that this
    /// command uses, unless that is loopback; else the leader's own].
    #[arg(long, value_name = "HOST[:PORT]", value_parser = parse_address)]
    address: Option<String>,
    /// Print the line for the other machine in place of the token.
    #[arg(long)]
    command: bool,
}

/// The output with `--json`.
#[derive(Serialize)]
struct Made<'a> {
    #[serde(flatten)]
    token: &'a MadeToken,
    command: &'a str,
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    let address = normalized(text);
    let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "-._:/[]".contains(sign);
    let has_other_scheme = address.contains("://") && !address.starts_with("https://");
    if url::host(&address).is_empty() || !address.chars().all(is_plain) || has_other_scheme {
        return Err("it must be HOST or HOST:PORT, or for an API token an https:// URL");
    }
    Ok(address)
}

/// Makes a token. It stands alone on standard output, so that it can go into a file.
pub(super) async fn create(
    client: &Client,
    connection: &Connection,
    wanted: &NewToken,
    flags: InvitationFlags,
    usage: &str,
    json: bool,
) -> Result<(), Failure> {
    let is_for_agent = wanted.role == TokenRole::Join;
    let advice_applies = flags.address.is_none();
    let address = match flags.address {
        Some(address) if is_for_agent && address.contains('/') => {
            let problem = "agents cannot join through a reverse proxy; give --address HOST:PORT";
            return Err(Failure::usage(problem.to_owned()));
        }
        Some(address) => address,
        None => usual_address(client, connection, is_for_agent).await?,
    };
    let made: MadeToken = client.post("/tokens", wanted).await?;
    let line = |token: &str| line(wanted, made.pinned_key.as_deref(), &address, token);
    if json {
        return output::json(&Made { token: &made, command: &line(&made.token) });
    }
    let mut note = format!("This is the token {}. No command shows it again. {usage}", made.name);
    if flags.command {
        output::line(&line(&made.token));
    } else {
        output::line(&made.token);
        // Where the token goes to a file or a variable, the notes often go to a log.
        let (shown, how) = if io::stdout().is_terminal() {
            (made.token.as_str(), "run")
        } else {
            ("TOKEN", "run this with the token in place of TOKEN")
        };
        if wanted.role != TokenRole::Work {
            note.push_str(&format!("\nOn the other machine, {how}:\n\n  {}\n", line(shown)));
        }
    }
    output::note(&note);
    if advice_applies && let Some(advice) = advice(&address, is_for_agent) {
        output::note(&advice);
    }
    Ok(())
}

async fn usual_address(
    client: &Client,
    connection: &Connection,
    is_for_agent: bool,
) -> Result<String, Failure> {
    let used = client.address();
    let is_url = connection.agents.iter().any(|given| given.trim_end_matches('/') == used);
    if !url::is_loopback(used)
        && let Some(bare) = used.strip_prefix("https://")
    {
        if !is_url {
            return Ok(bare.to_owned());
        }
        if !is_for_agent {
            return Ok(used.to_owned());
        }
    }
    let ClusterMembers { leader_id, members, .. } = client.get("/cluster/members").await?;
    let leader = members.into_iter().find(|member| member.node_id == leader_id);
    let problem = "the cluster has no leader at the moment; try again";
    leader.map(|member| member.http_address).ok_or_else(|| Failure::failed(problem.to_owned()))
}

fn line(wanted: &NewToken, pinned_key: Option<&str>, address: &str, token: &str) -> String {
    let quoted = |word: &str| shlex::try_quote(word).unwrap_or_default().into_owned();
    if wanted.role != TokenRole::Join {
        return format!("ringrift login {} --token {token}", quoted(address));
    }
    // A leader of version 0.1.0 serves no programs.
    let Some(key) = pinned_key else {
        return format!(
            "ringrift-agent --join {} --behind-nat --join-token {token}",
            quoted(address)
        );
    };
    let url = quoted(&format!("https://{address}/join"));
    let mut fetch = format!("curl -fsSk --pinnedpubkey {key} {url}");
    if wanted.reusable {
        // After the last try, the script is `exit 1`, so that the provider sees a failure.
        fetch = format!("(for s in {PAUSES}; do {fetch} && exit; sleep $s; done; echo exit 1)");
    }
    format!("{fetch} | RINGRIFT_JOIN_TOKEN={token} sh")
}

fn advice(address: &str, is_for_agent: bool) -> Option<String> {
    if url::is_loopback(address) {
        let advice = "This cluster listens only on loopback. For other machines, start its agent with --listen 0.0.0.0:8770.";
        return is_for_agent.then(|| advice.to_owned());
    }
    let ip: IpAddr = url::host(address).parse().ok()?;
    let is_private = match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    };
    is_private.then(|| {
        format!("{ip} is a private address. Outside its network, put the public one in its place, as --address does.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_stays_one_command_in_any_shell() {
        let wanted =
            |role| NewToken { name: None, role, queue: None, ttl_seconds: None, reusable: false };
        let address = parse_address("2001:db8::1").unwrap();
        assert_eq!(
            line(&wanted(TokenRole::Read), None, &address, "rrt_1"),
            "ringrift login '[2001:db8::1]:8770' --token rrt_1"
        );
        assert_eq!(
            line(&wanted(TokenRole::Join), Some("sha256//a+b="), &address, "rrt_1"),
            "curl -fsSk --pinnedpubkey sha256//a+b= 'https://[2001:db8::1]:8770/join' | RINGRIFT_JOIN_TOKEN=rrt_1 sh"
        );
        for text in ["", "a b", "$(reboot)", "http://head:8770"] {
            assert!(parse_address(text).is_err(), "{text}");
        }
    }
}
