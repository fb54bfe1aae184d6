//! This machine's resources and files.

pub mod capacity;
pub mod checkout;
pub mod doctor;
pub mod facts;
pub mod gpus;
