# A program that stays, and takes one task after the other. It loads its model once, and not for each task.
#
#   kubectl apply -f docs/examples/stream.yaml
#   kubectl ringrift results job/squares
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata:
  name: squares
spec:
  completions: 100
  template:
    image: docker.io/library/python:3.13-slim
    mode: Stream
    workingDir: /
    command:
      - python3
      - -c
      - |
        import json, sys
        for line in sys.stdin:
            task = json.loads(line)
            result = dict(square=task["payload"]["index"] ** 2)
            print(json.dumps(dict(id=task["id"], result=result)), flush=True)
  resources: {cpu: 500m, memory: 256Mi}
