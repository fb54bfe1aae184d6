//! Square matrices. The order of each sum is fixed, so every machine computes the same bits.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Index, IndexMut, Range};

use libm::{copysign, fabs, hypot, sqrt};

/// Rows that are computed together, so that each other row is read from memory once for all of them.
const BLOCK: usize = 16;
/// Sums that run side by side in a dot product. They fill the processor's vectors.
const LANES: usize = 8;
/// Sweeps of Jacobi's method: about eight reach the last digit.
const SWEEPS_MAX: usize = 50;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Matrix {
    size: usize,
    cells: Vec<f64>,
}

impl Index<(usize, usize)> for Matrix {
    type Output = f64;

    fn index(&self, (row, column): (usize, usize)) -> &f64 {
        &self.cells[row * self.size + column]
    }
}

impl IndexMut<(usize, usize)> for Matrix {
    fn index_mut(&mut self, (row, column): (usize, usize)) -> &mut f64 {
        &mut self.cells[row * self.size + column]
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

impl Matrix {
    pub(crate) fn zero(size: usize) -> Self {
        Self { size, cells: vec![0.0; size * size] }
    }

    pub(crate) fn identity(size: usize) -> Self {
        let mut matrix = Self::zero(size);
        (0..size).for_each(|at| matrix[(at, at)] = 1.0);
        matrix
    }

    pub(crate) fn row(&self, row: usize) -> &[f64] {
        &self.cells[row * self.size..][..self.size]
    }

    pub(crate) fn row_mut(&mut self, row: usize) -> &mut [f64] {
        &mut self.cells[row * self.size..][..self.size]
    }

    /// The inverse of a symmetric matrix, of which only the lower triangle is read; `None` unless it is positive definite.
    pub(crate) fn inverse(self) -> Option<Self> {
        let (size, lower) = (self.size, self.cholesky()?);
        // Its rows are the columns of the inverse of `lower`.
        let mut upper = Self::zero(size);
        for block in blocks(size) {
            for column in block.start..size {
                for row in block.start..block.end.min(column + 1) {
                    let known = dot(&lower.row(column)[row..column], &upper.row(row)[row..]);
                    upper[(row, column)] =
                        (f64::from(row == column) - known) / lower[(column, column)];
                }
            }
        }
        let mut inverse = lower;
        for block in blocks(size) {
            for column in 0..block.end {
                for row in block.start.max(column)..block.end {
                    let value = dot(&upper.row(row)[row..], &upper.row(column)[row..]);
                    (inverse[(row, column)], inverse[(column, row)]) = (value, value);
                }
            }
        }
        Some(inverse)
    }

    /// Replaces the lower triangle by Cholesky's factor.
    fn cholesky(mut self) -> Option<Self> {
        for block in blocks(self.size) {
            for column in 0..block.end {
                for row in block.start.max(column)..block.end {
                    let rest =
                        self[(row, column)] - dot(&self.row(row)[..column], self.row(column));
                    self[(row, column)] = if row == column {
                        (rest > 0.0).then(|| sqrt(rest))?
                    } else {
                        rest / self[(column, column)]
                    };
                }
            }
        }
        Some(self)
    }

    /// Multiplies the lower triangle of this matrix with each row of `vectors`, and returns the products as rows.
    pub(crate) fn lower_times(&self, vectors: &Self) -> Self {
        let mut products = Self::zero(self.size);
        for block in blocks(self.size) {
            for row in 0..self.size {
                for vector in block.clone() {
                    products[(vector, row)] = dot(&self.row(row)[..=row], vectors.row(vector));
                }
            }
        }
        products
    }

    /// The eigenvalues of a symmetric matrix, and the eigenvectors as rows, by Jacobi's method.
    pub(crate) fn eigen(mut self) -> (Vec<f64>, Self) {
        let (size, mut vectors) = (self.size, Self::identity(self.size));
        for _ in 0..SWEEPS_MAX {
            let mut is_diagonal = true;
            for (one, other) in (0..size).flat_map(|other| (0..other).map(move |one| (one, other)))
            {
                let (first, second, off) =
                    (self[(one, one)], self[(other, other)], self[(one, other)]);
                if fabs(off) <= f64::EPSILON * sqrt(fabs(first * second)) {
                    continue;
                }
                is_diagonal = false;
                let cotangent = (second - first) / (2.0 * off);
                let tangent = copysign(1.0, cotangent) / (fabs(cotangent) + hypot(cotangent, 1.0));
                let cosine = 1.0 / sqrt(1.0 + tangent * tangent);
                let turn = |matrix: &mut Self, at, other_at| {
                    let (a, b): (f64, f64) = (matrix[at], matrix[other_at]);
                    (matrix[at], matrix[other_at]) =
                        (cosine * (a - tangent * b), cosine * (b + tangent * a));
                };
                (0..size).for_each(|at| turn(&mut self, (at, one), (at, other)));
                for at in 0..size {
                    turn(&mut self, (one, at), (other, at));
                    turn(&mut vectors, (one, at), (other, at));
                }
                (self[(one, other)], self[(other, one)]) = (0.0, 0.0);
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

    /// Positive definite, and larger than two blocks.
    fn random() -> Matrix {
        let (size, mut chance) = (2 * BLOCK + 5, Chance::new(1));
        let factor = Matrix { size, cells: (0..size * size).map(|_| chance.normal()).collect() };
        let cell = |at: usize| dot(factor.row(at / size), factor.row(at % size));
        Matrix { size, cells: (0..size * size).map(cell).collect() }
    }

    #[test]
    fn a_matrix_times_its_inverse_is_the_identity() {
        let (matrix, inverse) = (random(), random().inverse().unwrap());
        for (at, wanted) in Matrix::identity(matrix.size).cells.into_iter().enumerate() {
            assert!(
                (dot(matrix.row(at / matrix.size), inverse.row(at % matrix.size)) - wanted).abs()
                    < 1e-7
            );
        }
        assert_eq!(Matrix::zero(3).inverse(), None);
    }

    #[test]
    fn a_matrix_stretches_each_eigenvector_by_its_value() {
        let (matrix, (values, vectors)) = (random(), random().eigen());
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
