//! Training: one thread, a fixed order of sums, and `exp`, `log`, `tanh` from `libm`, so that equal
//! games give equal nets. (`sqrt` is exact by IEEE 754 and needs no library.)

use crate::net::{
    FIRST, INPUTS, OUTPUTS, SECOND, VALUE, WEIGHTS, inputs, layers, random_weights, softmax,
};
use crate::play::Sample;
use crate::random::Random;
use crate::rules::CELLS;

/// Samples of one step.
const BATCH: usize = 256;
/// Size of a step.
const RATE: f32 = 0.002;
/// The rate at which unused weights shrink.
const DECAY: f32 = 1e-4;
/// Memory of the optimiser (Adam) for slopes and for their squares.
const MEMORY: [f32; 2] = [0.9, 0.999];
const MAGIC: &[u8; 8] = b"hexnet01";

/// A net with all that its training needs to go on as if it had never stopped.
#[derive(Debug, Clone, PartialEq)]
pub struct Checkpoint {
    /// The net.
    pub weights: Vec<f32>,
    /// Steps made since the first net.
    pub steps: u64,
    mean: Vec<f32>,
    square: Vec<f32>,
    random: Random,
}

/// The distance of a net from its targets: the cross entropy of its moves, and the squared error
/// of its value, as means over samples.
pub type Loss = [f32; 2];

impl Checkpoint {
    /// An untrained net with a fresh optimiser.
    pub fn random(seed: u64) -> Self {
        let weights = random_weights(&mut Random::new(seed));
        let zero = vec![0.0; WEIGHTS];
        Self { weights, steps: 0, mean: zero.clone(), square: zero, random: Random::new(seed) }
    }

    /// Draws so many samples from the window, and makes a step after each batch.
    pub fn train(&mut self, window: &[Sample], samples: usize) -> Loss {
        let steps = samples.div_ceil(BATCH);
        let mut loss = [0.0; 2];
        for _ in 0..steps {
            let batch: Vec<Sample> = (0..BATCH).map(|_| self.draw(window)).collect();
            let (batch_loss, slope) = examine(&self.weights, &batch);
            self.step(&slope);
            loss = [0, 1].map(|part| loss[part] + batch_loss[part] / steps as f32);
        }
        loss
    }

    fn draw(&mut self, window: &[Sample]) -> Sample {
        let sample = window[self.random.below(window.len())];
        if self.random.below(2) == 0 { sample } else { sample.turned() }
    }

    /// One step of Adam against the slope.
    fn step(&mut self, slope: &[f32]) {
        self.steps += 1;
        let [short, long] = MEMORY;
        let settled = MEMORY.map(|memory| 1.0 - libm::powf(memory, self.steps as f32));
        let state = self.mean.iter_mut().zip(&mut self.square);
        for ((weight, slope), (mean, square)) in self.weights.iter_mut().zip(slope).zip(state) {
            *mean += (1.0 - short) * (slope - *mean);
            *square += (1.0 - long) * (slope * slope - *square);
            let step = (*mean / settled[0]) / ((*square / settled[1]).sqrt() + 1e-8);
            *weight -= RATE * (step + DECAY * *weight);
        }
    }

    /// The file of a net: a magic word, steps, random state, weights, the optimiser's state.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = [*MAGIC, self.steps.to_le_bytes(), self.random.0.to_le_bytes()].concat();
        let numbers = self.weights.iter().chain(&self.mean).chain(&self.square);
        bytes.extend(numbers.flat_map(|number| number.to_le_bytes()));
        bytes
    }

    /// Reads a net; `None` if the bytes are anything else, or were cut off.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (steps, rest) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (random, rest) = rest.split_first_chunk()?;
        let (words, []) = rest.as_chunks() else { return None };
        let numbers: Vec<f32> = words.iter().map(|word| f32::from_le_bytes(*word)).collect();
        let sound = numbers.len() == 3 * WEIGHTS && numbers.iter().all(|number| number.is_finite());
        sound.then(|| Self {
            weights: numbers[..WEIGHTS].to_vec(),
            steps: u64::from_le_bytes(*steps),
            mean: numbers[WEIGHTS..2 * WEIGHTS].to_vec(),
            square: numbers[2 * WEIGHTS..].to_vec(),
            random: Random(u64::from_le_bytes(*random)),
        })
    }
}

/// The loss over samples, and its slope for each weight.
pub fn examine(weights: &[f32], samples: &[Sample]) -> (Loss, Vec<f32>) {
    let mut loss = [0.0; 2];
    let mut slope = vec![0.0; WEIGHTS];
    for sample in samples {
        add(&mut loss, 1.0, &learn(weights, sample, &mut slope));
    }
    let count = samples.len() as f32;
    slope.iter_mut().for_each(|slope| *slope /= count);
    (loss.map(|sum| sum / count), slope)
}

/// Runs one sample through the net and adds the slope of its loss, layer by layer.
fn learn(weights: &[f32], sample: &Sample, slope: &mut [f32]) -> Loss {
    let (first, second, third) = layers(weights);
    let mut early = first[INPUTS];
    for input in inputs(sample.position) {
        add(&mut early, 1.0, &first[input]);
    }
    let mut late = forward(&mut early, second);
    let output = forward(&mut late, third);

    let mut wrong = [0.0; OUTPUTS];
    let shares = softmax(sample.position.empty(), |cell| output[cell]);
    let tries = sample.visits.iter().map(|&visits| f32::from(visits)).sum::<f32>();
    let mut surprise = 0.0;
    for cell in 0..CELLS {
        let wanted = f32::from(sample.visits[cell]) / tries;
        wrong[cell] = shares[cell] - wanted;
        if wanted > 0.0 {
            surprise -= wanted * libm::logf(shares[cell] + 1e-9);
        }
    }
    let value = libm::tanhf(output[VALUE]);
    let miss = value - sample.value;
    wrong[VALUE] = 2.0 * miss * (1.0 - value * value);

    let (first_slope, rest) = slope.split_at_mut((INPUTS + 1) * FIRST);
    let (second_slope, third_slope) = rest.split_at_mut((FIRST + 1) * SECOND);
    let wrong = backward(&late, third, &wrong, third_slope.as_chunks_mut().0);
    let wrong = backward(&early, second, &wrong, second_slope.as_chunks_mut().0);
    let rows = first_slope.as_chunks_mut().0;
    for input in inputs(sample.position).chain([INPUTS]) {
        add(&mut rows[input], 1.0, &wrong);
    }
    [surprise, miss * miss]
}

/// Silences the negative inputs of a layer, and sums the rows of the others and the bias.
fn forward<const IN: usize, const OUT: usize>(
    active: &mut [f32; IN],
    rows: &[[f32; OUT]],
) -> [f32; OUT] {
    let mut sums = rows[IN];
    for (active, row) in active.iter_mut().zip(rows) {
        *active = active.max(0.0);
        if *active > 0.0 {
            add(&mut sums, *active, row);
        }
    }
    sums
}

/// Takes the error of a layer's outputs, adds the slope of its weights, and returns the error of its inputs.
fn backward<const IN: usize, const OUT: usize>(
    active: &[f32; IN],
    rows: &[[f32; OUT]],
    wrong: &[f32; OUT],
    slope: &mut [[f32; OUT]],
) -> [f32; IN] {
    add(&mut slope[IN], 1.0, wrong);
    std::array::from_fn(|input| {
        if active[input] == 0.0 {
            return 0.0;
        }
        add(&mut slope[input], active[input], wrong);
        dot(&rows[input], wrong)
    })
}

fn add<const N: usize>(sums: &mut [f32; N], factor: f32, row: &[f32; N]) {
    for (sum, number) in sums.iter_mut().zip(row) {
        *sum += factor * number;
    }
}

/// Four sums side by side: an order that fills the processor's vectors and that no machine changes.
fn dot<const N: usize>(left: &[f32; N], right: &[f32; N]) -> f32 {
    let mut sums = [0.0; 4];
    for (a, b) in left.as_chunks::<4>().0.iter().zip(right.as_chunks::<4>().0) {
        for lane in 0..4 {
            sums[lane] += a[lane] * b[lane];
        }
    }
    (sums[0] + sums[1]) + (sums[2] + sums[3])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::Net;
    use crate::play::{Shard, play};

    /// The hash of the net of the test below. Another processor or compiler must not change it.
    const DIGEST: u64 = 0xaab2_8422_826f_590c;

    fn digest(bytes: &[u8]) -> u64 {
        bytes.iter().fold(0, |hash, byte| Random(hash ^ u64::from(*byte)).bits())
    }

    #[test]
    fn equal_seeds_give_equal_bits() {
        let mut state = Checkpoint::random(1);
        let net = Net::new(&state.weights);
        let shards = [play(&net, 100, 7), play(&net, 107, 13)];
        let read = shards.iter().filter_map(|shard| Shard::from_bytes(&shard.to_bytes()));
        let window: Vec<_> = read.flat_map(|shard| shard.samples).collect();
        assert_eq!(window, play(&net, 100, 20).samples);

        state.train(&window, window.len());
        let mut resumed = Checkpoint::from_bytes(&state.to_bytes()).expect("a checkpoint");
        state.train(&window, window.len());
        resumed.train(&window, window.len());
        assert_eq!(resumed, state);
        assert_eq!(digest(&state.to_bytes()), DIGEST);
    }

    #[test]
    fn integers_play_what_floating_point_has_learnt() {
        let mut state = Checkpoint::random(1);
        let window = play(&Net::new(&state.weights), 1, 20).samples;
        (0..20).for_each(|_| _ = state.train(&window, window.len()));
        let net = Net::new(&state.weights);
        let misses = window.iter().map(|s| net.evaluate(s.position).value - s.value);
        let loss = misses.map(|miss| miss * miss).sum::<f32>() / window.len() as f32;
        let ([_, expected], _) = examine(&state.weights, &window);
        assert!((loss - expected).abs() < 0.01 * expected, "{loss} instead of {expected}");
    }
}
