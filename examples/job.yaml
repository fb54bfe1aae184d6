# The same task twenty times, four at once. A task finds its number in RINGRIFT_INDEX; this one does
# not look. For a program of your own image, see docs/examples/pool.yaml. No shell reads the command; for one
# write ["sh", "-c", "..."], if the machine or image has one.
#
#   ringrift submit --wait -f examples/job.yaml
#
# With Kubernetes:
#
#   kubectl apply -f examples/job.yaml
#   kubectl wait --for=condition=Finished jobs.ringrift.dev/versions --timeout=5m
#   kubectl get rrj versions
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata:
  name: versions
spec:
  template:
    command: ["ringrift", "--version"]
  completions: 20
  parallelism: 4
  maxAttempts: 3
  taskTimeoutSeconds: 60
  # Each task reserves these resources. A quarter of a GPU would be `gpu: 250m`.
  resources: {cpu: 250m, memory: 128Mi}
