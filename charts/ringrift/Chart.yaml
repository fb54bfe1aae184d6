apiVersion: v2
name: ringrift
description: A replicated work queue on your GPU nodes, and honest statistics on which model is better.
type: application
version: 0.2.0
appVersion: "0.2.0"
kubeVersion: ">=1.33.0-0"
home: https://github.com/ringrift/ringrift
sources:
  - https://github.com/ringrift/ringrift
keywords: [batch, queue, gpu, chess, elo]
maintainers:
  - name: The RingRift developers
    url: https://github.com/ringrift/ringrift
annotations:
  artifacthub.io/category: ai-machine-learning
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/prerelease: "true"
