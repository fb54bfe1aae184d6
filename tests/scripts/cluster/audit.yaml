apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: Metadata
    users: ["system:serviceaccount:ringrift:ringrift-controller"]
  - level: Metadata
    verbs: [create, update, patch, delete, deletecollection]
