//! `ringrift`: submit, watch and cancel work on a RingRift cluster.

mod clusters;
mod commands;
mod connection;
mod input;
mod kubectl;
mod kubernetes;
mod large;
mod output;
mod patience;
mod project;
mod staleness;
mod transfer;
mod url;

use std::process::ExitCode;

use clap::FromArgMatches as _;

fn main() -> ExitCode {
    ringrift_wire::version::set_commit(option_env!("RINGRIFT_COMMIT"));
    let words: Vec<_> = std::env::args_os().collect();
    let parsed = if kubectl::is_plugin(&words) {
        kubectl::connect(words)
    } else {
        let matches = commands::help::command().get_matches_from(words);
        let mut args =
            commands::Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
        args.connection.prefer_flags(&matches);
        Ok((args, None))
    };
    let (args, access) = match parsed {
        Ok(parsed) => parsed,
        Err(failure) => return output::fail(&failure.message, failure.exit),
    };
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return output::fail(&format!("cannot start: {error}"), 1),
    };
    let ignores_proxy = args.connection.ignores_proxy();
    match runtime.block_on(run(args, access)) {
        Ok(code) => code,
        Err(failure) if failure.exit == output::EXIT_UNREACHABLE && ignores_proxy => {
            let hint = "HTTPS_PROXY does not count here; if the way needs it, give it as --proxy.";
            output::fail(&format!("{} {hint}", failure.message), failure.exit)
        }
        Err(failure) => output::fail(&failure.message, failure.exit),
    }
}

async fn run(
    mut args: commands::Args,
    access: Option<kubectl::Access>,
) -> Result<ExitCode, output::Failure> {
    if !cfg!(target_os = "linux")
        && let Some(name) = args.command.part_for_linux()
    {
        let text = format!("`ringrift {name}` needs Linux; run it on a machine of the cluster");
        return Err(output::Failure::usage(text));
    }
    // A task may be unable to read the connection's settings, and needs none.
    if matches!(args.command, commands::Command::Checkpoint) {
        return commands::checkpoint::run(args.json);
    }
    let mut command = args.command;
    if let commands::Command::Logins(logins) = command {
        return commands::login::run(&args.connection, logins, args.json).await;
    }
    if let Some(timeout) = args.connection.reconnect_timeout {
        output::outage::set_timeout(timeout);
    }
    args.connection.complete(command.needs_agent())?;
    if command.needs_agent() {
        connection::await_start(&args.connection).await;
    }
    let (tunnel, login) = access.unzip();
    let mut connection = match login.flatten() {
        Some(login) => login.client(&args.connection.agents).await?,
        None => connection::open(&args.connection)?,
    };
    if tunnel.is_some() {
        connection = connection.persisting(connection::TUNNEL_ROUNDS);
    }
    if let Some(id) = command.id_mut() {
        input::last::resolve(&connection, id).await?;
    }
    if let commands::Command::Ui(ui) = &mut command {
        ui.has_tunnel = tunnel.is_some();
    }
    let is_for_browser = matches!(command, commands::Command::Ui(_));
    let outcome = commands::carry_out(&connection, &args.connection, args.json, command).await;
    connection.close().await;
    if is_for_browser
        && outcome.is_ok()
        && let Some(tunnel) = tunnel
    {
        tunnel.hold().await?;
    }
    outcome
}
