{{- if and .Values.rbac.create .Values.rbac.aggregate }}
{{- $name := printf "%s-%s" .Release.Namespace (include "ringrift.fullname" .) }}
# These kinds start pods, so they go to the roles that may create pods anyway.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-edit
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "users") | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [ringrift.dev]
    resources: [engines, gauntlets, jobs, optimizations, runnerpools, tournaments, trainings]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [ringrift.dev]
    resources: [gauntlets/scale, jobs/scale, runnerpools/scale, tournaments/scale]
    verbs: [get, update, patch]
  # A pool gets its volumes from a PodTemplate, and the roles of Kubernetes lack that kind.
  - apiGroups: [""]
    resources: [podtemplates]
    verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-view
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "users") | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [ringrift.dev]
    resources: [engines, gauntlets, jobs, optimizations, runnerpools, tournaments, trainings]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [podtemplates]
    verbs: [get, list, watch]
  {{- if include "ringrift.selfServicePods" . }}
  # The role edit has this right for all accounts.
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [ringrift-view]
    verbs: [create]
  {{- end }}
{{- end }}
