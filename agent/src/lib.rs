//! RingRift's node agent: it starts a node (`ringrift-node`) with its API (`ringrift-api`), and stops both in order.

pub mod check_config;
pub mod doctor;
pub mod pod_runner;
pub mod startup;
pub mod task_command;
