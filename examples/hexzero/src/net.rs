//! The net: the stones go in; a preference for each cell and a value come out.
//!
//! It learns in floating point (`train.rs`) and plays in integers: an integer sum is the same in any
//! order, so a position has the same evaluation on any machine.

use std::array::from_fn;

use crate::random::Random;
use crate::rules::{CELLS, Position, cells};

/// Own stones, then the other side's.
pub const INPUTS: usize = 2 * CELLS;
/// Width of the first hidden layer.
pub const FIRST: usize = 128;
/// Width of the second hidden layer.
pub const SECOND: usize = 64;
/// A preference for each cell, the value, and padding for the processor's vectors.
pub const OUTPUTS: usize = (CELLS + 1).next_multiple_of(4);
/// The output that is the value.
pub const VALUE: usize = CELLS;
/// All weights. Each layer has a row for each of its inputs, and a last one for its bias.
pub const WEIGHTS: usize = (INPUTS + 1) * FIRST + (FIRST + 1) * SECOND + (SECOND + 1) * OUTPUTS;

/// Integer activations, and the first layer's weights, count in 1/256.
const UNIT: f32 = 256.0;
/// The later layers' weights count in 1/512.
const FINE_BITS: u32 = 9;
const FINE: f32 = (1 << FINE_BITS) as f32;
/// The first layer adds a row for each stone and the bias: that stays within 16 bits.
const FIRST_MAX: f32 = i16::MAX as f32 / (CELLS + 1) as f32;
/// Later layers add at most 128 products of an activation and a weight: that stays within 32 bits.
const ACTIVE_MAX: i32 = 4095;
const WEIGHT_MAX: f32 = 2047.0;

/// The layers within a list of all weights.
pub type Layers<'a> = (&'a [[f32; FIRST]], &'a [[f32; SECOND]], &'a [[f32; OUTPUTS]]);

/// Splits a list of all weights into its layers.
pub fn layers(weights: &[f32]) -> Layers<'_> {
    let (first, rest) = weights.split_at((INPUTS + 1) * FIRST);
    let (second, third) = rest.split_at((FIRST + 1) * SECOND);
    (first.as_chunks().0, second.as_chunks().0, third.as_chunks().0)
}

/// The weights of an untrained net.
pub fn random_weights(random: &mut Random) -> Vec<f32> {
    let mut weights = Vec::with_capacity(WEIGHTS);
    // The last layer starts small: no preference, no opinion.
    for (inputs, outputs, scale) in
        [(INPUTS, FIRST, 1.0), (FIRST, SECOND, 1.0), (SECOND, OUTPUTS, 0.1)]
    {
        // Spread evenly over this range, they have the variance 2 / inputs, which keeps the size of a signal.
        let range = scale * (6.0 / inputs as f32).sqrt();
        weights.extend((0..inputs * outputs).map(|_| range * (2.0 * random.unit() - 1.0)));
        weights.extend(vec![0.0; outputs]);
    }
    weights
}

/// The inputs that are 1; all others are 0.
pub fn inputs(position: Position) -> impl Iterator<Item = usize> {
    cells(position.own).chain(cells(position.other).map(|cell| CELLS + cell))
}

/// A net's opinion of a position.
#[derive(Debug, Clone)]
pub struct Evaluation {
    /// The chance that each cell is the best move; 0 where a stone lies.
    pub priors: [f32; CELLS],
    /// From -1, the side to move loses, to 1, it wins.
    pub value: f32,
}

/// A net that plays.
#[derive(Debug)]
pub struct Net {
    first: Vec<[i16; FIRST]>,
    /// For each unit the weights of its inputs, and its bias.
    second: Vec<([i16; FIRST], i32)>,
    third: Vec<([i16; SECOND], i32)>,
}

impl Net {
    /// Rounds the weights to integers.
    pub fn new(weights: &[f32]) -> Self {
        let (first, second, third) = layers(weights);
        let first = first.iter().map(|row| row.map(|weight| rounded(weight * UNIT, FIRST_MAX)));
        Self { first: first.collect(), second: columns(second), third: columns(third) }
    }

    /// Evaluates a position.
    pub fn evaluate(&self, position: Position) -> Evaluation {
        let mut sums = self.first[INPUTS];
        for input in inputs(position) {
            let row = &self.first[input];
            sums = from_fn(|unit| sums[unit].wrapping_add(row[unit]));
        }
        let first = sums.map(|sum| sum.clamp(0, ACTIVE_MAX as i16));
        let sums: [i32; SECOND] = from_fn(|unit| sum(&first, &self.second[unit]));
        let second = sums.map(|sum| (sum >> FINE_BITS).clamp(0, ACTIVE_MAX) as i16);
        let output = |unit: usize| sum(&second, &self.third[unit]) as f32 / (UNIT * FINE);
        Evaluation { priors: softmax(position.empty(), output), value: libm::tanhf(output(VALUE)) }
    }
}

/// Turns preferences for the cells of a set into shares of 1.
pub fn softmax(set: u64, preference: impl Fn(usize) -> f32) -> [f32; CELLS] {
    let mut shares = [0.0; CELLS];
    cells(set).for_each(|cell| shares[cell] = preference(cell));
    let most = cells(set).map(|cell| shares[cell]).fold(f32::MIN, f32::max);
    cells(set).for_each(|cell| shares[cell] = libm::expf(shares[cell] - most));
    let sum = shares.iter().sum::<f32>();
    shares.map(|share| share / sum)
}

fn rounded(weight: f32, most: f32) -> i16 {
    weight.round().clamp(-most, most) as i16
}

fn columns<const IN: usize, const OUT: usize>(rows: &[[f32; OUT]]) -> Vec<([i16; IN], i32)> {
    let weights = |unit: usize| from_fn(|input| rounded(rows[input][unit] * FINE, WEIGHT_MAX));
    (0..OUT).map(|unit| (weights(unit), (rows[IN][unit] * UNIT * FINE) as i32)).collect()
}

/// Eight sums side by side fill the processor's vectors. They cannot overflow (see the bounds
/// above); `wrapping_add` only keeps the check for it out of the loop.
fn sum<const IN: usize>(active: &[i16; IN], (weights, bias): &([i16; IN], i32)) -> i32 {
    let mut sums = [0_i32; 8];
    for (active, weights) in active.as_chunks::<8>().0.iter().zip(weights.as_chunks::<8>().0) {
        sums = from_fn(|lane| {
            sums[lane].wrapping_add(i32::from(active[lane]) * i32::from(weights[lane]))
        });
    }
    sums.iter().fold(*bias, |sum, lane| sum.wrapping_add(*lane))
}
