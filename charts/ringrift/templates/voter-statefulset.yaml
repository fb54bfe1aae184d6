{{- $name := include "ringrift.fullname" . }}
{{- $labels := dict "root" . "component" "voter" "own" .Values.voters }}
{{- $args := list (printf "--advertise=$(POD_NAME).%s-voters.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain) (printf "--slots=%v" .Values.voters.slots) (printf "--voters=%v" .Values.voters.replicas) (printf "--replace-voters-after=%v" (int .Values.voters.replaceAfterSeconds)) }}
{{- with .Values.voters.zone }}
{{- $args = append $args (printf "--zone=%s" .) }}
{{- end }}
{{- $pods := add .Values.voters.replicas .Values.voters.spares }}
{{- if gt (int $pods) 1 }}
{{- $args = append $args (printf "--join=%s" (include "ringrift.voterAddresses" .)) }}
{{- $args = append $args (printf "--bootstrap-host=%s" (include "ringrift.voterHost" (dict "root" . "index" 0))) }}
{{- end }}
{{- $store := default dict .Values.store }}
{{- if $store.url }}
{{- $args = concat $args (list (printf "--store=%s" $store.url) (printf "--backup-every=%s" (default "5m" $store.backupEvery)) (printf "--backups-kept=%v" (default 24 $store.backupsKept))) }}
{{- range $store.archiveNamespaces }}
{{- $args = append $args (printf "--archive-tenants=%s" (ternary . (printf "namespace:%s" .) (eq . "*"))) }}
{{- end }}
{{- if $store.restore }}
{{- $args = concat $args (list "--restore" (printf "--backup=%s" (default "" $store.backup))) }}
{{- end }}
{{- else if $store.restore }}
{{- fail "store.restore needs store.url" }}
{{- end }}
{{- $env := list (dict "name" "POD_NAME" "valueFrom" (dict "fieldRef" (dict "fieldPath" "metadata.name"))) }}
{{- if and .Values.voters.zoneFromNode (not .Values.voters.zone) }}
{{- $env = append $env (dict "name" "RINGRIFT_ZONE" "valueFrom" (dict "fieldRef" (dict "fieldPath" "metadata.labels['topology.kubernetes.io/zone']"))) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-voter
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ringrift.labels" $labels | nindent 4 }}
spec:
  replicas: {{ $pods }}
  serviceName: {{ $name }}-voters
  # At first none can be ready without the others.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "ringrift.selectorLabels" $labels | nindent 6 }}
  template:
    metadata:
      {{- include "ringrift.podMetadata" $labels | nindent 6 }}
    spec:
      {{- include "ringrift.podBase" . | nindent 6 }}
      serviceAccountName: {{ include "ringrift.agentAccount" . }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.voters.terminationGracePeriodSeconds }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.voters.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "ringrift.selectorLabels" $labels | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "ringrift.selectorLabels" $labels | nindent 20 }}
          {{- end }}
      {{- include "ringrift.zones" $labels | nindent 6 }}
      {{- include "ringrift.nodes" $labels | trim | nindent 6 }}
      containers:
        {{- include "ringrift.agentContainer" (dict "root" . "args" $args "env" $env "raft" true "own" .Values.voters) | trim | nindent 8 }}
          {{- with $store.existingSecret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
      volumes:
        {{- include "ringrift.volumes" $labels | nindent 8 }}
        {{- if eq .Values.persistence.type "emptyDir" }}
        - name: data
          emptyDir: {}
        {{- else if eq .Values.persistence.type "hostPath" }}
        - name: data
          hostPath:
            path: {{ .Values.persistence.hostPath }}
            type: Directory
        {{- end }}
  {{- if eq .Values.persistence.type "volumeClaim" }}
  # A voter that comes back must find its log: the claims outlive the release.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "ringrift.selectorLabels" $labels | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
