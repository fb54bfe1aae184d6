//! Square matrices. The order of each sum is fixed, so every machine computes the same bits.

use alloc::vec;
use alloc::vec::Vec;
use core::array::from_fn;
use core::hint::black_box;
use core::iter::repeat_n;
use core::ops::{Index, IndexMut, Range};

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, f64x8};
use libm::{copysign, fabs, hypot, sqrt};

/// Rows that are used together, so that each other row is read from memory once for all of them.
const BLOCK: usize = 32;
/// Rows of the part of a product that stays in the processor's registers. That part has [`LANES`] columns.
const TILE: usize = 6;
/// Sums that run side by side. They fill the processor's vectors.
const LANES: usize = 8;
/// Sweeps of Jacobi's method: about eight reach the last digit.
const SWEEPS_MAX: usize = 50;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Matrix {
    size: usize,
    /// Cells from the start of one row to that of the next.
    stride: usize,
    /// Spare rows and columns of zeros follow, so that products need only whole tiles.
    cells: Vec<f64>,
}

impl Index<(usize, usize)> for Matrix {
    type Output = f64;

    fn index(&self, (row, column): (usize, usize)) -> &f64 {
        &self.cells[row * self.stride + column]
    }
}

impl IndexMut<(usize, usize)> for Matrix {
    fn index_mut(&mut self, (row, column): (usize, usize)) -> &mut f64 {
        &mut self.cells[row * self.stride + column]
    }
}

pub(crate) fn dot(left: &[f64], right: &[f64]) -> f64 {
    let length = left.len().min(right.len());
    let (left, left_rest) = left[..length].as_chunks::<LANES>();
    let (right, right_rest) = right[..length].as_chunks::<LANES>();
    let mut sums = [0.0; LANES];
    for (left, right) in left.iter().zip(right) {
        for lane in 0..LANES {
            sums[lane] += left[lane] * right[lane];
        }
    }
    let rest: f64 = left_rest.iter().zip(right_rest).map(|(left, right)| left * right).sum();
    (0..LANES / 2).map(|lane| sums[lane] + sums[lane + LANES / 2]).sum::<f64>() + rest
}

/// Adds a multiple of `other` to `vector`.
pub(crate) fn add(vector: &mut [f64], factor: f64, other: &[f64]) {
    vector.iter_mut().zip(other).for_each(|(value, other)| *value += factor * other);
}

fn blocks(size: usize) -> impl Iterator<Item = Range<usize>> {
    (0..size).step_by(BLOCK).map(move |start| start..size.min(start + BLOCK))
}

/// Adds the outer product of each factor with its part of a strip to [`TILE`] rows. Each strip gives the next columns.
///
/// It uses the widest vectors of the processor. Each lane has a sum of its own, and rounds once in each step, so all processors
/// get the same bits. Those without fused multiply-add, as before AVX2, are slower.
#[expect(clippy::inline_always, reason = "only inlined code gets the wider vectors")]
#[inline(always)]
fn add_tiles<S: Simd>(
    simd: S,
    cells: &mut [f64],
    factors: &[[f64; TILE]],
    strips: &[[f64; LANES]],
) {
    let cells = cells.as_chunks_mut::<LANES>().0;
    let stride = cells.len() / TILE;
    for (column, strip) in strips.chunks(factors.len()).enumerate() {
        let mut sums: [_; TILE] =
            from_fn(|row| f64x8::from_slice(simd, &cells[row * stride + column]));
        for (factors, part) in factors.iter().zip(strip) {
            let part = f64x8::from_slice(simd, part);
            for row in 0..TILE {
                sums[row] = part.mul_add_precise(factors[row], sums[row]);
            }
        }
        for row in 0..TILE {
            sums[row].store_slice(&mut cells[row * stride + column]);
        }
    }
}

/// Sweeps some rows of a symmetric matrix, from the row `first` on; `None` if a pivot is not positive.
#[expect(clippy::inline_always, reason = "only inlined code gets the wider vectors")]
#[inline(always)]
fn sweep(mut rows: Vec<Vec<f64>>, first: usize) -> Option<Vec<Vec<f64>>> {
    for (at, column) in (0..rows.len()).zip(first..) {
        let mut own = core::mem::take(&mut rows[at]);
        let scale = (own[column] > 0.0).then(|| 1.0 / own[column])?;
        own.iter_mut().for_each(|value| *value *= scale);
        own[column] = -scale;
        for other in rows.iter_mut().filter(|other| !other.is_empty()) {
            let factor = core::mem::take(&mut other[column]);
            add(other, -factor, &own);
        }
        rows[at] = own;
    }
    Some(rows)
}

impl Matrix {
    pub(crate) fn zero(size: usize) -> Self {
        let stride = size.next_multiple_of(LANES);
        // `vec!` would not write the zeros. Each page would then fault twice: when it is read, and when it is written.
        let cells = repeat_n(black_box(0.0), size.next_multiple_of(TILE) * stride).collect();
        Self { size, stride, cells }
    }

    pub(crate) fn identity(size: usize) -> Self {
        let mut matrix = Self::zero(size);
        (0..size).for_each(|at| matrix[(at, at)] = 1.0);
        matrix
    }

    pub(crate) fn row(&self, row: usize) -> &[f64] {
        &self.cells[row * self.stride..][..self.size]
    }

    pub(crate) fn row_mut(&mut self, row: usize) -> &mut [f64] {
        &mut self.cells[row * self.stride..][..self.size]
    }

    /// The inverse of a symmetric matrix, of which only the lower triangle is read; `None` unless it is positive definite.
    ///
    /// This is the sweep operator of A. Beaton, by blocks. It turns a matrix into its negative inverse.
    pub(crate) fn inverse(mut self) -> Option<Self> {
        let size = self.size;
        let lower = |row: usize, column: usize| (row.max(column), row.min(column));
        for block in blocks(size) {
            // The columns left of the block can be copied directly.
            let mut before: Vec<Vec<f64>> =
                block.clone().map(|row| self.row(row).to_vec()).collect();
            for column in block.start..size {
                block
                    .clone()
                    .zip(&mut before)
                    .for_each(|(row, it)| it[column] = self[lower(row, column)]);
            }
            // The compiler uses the wider vectors for it.
            let swept = dispatch!(Level::new(), _simd => sweep(before.clone(), block.start))?;
            self.add_product(|row, at| -before[at][row], &swept, |row| row + 1);
            block.clone().zip(&swept).for_each(|(row, it)| self.row_mut(row).copy_from_slice(it));
            for column in block.start..size {
                block
                    .clone()
                    .zip(&swept)
                    .for_each(|(row, it)| self[lower(row, column)] = it[column]);
            }
        }
        self.change_mirrored(|lower, _| [-lower; 2]);
        Some(self)
    }

    /// `change` maps each cell of the lower triangle and its mirror image to their new values. On the diagonal, the second one wins.
    pub(crate) fn change_mirrored(&mut self, change: impl Fn(f64, f64) -> [f64; 2]) {
        // A few rows at a time, since each row is on another page of memory.
        for rows in blocks(self.size) {
            for column in 0..rows.end {
                for row in rows.start.max(column)..rows.end {
                    [self[(row, column)], self[(column, row)]] =
                        change(self[(row, column)], self[(column, row)]);
                }
            }
        }
    }

    /// The product with a matrix that has only zeros above its diagonal.
    pub(crate) fn times_lower(&self, lower: &Self) -> Self {
        let mut product = Self::zero(self.size);
        for block in blocks(self.size) {
            let rows: Vec<&[f64]> = block.clone().map(|row| lower.row(row)).collect();
            product.add_product(|row, at| self[(row, block.start + at)], &rows, |_| block.end);
        }
        product
    }

    /// Adds `factor(row, at)` times `others[at]` to each row, at least in its first `width(row)` columns.
    fn add_product(
        &mut self,
        factor: impl Fn(usize, usize) -> f64,
        others: &[impl AsRef<[f64]>],
        width: impl Fn(usize) -> usize,
    ) {
        let size = self.size;
        let depth = others.len();
        let mut strips = vec![[0.0; LANES]; width(size - 1).div_ceil(LANES) * depth];
        for (at, other) in others.iter().enumerate() {
            let parts = strips[at..].iter_mut().step_by(depth).zip(other.as_ref().chunks(LANES));
            parts.for_each(|(strip, part)| strip[..part.len()].copy_from_slice(part));
        }
        for (first, cells) in (0..size).step_by(TILE).zip(self.cells.chunks_mut(TILE * self.stride))
        {
            let last = (first + TILE).min(size) - 1;
            let factors: Vec<[f64; TILE]> = (0..depth)
                .map(|at| {
                    from_fn(|row| if first + row <= last { factor(first + row, at) } else { 0.0 })
                })
                .collect();
            let strips = &strips[..width(last).div_ceil(LANES) * depth];
            dispatch!(Level::new(), simd => add_tiles(simd, cells, &factors, strips));
        }
    }

    /// The eigenvalues of a symmetric matrix, and the eigenvectors as rows, by Jacobi's method.
    pub(crate) fn eigen(mut self) -> (Vec<f64>, Self) {
        let size = self.size;
        let mut vectors = Self::identity(self.size);
        for _ in 0..SWEEPS_MAX {
            let mut is_diagonal = true;
            for (one, other) in (0..size).flat_map(|other| (0..other).map(move |one| (one, other)))
            {
                let first = self[(one, one)];
                let second = self[(other, other)];
                let off = self[(one, other)];
                if fabs(off) <= f64::EPSILON * sqrt(fabs(first * second)) {
                    continue;
                }
                is_diagonal = false;
                let cotangent = (second - first) / (2.0 * off);
                let tangent = copysign(1.0, cotangent) / (fabs(cotangent) + hypot(cotangent, 1.0));
                let cosine = 1.0 / sqrt(1.0 + tangent * tangent);
                let turn = |matrix: &mut Self, at, other_at| {
                    let a: f64 = matrix[at];
                    let b: f64 = matrix[other_at];
                    matrix[at] = cosine * (a - tangent * b);
                    matrix[other_at] = cosine * (b + tangent * a);
                };
                (0..size).for_each(|at| turn(&mut self, (at, one), (at, other)));
                for at in 0..size {
                    turn(&mut self, (one, at), (other, at));
                    turn(&mut vectors, (one, at), (other, at));
                }
                self[(one, other)] = 0.0;
                self[(other, one)] = 0.0;
            }
            if is_diagonal {
                break;
            }
        }
        ((0..size).map(|at| self[(at, at)]).collect(), vectors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::Chance;

    fn cells(size: usize) -> impl Iterator<Item = (usize, usize)> {
        (0..size * size).map(move |at| (at / size, at % size))
    }

    /// Positive definite, and larger than two blocks.
    fn random() -> Matrix {
        let size = 2 * BLOCK + 5;
        let mut chance = Chance::new(1);
        let mut factor = Matrix::zero(size);
        let mut product = Matrix::zero(size);
        cells(size).for_each(|at| factor[at] = chance.normal());
        cells(size).for_each(|at| product[at] = dot(factor.row(at.0), factor.row(at.1)));
        product
    }

    #[test]
    fn a_matrix_times_its_inverse_is_the_identity() {
        let matrix = random();
        let inverse = random().inverse().unwrap();
        for (row, column) in cells(matrix.size) {
            let product = dot(matrix.row(row), inverse.row(column));
            assert!((product - f64::from(row == column)).abs() < 1e-7);
        }
        assert_eq!(Matrix::zero(3).inverse(), None);
    }

    #[test]
    fn a_product_has_the_sums_of_its_definition() {
        let matrix = random();
        let mut lower = random();
        let size = matrix.size;
        (0..size).for_each(|row| lower.row_mut(row)[row + 1..].fill(0.0));
        let product = matrix.times_lower(&lower);
        for (row, column) in cells(size) {
            let terms = (0..size).map(|inner| matrix[(row, inner)] * lower[(inner, column)]);
            assert!((terms.sum::<f64>() - product[(row, column)]).abs() < 1e-8, "{row} {column}");
        }
    }

    #[test]
    fn narrow_and_wide_vectors_give_the_same_bits() {
        let cells = random().cells;
        let factors = cells[..BLOCK * TILE].as_chunks().0;
        let strips = cells[..BLOCK * LANES].as_chunks().0;
        let bits_at = |level: Level| {
            let mut tile = [0.0; TILE * LANES];
            dispatch!(level, simd => add_tiles(simd, &mut tile, factors, strips));
            tile.map(f64::to_bits)
        };
        let narrow = bits_at(Level::baseline());
        let wide = bits_at(Level::new());
        assert!(narrow == wide && !wide.contains(&0));
    }

    #[test]
    fn a_matrix_stretches_each_eigenvector_by_its_value() {
        let matrix = random();
        let (values, vectors) = random().eigen();
        for (at, value) in values.into_iter().enumerate() {
            let vector = vectors.row(at);
            assert!((dot(vector, vector) - 1.0).abs() < 1e-12);
            assert!(
                (0..matrix.size)
                    .all(|row| (dot(matrix.row(row), vector) - value * vector[row]).abs() < 1e-10)
            );
        }
    }
}
