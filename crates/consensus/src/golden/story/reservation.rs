//! A node that is reserved for a large item, and one that is told to leave.

use ringrift_core::command::Command;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::resources::ReportedBy;

use super::{Story, claimer, item, name};

impl Story {
    pub(super) fn reservation(&mut self) {
        for cpu_milli in [1_000, 8_000, 1_000] {
            let mut sized = item("sized");
            sized.needs.demand.cpu_milli = cpu_milli;
            self.add(sized);
        }
        self.claim("sized");
        self.act(Command::Claim(claimer("sized")));
        assert_eq!(self.machine.reservations().count(), 1);
        let drain =
            Some(DrainRequest { reason: "returned".to_owned(), deadline: None, leave: true });
        self.act(Command::DrainNode { node: name("node-d"), drain, by: ReportedBy::Operator });
    }
}
