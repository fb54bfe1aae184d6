# Is the candidate better than both baselines? The engine is the game runner's own small one, so that
# nothing but RingRift's image is needed; for an engine of yours, see docs/examples/engines.yaml.
#
#   ringrift submit --wait -f examples/gauntlet.yaml
#
# With Kubernetes:
#
#   kubectl apply -f examples/gauntlet.yaml
#   kubectl wait --for=condition=Finished gauntlets.ringrift.dev/nodes-2000 --timeout=10m
#   kubectl get rrg nodes-2000
apiVersion: ringrift.dev/v1alpha1
kind: Gauntlet
metadata:
  name: nodes-2000
spec:
  candidate:
    name: nodes-2000
    command: ["own"]
    limit: {nodes: 2000}
  baselines:
    - name: nodes-600
      command: ["own"]
      limit: {nodes: 600}
    - name: nodes-250
      command: ["own"]
      limit: {nodes: 250}
  play:
    seed: 7
    openingPlies: 8
    pliesMax: 200
  resources: {cpu: 500m, memory: 256Mi}
  parallelism: 12
  test:
    pairsMin: 12
    pairsMax: 120
    model: Normalized
    elo0: 0
    elo1: 150
