//! Checks the ports of an agent. It reads the kernel's tables, since binding a port could make a starting agent fail.

use std::fs;
use std::net::{IpAddr, TcpListener};
use std::path::Path;

use ringrift_hardware::checks::machine::processes;
use ringrift_node::settings::config::Config;
use ringrift_wire::doctor::{Finding, Topic};

/// The states of a listening TCP socket and of an unconnected UDP socket.
const WAITING: [&str; 2] = ["0A", "07"];

pub(super) fn check(config: &Config) -> Vec<Finding> {
    let ip = config.listen.ip();
    if let Err(error) = TcpListener::bind((ip, 0)) {
        let remedy = "give --listen an address of this machine, and a public one to --advertise";
        return vec![Topic::Ports.failed(format!("cannot listen on {ip}: {error}"), remedy)];
    }
    let ports = [
        ("--listen", config.listen.port(), "tcp"),
        ("--raft-port", if config.client { 0 } else { config.raft_port }, "tcp"),
        ("--swim-port", config.swim_port, "udp"),
    ];
    let check = |(flag, port, protocol): (&str, u16, &str)| {
        let table = |family| fs::read_to_string(format!("/proc/net/{protocol}{family}"));
        let sockets = ["", "6"].map(|family| table(family).unwrap_or_default()).concat();
        let Some(inode) = sockets.lines().find_map(|row| occupant(row, ip, port)) else {
            return Topic::Ports.ok(format!("{port}/{protocol} is free"));
        };
        let used_by = |name: &str| format!("{port}/{protocol} is used by {name}");
        let remedy = format!("stop that program, or change {flag}");
        match owner(inode) {
            Some(name) if name == "ringrift-agent" => Topic::Ports.ok(used_by("an agent")),
            Some(name) => Topic::Ports.failed(used_by(&name), &remedy),
            None => Topic::Ports.warning(
                used_by("a program that this user cannot inspect"),
                &format!("unless it is the agent, {remedy}"),
            ),
        }
    };
    ports.into_iter().filter(|(_, port, _)| *port != 0).map(check).collect()
}

/// The inode of the socket in a row of `/proc/net/tcp`, if it occupies this port.
fn occupant(row: &str, ip: IpAddr, port: u16) -> Option<&str> {
    let fields: Vec<&str> = row.split_whitespace().collect();
    let (address, its_port) = fields.get(1)?.split_once(':')?;
    // The kernel prints an address as words in the machine's byte order.
    let mut octets = hex::decode(address).ok()?;
    if cfg!(target_endian = "little") {
        octets.chunks_mut(4).for_each(<[u8]>::reverse);
    }
    let is_same = match ip {
        IpAddr::V4(ip) => octets == ip.octets(),
        IpAddr::V6(ip) => octets == ip.octets(),
    };
    let overlaps = is_same || ip.is_unspecified() || octets.iter().all(|octet| *octet == 0);
    let has_port =
        u16::from_str_radix(its_port, 16) == Ok(port) && WAITING.contains(fields.get(3)?);
    if overlaps && has_port { fields.get(9).copied() } else { None }
}

/// The name of the program that has this socket.
fn owner(inode: &str) -> Option<String> {
    let socket = format!("socket:[{inode}]");
    let (process, name) = processes().find(|(process, _)| {
        let mut files = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        files.any(|file| fs::read_link(file.path()).is_ok_and(|it| it == Path::new(&socket)))
    })?;
    // A process that was started by a link has the name of the link.
    let program = fs::read_link(process.join("exe")).unwrap_or_default();
    let file = program.file_name().and_then(|it| it.to_str()).unwrap_or(&name);
    Some(file.trim_end_matches(" (deleted)").to_owned())
}
