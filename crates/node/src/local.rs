//! The reports of this node about itself: its capacity, its GPUs, its load, its checkout and its end.

pub mod capacity;
pub mod checkout;
pub mod facts;
pub mod gpus;
pub mod spot;
