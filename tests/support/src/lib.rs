//! Code that the tests of several crates share. It uses no crate of the product, so each of them can use it.

pub mod fuzz;
pub mod golden;
pub mod issuer;
pub mod specs;
