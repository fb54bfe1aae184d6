{{- if .Values.monitoring.dashboard }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringrift.monitoringMetadata" . | nindent 2 }}
    grafana_dashboard: "1"
data:
  ringrift.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end }}
