{{- $labels := dict "root" . "component" "controller" "own" .Values.controller }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ringrift.fullname" . }}-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" $labels | nindent 4 }}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector:
    matchLabels:
      {{- include "ringrift.selectorLabels" $labels | nindent 6 }}
  template:
    metadata:
      {{- include "ringrift.podMetadata" $labels | nindent 6 }}
    spec:
      {{- include "ringrift.podBase" . | nindent 6 }}
      serviceAccountName: {{ include "ringrift.controllerAccount" . }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "ringrift.selectorLabels" $labels | nindent 20 }}
      {{- include "ringrift.zones" $labels | nindent 6 }}
      {{- include "ringrift.nodes" $labels | trim | nindent 6 }}
      containers:
        - name: controller
          command: ["/bin/ringrift-controller"]
          args:
            - --agents={{ include "ringrift.voterUrls" . }}
            - --cluster-name={{ .Values.clusterName }}
            - --runner-image={{ include "ringrift.image" . }}
            - --runner-architecture={{ .Values.image.architecture }}
            - --runner-user={{ include "ringrift.user" . }}
            {{- if or .Values.runners.defaultImage (not (or .Values.agents.enabled .Values.voters.slots)) }}
            - --default-image={{ default (include "ringrift.image" .) .Values.runners.defaultImage }}
            {{- end }}
            - --runners-max={{ .Values.runners.max }}
            - --runners-idle={{ .Values.runners.idleSeconds }}
            {{- if .Values.runners.limited }}
            - --runners-limited
            {{- end }}
            {{- with .Values.runners.runtimeClassName }}
            - --runner-runtime-class={{ . }}
            {{- end }}
            {{- with .Values.runners.gpuRuntimeClassName }}
            - --runner-gpu-runtime-class={{ . }}
            {{- end }}
            {{- range .Values.runners.tolerations }}
            - {{ printf "--runner-toleration=%s" (toJson .) | quote }}
            {{- end }}
            {{- with .Values.runners.podTemplateName }}
            - --pod-template={{ . }}
            {{- end }}
            {{- with .Values.runners.inheritedLabels }}
            - --inherited-labels={{ join "," . }}
            {{- end }}
            {{- if include "ringrift.selfServicePods" . }}
            - --self-service=ringrift:{{ .Release.Namespace }}/{{ include "ringrift.fullname" . }}
            {{- end }}
            - --gpu-resource={{ .Values.runners.gpuResource }}
            - --lease={{ include "ringrift.lease" . }}
            - --listen=[::]:8080
            {{- if not .Values.auth.insecureNoToken }}
            - --token-file=/token/token
            {{- end }}
            {{- with .Values.controller.lostRuns }}
            - --lost-runs={{ . }}
            {{- end }}
            {{- with .Values.controller.watchNamespace }}
            - --watch-namespace={{ . }}
            {{- end }}
            {{- with .Values.controller.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            {{- include "ringrift.logEnv" . | nindent 12 }}
            {{- with .Values.controller.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 8080
          # Some replica leads. None does when the Lease cannot be written.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          # The elector turns. Never asks the API server: a restart would not bring that one back.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          {{- include "ringrift.container" $labels | nindent 10 }}
      volumes:
        {{- include "ringrift.volumes" $labels | nindent 8 }}
