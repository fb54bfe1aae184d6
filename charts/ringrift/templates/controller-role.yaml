{{- if .Values.rbac.create }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "ringrift.fullname" . }}-leadership
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "controller") | nindent 4 }}
rules:
  # The replicas agree by a Lease, which the first of them creates. The right to create cannot be limited
  # to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "ringrift.lease" . }}]
    verbs: [get, update]
  {{- with .Values.runners.podTemplateName }}
  - apiGroups: [""]
    resources: [podtemplates]
    resourceNames: [{{ quote . }}]
    verbs: [get]
  {{- end }}
{{- end }}
