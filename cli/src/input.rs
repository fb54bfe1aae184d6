//! The files and the groups of flags that several commands read.

pub(crate) mod activated;
pub(crate) mod after;
pub(crate) mod budget;
pub(crate) mod command;
pub(crate) mod contestant;
pub(crate) mod file;
mod game_files;
pub(crate) mod game_runner;
pub(crate) mod games;
pub(crate) mod interruption;
pub(crate) mod last;
pub(crate) mod names;
pub(crate) mod openings;
pub(crate) mod parameters;
pub(crate) mod program;
pub(crate) mod record;
pub(crate) mod resources;
mod revisions;
pub(crate) mod rules;
pub(crate) mod scalars;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod values;
