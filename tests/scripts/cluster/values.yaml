# The chart's values for the end-to-end test.
image:
  # On the nodes already, and nowhere else.
  repository: docker.io/local/ringrift
  tag: dev
  pullPolicy: Never
auth:
  token: end-to-end
persistence:
  # Each node of the test cluster has a /var/lib of its own.
  type: hostPath
runners:
  # Three nodes share this machine's processors with the control plane.
  max: 2
  idleSeconds: 10
