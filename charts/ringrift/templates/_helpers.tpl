{{- define "ringrift.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- /* Names stay short enough for a suffix, a pod's number and a label value of 63 characters. */}}
{{- define "ringrift.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" }}
{{- else if contains (include "ringrift.name" .) .Release.Name }}
{{- .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "ringrift.name" .) | trunc 40 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "ringrift.releaseLabels" -}}
app.kubernetes.io/name: {{ include "ringrift.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "ringrift.selectorLabels" -}}
{{ include "ringrift.releaseLabels" .root }}
app.kubernetes.io/component: {{ .component }}
{{- end }}

{{- define "ringrift.labels" -}}
{{ include "ringrift.selectorLabels" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/part-of: ringrift
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "ringrift.image" -}}
{{- $repository := .Values.image.repository }}
{{- if .Values.image.registry }}{{ $repository = printf "%s/%s" .Values.image.registry $repository }}{{ end }}
{{- printf "%s:%s" $repository (default .Chart.AppVersion .Values.image.tag) }}
{{- with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "ringrift.controllerAccount" -}}
{{- default (printf "%s-controller" (include "ringrift.fullname" .)) .Values.serviceAccount.controllerName }}
{{- end }}

{{- define "ringrift.agentAccount" -}}
{{- default (printf "%s-agent" (include "ringrift.fullname" .)) .Values.serviceAccount.agentName }}
{{- end }}

{{- define "ringrift.lease" -}}
{{- include "ringrift.fullname" . }}-controller
{{- end }}

{{- define "ringrift.checkAuth" -}}
{{- $chosen := 0 }}
{{- if .Values.auth.token }}{{ $chosen = add1 $chosen }}{{ end }}
{{- if .Values.auth.existingSecret }}{{ $chosen = add1 $chosen }}{{ end }}
{{- if .Values.auth.insecureNoToken }}{{ $chosen = add1 $chosen }}{{ end }}
{{- if gt (int $chosen) 1 }}
{{- fail "choose at most one of auth.token, auth.existingSecret and auth.insecureNoToken; with none, a secret is generated" }}
{{- end }}
{{- if and .Values.auth.otherToken (not .Values.auth.token) }}
{{- fail "auth.otherToken needs auth.token; otherwise write both secrets into the Secret, a line each" }}
{{- end }}
{{- end }}

{{- define "ringrift.secret" -}}
{{- default (printf "%s-token" (include "ringrift.fullname" .)) .Values.auth.existingSecret }}
{{- end }}

{{- /* The full name of voter .index, the one that its own hosts file knows from its first moment. */}}
{{- define "ringrift.voterHost" -}}
{{- $name := include "ringrift.fullname" .root }}
{{- printf "%s-voter-%v.%s-voters.%s.svc.%s" $name .index $name .root.Release.Namespace .root.Values.clusterDomain }}
{{- end }}

{{- define "ringrift.voterAddresses" -}}
{{- $root := . }}
{{- $addresses := list }}
{{- range $index := until (int (add .Values.voters.replicas .Values.voters.spares)) }}
{{- $addresses = append $addresses (printf "%s:8770" (include "ringrift.voterHost" (dict "root" $root "index" $index))) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{- /* The voters by their own names. Through the Service, a connection could stay with a voter that is cut off. */}}
{{- define "ringrift.voterUrls" -}}
{{- $scheme := ternary "http://" "https://" .Values.auth.insecureNoToken }}
{{- $scheme }}{{ include "ringrift.voterAddresses" . | replace "," (printf ",%s" $scheme) }}
{{- end }}

{{- define "ringrift.priorityClassName" -}}
{{- if .Values.priorityClass.existingName }}
{{- .Values.priorityClass.existingName }}
{{- else if .Values.priorityClass.create }}
{{- /* It belongs to no namespace, and two installations may have one name. */}}
{{- printf "%s-%s" .Release.Namespace (include "ringrift.fullname" .) }}
{{- end }}
{{- end }}

{{- /* A user ID, or `platform`: OpenShift assigns one from the namespace's range, and refuses any other. */}}
{{- define "ringrift.user" -}}
{{- $user := default "auto" .Values.runAsUser }}
{{- if not (kindIs "string" $user) }}
{{- int64 $user }}
{{- else if or (eq $user "platform") (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
platform
{{- else -}}
65532
{{- end }}
{{- end }}

{{- /* What all pods have in common: the profile `restricted` of the Pod Security Standards. */}}
{{- define "ringrift.restrictedPod" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- $user := include "ringrift.user" . }}
  {{- if ne $user "platform" }}
  runAsUser: {{ $user }}
  runAsGroup: {{ $user }}
  fsGroup: {{ $user }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- end }}

{{- define "ringrift.podBase" -}}
{{ include "ringrift.restrictedPod" . }}
{{- with include "ringrift.priorityClassName" . }}
priorityClassName: {{ . }}
{{- end }}
{{- end }}

{{- define "ringrift.logEnv" -}}
- name: RINGRIFT_LOG
  value: {{ .Values.log.level | quote }}
- name: RINGRIFT_LOG_FORMAT
  value: {{ .Values.log.format | quote }}
{{- end }}

{{- /* The agent's container, whatever its part. */}}
{{- define "ringrift.agentContainer" -}}
{{- $root := .root }}
- name: agent
  command: ["/bin/ringrift-agent"]
  args:
    - --listen=[::]:8770
    - --data-dir=/data
    - --allow-host={{ include "ringrift.serviceHosts" $root }}
    {{- toYaml (concat .args .own.extraArgs) | nindent 4 }}
    {{- if $root.Values.auth.insecureNoToken }}
    - --insecure-no-token
    {{- else }}
    - --token-file=/token/token
    {{- end }}
  env:
    {{- include "ringrift.logEnv" $root | nindent 4 }}
    {{- toYaml (concat .env .own.extraEnv) | nindent 4 }}
    - name: HOME
      value: /tmp
  ports:
    - name: http
      containerPort: 8770
    - name: swim
      containerPort: 7947
      protocol: UDP
    {{- if .raft }}
    - name: raft
      containerPort: 4321
    {{- end }}
  readinessProbe:
    httpGet:
      path: /health
      port: http
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 3
  # Whether the process serves, and nothing about the others: a lost majority is no reason to restart.
  livenessProbe:
    tcpSocket:
      port: http
    periodSeconds: 10
    timeoutSeconds: 3
    failureThreshold: 6
  {{- include "ringrift.container" . | nindent 2 }}
    - name: data
      mountPath: /data
{{- end }}

{{- /* The content of the token file: the secret in use, then another that is accepted. */}}
{{- define "ringrift.tokenLines" -}}
{{- .Values.auth.token }}
{{- with .Values.auth.otherToken }}
{{ . }}
{{- end }}
{{- end }}

{{- /* Names by which pods of the cluster may call an agent without the secret. */}}
{{- define "ringrift.serviceHosts" -}}
{{- $name := include "ringrift.fullname" . }}
{{- $long := printf "%s.%s.svc" $name .Release.Namespace }}
{{- join "," (list $name (printf "%s.%s" $name .Release.Namespace) $long (printf "%s.%s" $long .Values.clusterDomain)) }}
{{- end }}

{{- define "ringrift.tokenVolume" -}}
{{- if not .Values.auth.insecureNoToken }}
- name: token
  secret:
    secretName: {{ include "ringrift.secret" . }}
    defaultMode: 0440
    items:
      - key: token
        path: token
{{- end }}
{{- end }}

{{- /* The metadata of the pods of a workload. .own is its section of the values. */}}
{{- define "ringrift.podMetadata" -}}
labels:
  {{- include "ringrift.labels" . | nindent 2 }}
  {{- with .own.podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- /* The emptyDir for /tmp must not keep an autoscaler from removing the node. */}}
annotations:
  {{- toYaml (merge (deepCopy .own.podAnnotations) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp")) | nindent 2 }}
{{- end }}

{{- /* Every installation of a chart without this value has an `auth` value, and may run on arm64. */}}
{{- define "ringrift.architecture" -}}
{{- if ne (toString .Values.image.architecture) "auto" }}
{{- default "" .Values.image.architecture }}
{{- else if not (or .Values.auth.token .Values.auth.existingSecret .Values.auth.insecureNoToken) -}}
amd64
{{- end }}
{{- end }}

{{- define "ringrift.nodes" -}}
{{- $selector := deepCopy (default dict .own.nodeSelector) }}
{{- with include "ringrift.architecture" .root }}
{{- $selector = merge $selector (dict "kubernetes.io/arch" .) }}
{{- end }}
{{- with $selector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .own.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* Spreads the pods of a workload over the zones, as far as there are nodes. */}}
{{- define "ringrift.zones" -}}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "ringrift.selectorLabels" . | nindent 8 }}
{{- end }}

{{- define "ringrift.volumes" -}}
- name: tmp
  emptyDir: {}
{{- include "ringrift.tokenVolume" .root }}
{{- with .own.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "ringrift.restrictedContainer" -}}
image: {{ include "ringrift.image" .root }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- with .own.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The part of a container that is the same in all workloads. */}}
{{- define "ringrift.container" -}}
{{ include "ringrift.restrictedContainer" . }}
volumeMounts:
  - name: tmp
    mountPath: /tmp
  {{- if not .root.Values.auth.insecureNoToken }}
  - name: token
    mountPath: /token
    readOnly: true
  {{- end }}
  {{- with .own.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* The metadata of an object for Prometheus or Grafana, up to its labels. */}}
{{- define "ringrift.monitoringMetadata" -}}
name: {{ include "ringrift.fullname" . }}
namespace: {{ .Release.Namespace }}
labels:
  {{- include "ringrift.labels" (dict "root" . "component" "monitoring") | nindent 2 }}
  {{- with .Values.monitoring.labels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* The metadata of an object of the hook. Lower weights are created first. */}}
{{- define "ringrift.hookMetadata" -}}
name: {{ include "ringrift.fullname" .root }}-secret
namespace: {{ .root.Release.Namespace }}
labels:
  {{- include "ringrift.labels" (dict "root" .root "component" "secret") | nindent 2 }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-weight: {{ .weight | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* The pods that tenants may reach, with blanks between them; empty without self-service. */}}
{{- define "ringrift.selfServicePods" -}}
{{- if (default dict .Values.selfService).enabled }}
{{- range $index := until (int (add .Values.voters.replicas .Values.voters.spares)) }}
{{- if $index }} {{ end }}{{ include "ringrift.fullname" $ }}-voter-{{ $index }}
{{- end }}
{{- end }}
{{- end }}
