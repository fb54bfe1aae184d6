# Learns Hex from random weights: `ringrift training start --wait -f examples/hexzero/training.yaml`. `make demo` runs this file.
training_id: hex
spec:
  seed: 1
  generations: 12
  # With few machines, the newest champion is worth waiting for.
  lag: 0
  initial: {program: {argv: [hexzero, init]}}
  generation: {games: 1024, games_per_shard: 256}
  play: {argv: [hexzero, play]}
  window: {positions_min: 100000, positions_max: 200000}
  train: {argv: [hexzero, train]}
  learning: {reuse_milli: 6000, restart_after: 10}
  gate:
    limit: {nodes: 32}
    play: {runner: {argv: [hexzero, pair]}}
    stop: {elo1_milli: 60000, pairs_min: 32, pairs_max: 256}
  rating: {pairs: 64, back: [1, 3]}
