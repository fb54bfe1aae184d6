# Everyone against everyone: three strengths of the game runner's own small engine, four pairs of
# games for each of the three match-ups.
#
#   ringrift submit --wait -f examples/tournament.yaml
#
# With Kubernetes:
#
#   kubectl apply -f examples/tournament.yaml
#   kubectl wait --for=condition=Finished tournaments.ringrift.dev/three-depths --timeout=10m
#   kubectl get rrt three-depths
apiVersion: ringrift.dev/v1alpha1
kind: Tournament
metadata:
  name: three-depths
spec:
  contestants:
    - name: depth-1
      command: ["own"]
      limit: {depth: 1}
    - name: depth-2
      command: ["own"]
      limit: {depth: 2}
    - name: nodes-500
      command: ["own"]
      limit: {nodes: 500}
  play:
    seed: 11
    pliesMax: 160
  pairs: 4
  resources: {cpu: 500m, memory: 256Mi}
