apiVersion: v1
kind: Service
metadata:
  name: {{ include "ringrift.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" (dict "root" . "component" "voter") | nindent 4 }}
    {{- /* `kubectl ringrift` finds the Service and the Secret by these. */}}
    ringrift.dev/cluster-name: {{ .Values.clusterName | quote }}
  {{- if not .Values.auth.insecureNoToken }}
  annotations:
    ringrift.dev/secret: {{ include "ringrift.secret" . }}
    {{- with include "ringrift.selfServicePods" . }}
    ringrift.dev/self-service-pods: {{ . }}
    {{- end }}
  {{- end }}
spec:
  selector:
    {{- include "ringrift.selectorLabels" (dict "root" . "component" "voter") | nindent 4 }}
  ports:
    - name: http
      port: 8770
      targetPort: http
      # Istio would take the name for plain HTTP, but the port carries TLS too.
      appProtocol: tcp
