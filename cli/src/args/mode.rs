//! Flags of `ringrift mode`.

use clap::{ArgGroup, Args as ClapArgs, Subcommand, value_parser};

/// Show and switch the protocols of the cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum Mode {
    /// Show the modes, and how far each voter has switched.
    Show,
    /// Show what a switch would do, and check the ports that it needs.
    Plan(NewModes),
    /// Switch the whole cluster while it works, and wait until the voters have switched.
    Set(NewModes),
    /// Switch to the modes that the cluster had before its last switch.
    Rollback,
}

/// A phase, or one mode or both.
#[derive(Debug, ClapArgs)]
#[command(group(ArgGroup::new("target").required(true).multiple(true)))]
pub(crate) struct NewModes {
    /// 1: http and bully. 2: hybrid and bully. 3: swim and bully. 4: swim and hybrid. 5: swim and raft.
    #[arg(group = "target", conflicts_with_all = ["membership", "consensus"], value_parser = value_parser!(u8).range(1..=5))]
    pub(crate) phase: Option<u8>,
    /// How agents find out which of them are alive [default: as it is].
    #[arg(long, group = "target", value_parser = ["http", "swim", "hybrid"])]
    pub(crate) membership: Option<String>,
    /// How the voters elect a leader and keep the log [default: as it is].
    #[arg(long, group = "target", value_parser = ["bully", "raft", "hybrid"])]
    pub(crate) consensus: Option<String>,
}
