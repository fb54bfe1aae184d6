{{- /* With controller.watchNamespace, the same rights in that namespace alone. */}}
{{- if .Values.rbac.create }}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "Role" "ClusterRole" (not (empty .Values.controller.watchNamespace)) }}
metadata:
  name: {{ .Release.Namespace }}-{{ include "ringrift.fullname" . }}-controller
  {{- with .Values.controller.watchNamespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "controller") | nindent 4 }}
rules:
  # Patch is for the finalizer, delete for the TTL, get for `after`.
  - apiGroups: [ringrift.dev]
    resources: [gauntlets, jobs, optimizations, tournaments, trainings]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [ringrift.dev]
    resources: [runnerpools]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [ringrift.dev]
    resources: [gauntlets/status, jobs/status, optimizations/status, runnerpools/status, tournaments/status, trainings/status]
    verbs: [patch]
  # Some clusters demand this of a program that makes a pool the owner of its Deployment.
  - apiGroups: [ringrift.dev]
    resources: [runnerpools/finalizers]
    verbs: [update]
  - apiGroups: [ringrift.dev]
    resources: [engines]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list, watch, create, patch]
  # Patch marks the busy pods of a pool, so that idle ones go first, and records their values. Delete replaces outdated ones.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, patch, delete]
  {{- if ne (toString .Values.rbac.readSources) "false" }}
  # Their contents tell whether a running pod still has their values.
  - apiGroups: [""]
    resources: [configmaps, secrets]
    verbs: [get]
  {{- end }}
  {{- if include "ringrift.selfServicePods" . }}
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get, create]
  {{- end }}
  - apiGroups: [""]
    resources: [podtemplates]
    verbs: [get]
  - apiGroups: [kueue.x-k8s.io]
    resources: [workloads]
    verbs: [list]
  # List and watch are for a pod that cannot mount a volume: only its events say so.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, watch, create, patch]
{{- end }}
