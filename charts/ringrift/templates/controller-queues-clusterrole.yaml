{{- /* The rights that belong to no namespace, so controller.watchNamespace cannot restrict them. */}}
{{- if .Values.rbac.create }}
{{- $name := printf "%s-%s-queues" .Release.Namespace (include "ringrift.fullname" .) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "controller") | nindent 4 }}
rules:
  - apiGroups: [ringrift.dev]
    resources: [workqueues]
    verbs: [get, list, watch, patch]
  - apiGroups: [ringrift.dev]
    resources: [workqueues/status]
    verbs: [patch]
  # A WorkQueue admits namespaces by their labels, and an annotation names their PodTemplate.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # The public keys by which the voters check the tokens of runners.
  - nonResourceURLs: [/openid/v1/jwks]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "controller") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ringrift.controllerAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
