# A pool with a volume, a Job that runs in it, and a Job that comes after that one. Put your own image in
# the place of Python's.
#
#   kubectl apply -f docs/examples/pool.yaml
#   kubectl get rrp,rrj --watch
apiVersion: v1
kind: PodTemplate
metadata:
  name: with-data
template:
  spec:
    # The pool decides about the image. For a dataset, write `persistentVolumeClaim` in the place of `emptyDir`.
    containers: [{name: runner, image: unused, volumeMounts: [{name: data, mountPath: /data}]}]
    volumes: [{name: data, emptyDir: {}}]
---
apiVersion: ringrift.dev/v1alpha1
kind: RunnerPool
metadata:
  name: python
spec:
  image: docker.io/library/python:3.13-slim
  runners: {min: 0, max: 2, idleSeconds: 10}
  slotsPerRunner: 2
  podTemplateName: with-data
  # Of each pod. With a device plugin, add `nvidia.com/gpu: 1`.
  resources: {cpu: 100m, memory: 256Mi}
---
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata:
  name: sweep
spec:
  runnerPoolName: python
  template:
    workingDir: /data
    command: [python3, -c, 'import json; print(json.dumps(dict(loss=({lr} - 0.1) ** 2)))']
    each: [{lr: 0.03}, {lr: 0.1}, {lr: 0.3}]
  maxAttempts: 2
  retryOn: [memory, "exit:75"]
---
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata:
  name: report
spec:
  after: [{kind: Job, name: sweep}]
  template:
    # With an image and no pool, the controller makes the pool.
    image: docker.io/library/python:3.13-slim
    command: [python3, -c, 'print("the sweep is complete")']
  resources: {cpu: 100m, memory: 128Mi}
  ttlSecondsAfterSucceeded: 86400
