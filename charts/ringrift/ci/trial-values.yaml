# One voter without a disk and without agents: for a trial on one node.
auth: { insecureNoToken: true }
voters: { replicas: 1, slots: 4, antiAffinity: preferred }
persistence: { type: emptyDir }
controller: { replicas: 1 }
podDisruptionBudget: { enabled: false }
