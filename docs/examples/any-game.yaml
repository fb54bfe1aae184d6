# A Gauntlet with a runner of your own. The game: the higher throw wins, and a contestant's nodes are the
# sides of its die. docs/reference/runner-contracts.md has the contract.
apiVersion: ringrift.dev/v1alpha1
kind: Gauntlet
metadata:
  name: dice
spec:
  image: docker.io/library/python:3.13-slim
  candidate: {name: twenty, command: [die], limit: {nodes: 20}}
  baselines:
    - {name: six, command: [die], limit: {nodes: 6}}
  test: {elo1: 100}
  play:
    seed: 1
    runner:
      command:
        - python3
        - -c
        - |
          import json, sys
          for line in sys.stdin:
              task = json.loads(line)
              first, second = (one["limit"]["nodes"] for one in task["payload"]["contestants"])
              throws = divmod(task["payload"]["opening"], 1000)
              leads = [a % first - b % second for a, b in (throws, throws[::-1])]
              games = [{"score": "win" if lead > 0 else "loss" if lead < 0 else "draw"} for lead in leads]
              print(json.dumps({"id": task["id"], "result": {"games": games}}), flush=True)
  resources: {cpu: 500m, memory: 256Mi}
