{{- $pods := include "ringrift.selfServicePods" . }}
{{- if and $pods .Values.auth.insecureNoToken }}
{{- fail "selfService.enabled needs a secret; unset auth.insecureNoToken" }}
{{- end }}
{{- if and $pods (or .Values.agents.enabled .Values.voters.slots) (not .Values.runners.defaultImage) }}
{{- fail "selfService.enabled needs runners.defaultImage, or objects without an image would run beside the cluster's secret" }}
{{- end }}
{{- if and $pods .Values.rbac.create }}
{{- $name := printf "%s-self-service" (include "ringrift.fullname" .) }}
# This is only the way to the voters, which every pod has too. They still demand a token.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "users") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ splitList " " $pods | toJson }}
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/portforward]
    resourceNames: {{ splitList " " $pods | toJson }}
    verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "users") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  {{- range default (list "system:authenticated") .Values.selfService.groups }}
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: {{ quote . }} }
  {{- end }}
{{- end }}
