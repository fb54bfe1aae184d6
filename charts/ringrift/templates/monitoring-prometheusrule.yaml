{{- if .Values.monitoring.alerts }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "ringrift.monitoringMetadata" . | nindent 2 }}
spec:
  {{- .Files.Get "files/alerts.yaml" | replace "namespace=\"ringrift\"" (printf "namespace=%q" .Release.Namespace) | nindent 2 }}
{{- end }}
