# Every setting away from its default.
nameOverride: rift
clusterName: lab
clusterDomain: example.internal
runAsUser: 1000680000
image:
  architecture: arm64
  registry: registry.example.com
  repository: team/ringrift
  tag: "9.9.9"
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets: [{ name: registry }]
auth: { existingSecret: our-token }
log: { level: debug, format: text }
voters:
  zone: east-1
  slots: 1
  extraArgs: [--memory-mib=512]
  extraEnv: [{ name: TZ, value: UTC }]
  podLabels: { team: lab }
  podAnnotations: { example.com/team: lab }
  nodeSelector: { disk: nvme }
  tolerations: [{ key: dedicated, operator: Equal, value: queue, effect: NoSchedule }]
store: { url: "s3://bucket/lab", existingSecret: our-keys, backupEvery: 1h, backupsKept: 48, restore: true, backup: ringrift-1f2e3d4c }
persistence: { type: volumeClaim, size: 20Gi, storageClassName: fast }
runners: { defaultImage: "registry.example.com/team/base:1", max: 8, idleSeconds: 0, limited: true, gpuResource: amd.com/gpu, podTemplateName: base, inheritedLabels: [team] }
selfService: { enabled: true, groups: [researchers] }
agents:
  enabled: true
  runtimeClassName: nvidia
  resources: { limits: { nvidia.com/gpu: 4 }, claims: [{ name: devices }] }
  resourceClaims: [{ name: devices, resourceClaimTemplateName: four-gpus }]
  slots: 8
  capabilities: [cuda, avx512]
  labels: { pool: a100, driver: "550" }
  tolerations: [{ key: nvidia.com/gpu, operator: Exists }]
  maxUnavailable: 25%
  extraVolumes: [{ name: engines, hostPath: { path: /opt/engines } }]
  extraVolumeMounts: [{ name: engines, mountPath: /engines, readOnly: true }]
controller: { watchNamespace: lab, lostRuns: fail, extraArgs: [--orphans-every=30], extraEnv: [{ name: TZ, value: UTC }] }
monitoring: { podMonitor: true, alerts: true, dashboard: true, labels: { release: prometheus } }
serviceAccount: { annotations: { example.com/owner: lab } }
priorityClass: { create: false }
