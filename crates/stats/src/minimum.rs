//! Finds the least value of a function with a few local minima.

/// Cells of the grid. Two minima are told apart if a cell lies between them.
const CELLS: usize = 48;
/// Halvings of a cell around a minimum. They find its place to within 1e-11.
const HALVINGS: usize = 32;

/// The least value of `function` between 0 and 1, or less than a cell outside. `None` if it is infinite
/// on the whole grid.
pub(crate) fn least(function: impl Fn(f64) -> f64) -> Option<f64> {
    let at = |cell: f64| function(cell / CELLS as f64);
    let grid: [f64; CELLS + 1] = core::array::from_fn(|i| at(i as f64));
    let is_dip = |&i: &usize| {
        grid[i].is_finite() && grid[i] <= grid[i.saturating_sub(1)].min(grid[(i + 1).min(CELLS)])
    };
    let descend = |i: usize| {
        let mut place = i as f64;
        let mut value = grid[i];
        let mut step = 1.0;
        for _ in 0..HALVINGS {
            step /= 2.0;
            for beside in [place - step, place + step] {
                let there = at(beside);
                if there < value {
                    place = beside;
                    value = there;
                }
            }
        }
        value
    };
    (0..=CELLS).filter(is_dip).map(descend).reduce(f64::min)
}
