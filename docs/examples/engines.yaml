# An engine of your own image, described once, and a gauntlet of two strengths of it. Put the name of your image in
# the place of this one.
#
#   kubectl apply -f docs/examples/engines.yaml
#   kubectl wait --for=condition=Finished rrg/more-nodes --timeout=10m
apiVersion: ringrift.dev/v1alpha1
kind: Engine
metadata:
  name: stockfish
spec:
  image: registry.example.com/lab/stockfish:15
  command: [/usr/games/stockfish]
  options: {Hash: "16"}
---
apiVersion: ringrift.dev/v1alpha1
kind: Gauntlet
metadata:
  name: more-nodes
spec:
  candidate: {name: nodes-1000, engineName: stockfish, limit: {nodes: 1000}}
  baselines:
    - {name: nodes-200, engineName: stockfish, limit: {nodes: 200}}
  test: {pairsMin: 12, pairsMax: 60, elo0: 0, elo1: "299.5", falsePromotion: 5%}
  parallelism: 3
  resources: {cpu: 500m, memory: 256Mi}
