//! Lets a long computation use a second processor. The caller starts the thread, since this crate cannot.
//!
//! The work is always divided in the same way, so the result has the same bits with one thread and with two.

/// Below this size, a second thread saves too little. The unit is a meeting, or a cell of a matrix.
const WORK_MIN: usize = 100_000;

/// A function that calls two parts of a computation, perhaps at the same time. If it leaves a part out, the computation
/// calls that part afterwards.
#[derive(Debug, Clone, Copy)]
pub struct Threads(pub fn(&mut dyn FnMut(), &mut (dyn FnMut() + Send)));

impl Threads {
    /// Leaves both parts to the calling thread.
    pub const ONE: Self = Self(|_first, _second| {});

    /// Returns the results of two parts that together have this much work.
    pub(crate) fn both<A, B: Send>(
        self,
        work: usize,
        mut first: impl FnMut() -> A,
        mut second: impl FnMut() -> B + Send,
    ) -> (A, B) {
        let (mut of_first, mut of_second) = (None, None);
        if work >= WORK_MIN {
            self.0(&mut || of_first = Some(first()), &mut || of_second = Some(second()));
        }
        (of_first.unwrap_or_else(first), of_second.unwrap_or_else(second))
    }
}
