//! This machine's resources and files.

pub mod capacity;
pub mod checkout;
pub mod data;
pub mod doctor;
pub mod facts;
pub mod games;
pub mod gpus;
