apiVersion: v2
name: ringrift-crds
description: The custom resource definitions of RingRift.
type: application
version: 0.2.0
appVersion: "0.2.0"
kubeVersion: ">=1.33.0-0"
home: https://github.com/ringrift/ringrift
sources:
  - https://github.com/ringrift/ringrift
keywords: [batch, queue, gpu, chess, elo]
annotations:
  artifacthub.io/category: ai-machine-learning
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/prerelease: "true"
