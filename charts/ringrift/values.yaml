# nameOverride replaces the chart's name in the names of all objects.
nameOverride: ""
# fullnameOverride replaces the whole prefix of object names.
fullnameOverride: ""

# clusterName names this installation. It serves the objects whose spec.clusterName is the same, so several
# installations can share a Kubernetes cluster.
clusterName: default
# clusterDomain is the domain of the cluster's DNS. The voters know each other by full names in it.
clusterDomain: cluster.local
# runAsUser is the user ID of all pods, or platform to let the cluster assign one; auto is platform on
# OpenShift, and 65532 elsewhere.
runAsUser: auto

image:
  # image.registry is put before the repository, such as a mirror; empty for none.
  registry: ""
  # image.repository holds agent, controller, command line and game runner in one image. The default is not
  # published; `make push REGISTRY=HOST/PROJECT` builds one.
  repository: ghcr.io/ringrift/ringrift
  # image.tag is the version; empty for the chart's appVersion.
  tag: ""
  # image.digest such as sha256:... pins the image, whatever the tag says.
  digest: ""
  # image.architecture keeps all pods, runners included, on nodes that can run the image: amd64 or arm64;
  # empty for a multi-architecture image. With auto, runners follow the controller's architecture, and the
  # other pods need amd64 unless an auth value is set.
  architecture: auto
  # image.pullPolicy is Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # image.pullSecrets names Secrets of the release's namespace, such as [{name: registry}]. Runner pods
  # pull this image too, with the Secrets of their own namespace.
  pullSecrets: []

# Everybody who has the secret may run programs on every node. It is generated once, unless you choose one
# of token, existingSecret and insecureNoToken.
auth:
  # auth.token is the cluster's secret, at least 8 characters; 32 random ones are better. The chart makes a
  # Secret of it.
  token: ""
  # auth.otherToken is accepted beside auth.token while the secret is changed. Three upgrades change it
  # without an outage, each a few minutes after the one before: first the new secret here; then the new one
  # in auth.token and the old one here; then nothing here.
  otherToken: ""
  # auth.existingSecret names a Secret of yours with the secret under the key `token`: one line, or two
  # while it is changed.
  existingSecret: ""
  # auth.insecureNoToken runs without a secret: only in a closed network.
  insecureNoToken: false

networkPolicy:
  # networkPolicy.enabled lets only pods of this release reach the ports on which agents talk to each other
  # (gossip and raft). The HTTP ports stay open to all pods, for runners and for Prometheus.
  enabled: true

log:
  # log.level is a level, or directives such as info,ringrift_agent::http=debug.
  level: info
  # log.format is text or json.
  format: json

# The voters hold the queue: three or five, on as many nodes, each with a disk of its own.
voters:
  # voters.replicas is 3, or 5 to survive two losses, or 1 for a trial that may lose everything. It is
  # also how many voters the cluster makes (--voters).
  replicas: 3
  # voters.spares is the number of learners that can replace a permanently lost voter: 0 to 2.
  spares: 0
  # voters.replaceAfterSeconds is how long a voter must be unreachable before a spare replaces it; 0
  # disables automatic replacement. Set it longer than a node takes to restart.
  replaceAfterSeconds: 600
  # voters.zone is the failure zone of these voters (--zone), for example when each zone has its own
  # release; empty for none.
  zone: ""
  # voters.zoneFromNode reads the zone from the label topology.kubernetes.io/zone, which Kubernetes 1.35 and
  # later copy from a node to its pods.
  zoneFromNode: false
  # voters.slots is how many tasks a voter runs at once. These tasks can read the cluster's secret.
  slots: 0
  # voters.antiAffinity is required (one voter a node) or preferred.
  antiAffinity: required
  # voters.resources of a voter. There is no CPU limit, because throttling would delay heartbeats.
  resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 2Gi } }
  # voters.extraArgs are additional flags of ringrift-agent.
  extraArgs: []
  # voters.extraEnv are additional environment variables, as in a pod spec.
  extraEnv: []
  # voters.extraVolumes are added to each pod.
  extraVolumes: []
  # voters.extraVolumeMounts mounts them.
  extraVolumeMounts: []
  # voters.podLabels are added to each pod.
  podLabels: {}
  # voters.podAnnotations are added to each pod.
  podAnnotations: {}
  # voters.nodeSelector chooses the nodes.
  nodeSelector: {}
  # voters.tolerations lets them onto tainted nodes.
  tolerations: []
  # voters.terminationGracePeriodSeconds is the time to hand leadership over.
  terminationGracePeriodSeconds: 30

store:
  # store.url is the object storage for blobs and scheduled backups, such as s3://bucket/prefix; empty for none.
  url: ""
  # store.existingSecret names a Secret whose keys become environment variables of the voters, such as AWS_ACCESS_KEY_ID.
  existingSecret: ""
  # store.backupEvery is the time between two backups.
  backupEvery: 5m
  # store.backupsKept is the number of backups that stay, with their blobs.
  backupsKept: 24
  # store.archiveNamespaces lists the namespaces whose Trainings may keep an archive in the store; "*" allows all.
  archiveNamespaces: []
  # store.restore lets voters with empty volumes start from a backup. Turn it off afterwards.
  restore: false
  # store.backup names the backup or cluster id to restore; empty for the newest.
  backup: ""

persistence:
  # persistence.type is where a voter stores its log: volumeClaim (one PersistentVolumeClaim each), hostPath
  # (a directory on the node), or emptyDir (lost with the pod; for tests only).
  type: volumeClaim
  # persistence.size is the size of each claim. Models and games of Trainings may use 70 % of it, or all but 20 GiB.
  size: 8Gi
  # persistence.storageClassName of a claim; empty for the cluster's default.
  storageClassName: ""
  # persistence.hostPath is the directory on each node. It must exist and belong to user 65532.
  hostPath: /var/lib/ringrift

# The pools that the controller makes for objects with an image. For other settings, write a RunnerPool.
runners:
  # runners.defaultImage is for objects that name neither an image nor a pool. If it is empty, agents or voters
  # with slots run such objects, and without those a pool of RingRift's own image.
  defaultImage: ""
  # runners.max is the maximum number of pods in one pool.
  max: 64
  # runners.idleSeconds is how long a pool keeps idle pods.
  idleSeconds: 300
  # runners.limited makes `resources.cpu` and `resources.disk` of an object limits of its pods, with 2Gi of disk for the
  # runner itself. Set it where a quota or a LimitRange demands limits. Pools that exist stay unchanged until you delete them.
  limited: false
  # runners.podTemplateName names a PodTemplate of the release's namespace for these pools. A namespace's annotation
  # ringrift.dev/pod-template replaces it.
  podTemplateName: ""
  # runners.inheritedLabels are the keys of the labels that pods take from their objects, such as a cost centre.
  inheritedLabels: []
  # runners.gpuResource is the resource name by which pods request GPUs.
  gpuResource: nvidia.com/gpu
  # runners.runtimeClassName is the RuntimeClass of every pool that names none.
  runtimeClassName: ""
  # runners.gpuRuntimeClassName replaces it for pools that request GPUs. On k3s, pods get the driver only with nvidia.
  gpuRuntimeClassName: ""
  # runners.tolerations are added to the pods of every pool.
  tolerations: []

# For clusters of one tenant: an agent on every node runs objects without an image. Their tasks can read the
# cluster's secret, and no quota or policy of their namespace applies to them.
agents:
  # agents.enabled installs a DaemonSet of agents. Use it only if you trust everyone who may create a Job.
  enabled: false
  # agents.slots is how many tasks a node runs at once; null for its number of CPUs, or of GPUs if it has more.
  slots: null
  # agents.capabilities are what items of the queue may ask for, the same on all nodes.
  capabilities: []
  # agents.labels are what a Job's placement.nodeLabels may ask for, the same on all nodes.
  labels: {}
  # agents.resources of an agent together with all tasks that it runs. With `limits: {nvidia.com/gpu: 4}`
  # it gets four GPUs, finds them, and offers them.
  resources: { requests: { cpu: 100m, memory: 128Mi } }
  # agents.extraArgs are additional flags of ringrift-agent.
  extraArgs: []
  # agents.extraEnv are additional environment variables, as in a pod spec.
  extraEnv: []
  # agents.extraVolumes are added to each pod.
  extraVolumes: []
  # agents.extraVolumeMounts mounts them.
  extraVolumeMounts: []
  # agents.podLabels are added to each pod.
  podLabels: {}
  # agents.podAnnotations are added to each pod.
  podAnnotations: {}
  # agents.nodeSelector chooses the nodes.
  nodeSelector: {}
  # agents.tolerations lets them onto tainted nodes, such as those with GPUs.
  tolerations: []
  # agents.runtimeClassName is the RuntimeClass of the pods, such as nvidia.
  runtimeClassName: ""
  # agents.resourceClaims are those of the pods, for devices by Dynamic Resource Allocation. Name them in
  # agents.resources.claims too.
  resourceClaims: []
  # agents.updateStrategy is RollingUpdate, or OnDelete to leave long tasks alone until you delete their pod.
  updateStrategy: RollingUpdate
  # agents.maxUnavailable bounds how many nodes an upgrade restarts at once.
  maxUnavailable: 1
  # agents.terminationGracePeriodSeconds must cover the grace of tasks and the storing of their checkpoints.
  terminationGracePeriodSeconds: 90

# The controller turns objects into runs and mirrors progress; one replica works, the others wait.
controller:
  # controller.replicas is 2 for failover within 15 s.
  replicas: 2
  # controller.watchNamespace restricts the controller to the objects of one namespace; empty for all.
  watchNamespace: ""
  # controller.lostRuns is what happens to an object when the agents have lost its run: hold waits for an
  # operator or for the old agents, fail fails the object, restart starts the run from scratch.
  lostRuns: hold
  # controller.resources of a replica.
  resources: { requests: { cpu: 20m, memory: 48Mi }, limits: { memory: 512Mi } }
  # controller.extraArgs are additional flags of ringrift-controller.
  extraArgs: []
  # controller.extraEnv are additional environment variables, as in a pod spec.
  extraEnv: []
  # controller.extraVolumes are added to each pod.
  extraVolumes: []
  # controller.extraVolumeMounts mounts them.
  extraVolumeMounts: []
  # controller.podLabels are added to each pod.
  podLabels: {}
  # controller.podAnnotations are added to each pod.
  podAnnotations: {}
  # controller.nodeSelector chooses the nodes.
  nodeSelector: {}
  # controller.tolerations lets them onto tainted nodes.
  tolerations: []

selfService:
  # selfService.enabled lets everyone with the role edit or view in a namespace use `kubectl ringrift` for it, and keeps
  # each namespace to its own blobs.
  enabled: false
  # selfService.groups may forward a port to the voters, and read their pods and the Services of the release's namespace.
  groups: ["system:authenticated"]

rbac:
  # rbac.create makes the roles that the controller needs, and nothing more.
  create: true
  # rbac.readSources lets the controller get Secrets and ConfigMaps, of which it keeps only digests. Without it, each
  # new object replaces the pods that use one.
  readSources: true
  # rbac.aggregate adds RingRift's custom resources to the Kubernetes roles admin, edit and view. Only
  # cluster administrators manage WorkQueues.
  aggregate: true
  # rbac.policies makes admission policies. They limit the controller to the Deployments and pods of pools,
  # keep tenants from using the PriorityClass of the release, and refuse Deployments that would stop all pools.
  policies: true

monitoring:
  # monitoring.podMonitor makes a PodMonitor for voters, agents and controller. It needs the Prometheus operator.
  podMonitor: false
  # monitoring.alerts makes a PrometheusRule of files/alerts.yaml. It needs the Prometheus operator.
  alerts: false
  # monitoring.dashboard makes a ConfigMap of files/dashboard.json, which the sidecar of Grafana finds.
  dashboard: false
  # monitoring.labels are added to those three, such as the label by which your Prometheus selects them.
  labels: {}

serviceAccount:
  # serviceAccount.create makes the accounts; otherwise they must exist under the names that follow.
  create: true
  # serviceAccount.controllerName of the controller; empty for the release's own name.
  controllerName: ""
  # serviceAccount.agentName of voters and agents, which get no token; empty for the release's own.
  agentName: ""
  # serviceAccount.annotations are added to both.
  annotations: {}

podDisruptionBudget:
  # podDisruptionBudget.enabled keeps a majority of the voters and one controller through drains.
  enabled: true

priorityClass:
  # priorityClass.create makes a class of the release's own, so that no runner pod preempts the queue.
  create: true
  # priorityClass.value orders it among the cluster's.
  value: 1000000
  # priorityClass.existingName names a class of yours for voters, agents and controller.
  existingName: ""
