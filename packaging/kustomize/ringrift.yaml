# Tells Kustomize which fields of RingRift's kinds name images and other objects. Use it in `configurations`.
images:
  - {group: ringrift.dev, path: spec/image}
  - {group: ringrift.dev, path: spec/template/image}
nameReference:
  - kind: Secret
    fieldSpecs:
      - {group: ringrift.dev, path: spec/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/template/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/initial/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/play/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/train/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/gate/play/env/valueFrom/secretKeyRef/name}
      - {group: ringrift.dev, path: spec/imagePullSecretNames}
  - kind: ConfigMap
    fieldSpecs:
      - {group: ringrift.dev, path: spec/env/valueFrom/configMapKeyRef/name}
      - {group: ringrift.dev, path: spec/template/env/valueFrom/configMapKeyRef/name}
      - {group: ringrift.dev, path: spec/initial/env/valueFrom/configMapKeyRef/name}
      - {group: ringrift.dev, path: spec/play/env/valueFrom/configMapKeyRef/name}
      - {group: ringrift.dev, path: spec/train/env/valueFrom/configMapKeyRef/name}
      - {group: ringrift.dev, path: spec/gate/play/env/valueFrom/configMapKeyRef/name}
  - kind: PodTemplate
    fieldSpecs:
      - {group: ringrift.dev, path: spec/podTemplateName}
  - kind: ServiceAccount
    fieldSpecs:
      - {group: ringrift.dev, path: spec/serviceAccountName}
  - kind: ResourceClaimTemplate
    fieldSpecs:
      - {group: ringrift.dev, path: spec/resourceClaimTemplateName}
  - kind: RunnerPool
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/runnerPoolName}
      - {group: ringrift.dev, path: spec/train/runnerPoolName}
  - kind: WorkQueue
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/queueName}
  - kind: Engine
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/candidate/engineName}
      - {group: ringrift.dev, path: spec/baselines/engineName}
      - {group: ringrift.dev, path: spec/contestants/engineName}
  - kind: Job
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/after/name}
  - kind: Gauntlet
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/after/name}
  - kind: Tournament
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/after/name}
  - kind: Training
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/after/name}
  - kind: Optimization
    group: ringrift.dev
    fieldSpecs:
      - {group: ringrift.dev, path: spec/after/name}
