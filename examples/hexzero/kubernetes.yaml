# Learns Hex in pods. The image needs only the program /bin/hexzero.
#
#   kubectl apply -f examples/hexzero/kubernetes.yaml
#   kubectl get rrtr --watch
apiVersion: ringrift.dev/v1alpha1
kind: Training
metadata:
  name: hex
spec:
  image: registry.example.com/lab/hexzero:1
  seed: 1
  generations: 16
  initial: {command: [/bin/hexzero, init]}
  generation: {games: 1024, gamesPerShard: 256}
  play: {command: [/bin/hexzero, play]}
  window: {positionsMin: 100000, positionsMax: 200000}
  train:
    command: [/bin/hexzero, train]
    # With resources of its own, such as a GPU, the trainer has pods of its own.
    resources: {cpu: 500m, memory: 512Mi}
  resources: {cpu: 500m, memory: 256Mi}
  learning: {reuseMilli: 5000, restartAfter: 10}
  gate:
    limit: {nodes: 32}
    play: {runner: {command: [/bin/hexzero, pair]}}
    test: {elo1: 60, pairsMin: 32, pairsMax: 256}
  rating: {pairs: 64, back: [1, 3]}
  react: {rollback: {}}
