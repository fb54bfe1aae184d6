players:
  random: {argv: [dice], limit: {nodes: 1}}
  "*": {argv: [net, "{config_key}/{name}.pth"], limit: {nodes: 9}}
jobs:
  selfplay: {argv: [play, "{board_type}", "{num_players}", "{engine_mode}"]}
  nnue: {argv: [fit, "{config_key}"]}
  cleanup: {argv: [sweep, "{reason}"]}
optimization:
  engine: {argv: [heuristic], limit: {nodes: 1}}
  parameters: [{name: mobility, start: 50, min: 0, max: 100}]
  pairs: 1
training:
  initial: {program: {argv: [init]}}
  generation: {games: 100, games_per_shard: 50}
  play: {argv: [play, "{board_type}"]}
  train: {argv: [fit]}
  gate: {limit: {nodes: 1}, play: {runner: {argv: [judge]}}}
