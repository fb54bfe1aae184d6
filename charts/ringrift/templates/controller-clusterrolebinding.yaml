{{- if .Values.rbac.create }}
{{- $kind := ternary "Role" "ClusterRole" (not (empty .Values.controller.watchNamespace)) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ .Release.Namespace }}-{{ include "ringrift.fullname" . }}-controller
  {{- with .Values.controller.watchNamespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "controller") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ .Release.Namespace }}-{{ include "ringrift.fullname" . }}-controller
subjects:
  - kind: ServiceAccount
    name: {{ include "ringrift.controllerAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
