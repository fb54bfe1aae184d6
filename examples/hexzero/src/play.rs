//! Self-play: a net's games against itself, which the next net learns from.

use crate::net::Net;
use crate::random::Random;
use crate::rules::{CELLS, Position};
use crate::search::Tree;

/// Moves that each search tries, at most 255.
pub const TRIES: usize = 32;
/// The first moves of a game are drawn by their tries.
const WARM_PLIES: usize = 10;
const MAGIC: &[u8; 8] = b"hexgame1";
const SAMPLE_BYTES: usize = 8 + 8 + 4 + CELLS;

/// One position of a game with the targets for the net.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Sample {
    /// The position.
    pub position: Position,
    /// The tries of each cell.
    pub visits: [u8; CELLS],
    /// Half the game's result and half the search's opinion, from -1 to 1.
    pub value: f32,
}

/// The games of one task.
#[derive(Debug, Clone, PartialEq)]
pub struct Shard {
    /// Game i draws from the stream `seed + i`, so any cut into shards gives the same games.
    pub seed: u64,
    /// All positions, game after game.
    pub samples: Vec<Sample>,
}

/// Plays games of a net against itself.
pub fn play(net: &Net, seed: u64, games: u32) -> Shard {
    let samples = (0..games).flat_map(|number| game(net, seed.wrapping_add(u64::from(number))));
    Shard { seed, samples: samples.collect() }
}

fn game(net: &Net, seed: u64) -> Vec<Sample> {
    let mut random = Random::new(seed);
    let mut samples = Vec::new();
    let mut open = Some(Position::default());
    // Each move fills a cell.
    while let Some(position) = open {
        let mut tree = Tree::new(net, position);
        tree.stir(&mut random);
        let tree = tree.grown(net, TRIES);
        let visits = tree.visits().map(|visits| visits as u8);
        samples.push(Sample { position, visits, value: tree.value() });
        open = position.play(if samples.len() <= WARM_PLIES {
            // One of the tries decides, so a cell has as many chances as it had visits.
            let tries = |cell| std::iter::repeat_n(cell, usize::from(visits[cell]));
            (0..CELLS).flat_map(tries).nth(random.below(TRIES)).unwrap_or_default()
        } else {
            tree.favourite()
        });
    }
    // The last side to move has won.
    for (sample, result) in samples.iter_mut().rev().zip([1.0, -1.0].into_iter().cycle()) {
        sample.value = 0.5 * (sample.value + result);
    }
    samples
}

impl Shard {
    /// The number of moves of each game.
    pub fn lengths(&self) -> impl Iterator<Item = usize> {
        let same_game = |_: &Sample, next: &Sample| next.position != Position::default();
        self.samples.chunk_by(same_game).map(<[Sample]>::len)
    }

    /// The file of a shard: a magic word, the seed, then samples of a fixed size.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = [*MAGIC, self.seed.to_le_bytes()].concat();
        for Sample { position, visits, value } in &self.samples {
            bytes.extend(position.own.to_le_bytes());
            bytes.extend(position.other.to_le_bytes());
            bytes.extend(value.to_le_bytes());
            bytes.extend(visits);
        }
        bytes
    }

    /// Reads a shard; `None` if the bytes are anything else, or were cut off.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (seed, records) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (records, []) = records.as_chunks() else { return None };
        let samples = records.iter().map(Sample::from_bytes).collect::<Option<_>>()?;
        Some(Self { seed: u64::from_le_bytes(*seed), samples })
    }
}

impl Sample {
    fn from_bytes(record: &[u8; SAMPLE_BYTES]) -> Option<Self> {
        let (own, rest) = record.split_first_chunk()?;
        let (other, rest) = rest.split_first_chunk()?;
        let (value, visits) = rest.split_first_chunk()?;
        let position =
            Position { own: u64::from_le_bytes(*own), other: u64::from_le_bytes(*other) };
        let value = f32::from_le_bytes(*value);
        let visits: [u8; CELLS] = visits.try_into().ok()?;
        let sound = position.is_sound() && value.abs() <= 1.0 && visits != [0; CELLS];
        sound.then_some(Self { position, visits, value })
    }

    /// The same sample with the board turned by half a circle.
    pub fn turned(mut self) -> Self {
        self.position = self.position.turned();
        self.visits.reverse();
        self
    }
}
