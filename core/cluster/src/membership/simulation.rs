//! The door of `tests/sim`. Released agents are built without it.
//!
//! foca searches its whole list before it adds a member. One agent fills a list of 10,000 in 40 ms, but a simulation of 10,000
//! agents needs 400 s for theirs. While [`with_new_members`] runs, no two addresses are equal, and the compiler removes that search.

extern crate std;

use core::cell::Cell;

std::thread_local! {
    static ARE_ALL_NEW: Cell<bool> = const { Cell::new(false) };
}

/// Runs `fill`, which must give a member only addresses that it does not know yet, each of them once. The member is then the same
/// as after the searches.
pub fn with_new_members(fill: impl FnOnce()) {
    ARE_ALL_NEW.set(true);
    fill();
    ARE_ALL_NEW.set(false);
}

/// The hash of an address, as foca compares it.
#[derive(Debug, Clone, Copy)]
pub struct AddressKey(pub(super) u64);

impl PartialEq for AddressKey {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        !ARE_ALL_NEW.get() && self.0 == other.0
    }
}
