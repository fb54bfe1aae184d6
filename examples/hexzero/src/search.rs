//! Tree search that the net guides.

use crate::net::{Evaluation, Net};
use crate::random::Random;
use crate::rules::{CELLS, Position, cells};

/// Weight of the net's preferences against the results of the search.
const CURIOSITY: f32 = 1.5;
/// An untried move counts as so much worse than its parent.
const CAUTION: f32 = 0.2;
/// Share of the root's priors that noise replaces.
const NOISE: f32 = 0.25;

/// The tries of one search at most, since nodes have numbers of 16 bits.
pub const TRIES_MAX: usize = 60_000;
/// A child that was never tried. Node 0 is the root, which is no child.
const UNTRIED: u16 = 0;
/// The move wins at once.
const WINS: u16 = u16::MAX;

struct Node {
    position: Position,
    /// Visits, the net's own being the first.
    tries: f32,
    /// The sum of their values, for the side to move here.
    total: f32,
    priors: [f32; CELLS],
    visits: [f32; CELLS],
    totals: [f32; CELLS],
    children: [u16; CELLS],
}

impl Node {
    fn new(net: &Net, position: Position) -> Self {
        let Evaluation { priors, value } = net.evaluate(position);
        let visits = [0.0; CELLS];
        let totals = [0.0; CELLS];
        let children = [UNTRIED; CELLS];
        Self { position, tries: 1.0, total: value, priors, visits, totals, children }
    }

    /// The move that promises most, by the rule called PUCT.
    fn choose(&self) -> usize {
        let untried = self.total / self.tries - CAUTION;
        let explore = CURIOSITY * self.tries.sqrt();
        let promise = std::array::from_fn(|cell| {
            let visits = self.visits[cell];
            let found = if visits > 0.0 { self.totals[cell] / visits } else { untried };
            found + explore * self.priors[cell] / (1.0 + visits)
        });
        best(self.position.empty(), &promise)
    }
}

/// The search of one position.
pub struct Tree {
    nodes: Vec<Node>,
    path: Vec<(usize, usize)>,
}

impl Tree {
    /// A search that has tried no move yet.
    pub fn new(net: &Net, position: Position) -> Self {
        Self { nodes: vec![Node::new(net, position)], path: Vec::new() }
    }

    /// Tries so many moves, at most [`TRIES_MAX`].
    pub fn grown(mut self, net: &Net, tries: usize) -> Self {
        let tries = tries.min(TRIES_MAX);
        self.nodes.reserve(tries);
        for _ in 0..tries {
            let leaf = self.descend();
            self.learn(leaf.map(|position| Node::new(net, position)));
        }
        self
    }

    /// Mixes noise into the root's priors, so that self-play tries moves that the net would not.
    pub fn stir(&mut self, random: &mut Random) {
        let root = &mut self.nodes[0];
        let mut noise = [0.0; CELLS];
        // Powers of exponential numbers: a few cells get most, as with a Dirichlet distribution.
        for cell in cells(root.position.empty()) {
            let exponential = -libm::logf(random.unit());
            noise[cell] = exponential * exponential + 1e-6;
        }
        let sum = noise.iter().sum::<f32>();
        for (prior, noise) in root.priors.iter_mut().zip(noise) {
            *prior += NOISE * (noise / sum - *prior);
        }
    }

    /// The tries of each move.
    pub fn visits(&self) -> &[f32; CELLS] {
        &self.nodes[0].visits
    }

    /// The move that was tried most, the first one when several were.
    pub fn favourite(&self) -> usize {
        best(self.nodes[0].position.empty(), self.visits())
    }

    /// The value of the position by the search, from -1 to 1.
    pub fn value(&self) -> f32 {
        self.nodes[0].total / self.nodes[0].tries
    }

    /// Walks from the root to a new position. Returns `None` if the walk ends in a won game.
    fn descend(&mut self) -> Option<Position> {
        self.path.clear();
        let mut index = 0;
        loop {
            let node = &mut self.nodes[index];
            let cell = node.choose();
            self.path.push((index, cell));
            match node.children[cell] {
                WINS => return None,
                UNTRIED => {
                    let next = node.position.play(cell);
                    if next.is_none() {
                        node.children[cell] = WINS;
                    }
                    return next;
                }
                child => index = usize::from(child),
            }
        }
    }

    /// Takes the new position into the tree, when there is one, and its value back to the root.
    fn learn(&mut self, found: Option<Node>) {
        // Values change their sign with the side to move; a won game is lost for the next side.
        let mut value = found.as_ref().map_or(-1.0, |node| node.total);
        if let (Some(node), Some(&(parent, cell))) = (found, self.path.last()) {
            self.nodes[parent].children[cell] = self.nodes.len() as u16;
            self.nodes.push(node);
        }
        for &(index, cell) in self.path.iter().rev() {
            value = -value;
            let node = &mut self.nodes[index];
            node.visits[cell] += 1.0;
            node.totals[cell] += value;
            node.tries += 1.0;
            node.total += value;
        }
    }
}

/// The cell of a set with the highest score, the first one when several have it.
pub fn best(set: u64, scores: &[f32; CELLS]) -> usize {
    let better = |best, cell| if scores[cell] > scores[best] { cell } else { best };
    cells(set).reduce(better).unwrap_or_default()
}
