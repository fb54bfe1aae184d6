//! The reports of this node about itself: its capacity, its GPUs, its load and its checkout.

pub mod capacity;
pub mod checkout;
pub mod facts;
pub mod gpus;
