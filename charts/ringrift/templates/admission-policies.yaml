{{- if .Values.rbac.policies }}
{{- $name := printf "%s-%s" .Release.Namespace (include "ringrift.fullname" .) }}
{{- $labels := include "ringrift.labels" (dict "root" . "component" "policy") }}
{{- $policies := list "pools" "templates" }}
# Roles cannot be limited by labels. This limits the controller to the Deployments and pods of pools.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-pools
  labels:
    {{- $labels | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE, UPDATE] }
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [UPDATE, DELETE] }
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "ringrift.controllerAccount" . }}'
  validations:
    - expression: "[object, oldObject].all(it, it == null || has(it.metadata.labels) && 'ringrift.dev/pool' in it.metadata.labels)"
      message: RingRift's controller may change only the Deployments and pods of its pools
    - expression: request.resource.resource != 'pods' || object == null || object.spec == oldObject.spec
      message: RingRift's controller may not change the spec of a pod
    - expression: "!request.namespace.startsWith('kube-')"
      message: a RunnerPool may not be in a namespace of Kubernetes itself
---
# Kubernetes does not check the managedFields of a pod template. Invalid bytes there fail each list of Deployments, so
# no pool of any tenant would scale.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-templates
  labels:
    {{- $labels | nindent 4 }}
spec:
  matchConstraints:
    objectSelector:
      matchExpressions:
        - { key: ringrift.dev/pool, operator: Exists }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE, UPDATE] }
  validations:
    - expression: "!has(object.spec.template.metadata.managedFields)"
      message: the pod template of a Deployment with the label ringrift.dev/pool may not have managedFields
{{- if and .Values.priorityClass.create (not .Values.priorityClass.existingName) }}
{{- $policies = append $policies "priority" }}
---
# Otherwise a tenant could preempt the pods of others with the class of the voters.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-priority
  labels:
    {{- $labels | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }
  validations:
    - expression: request.namespace == '{{ .Release.Namespace }}' || object.spec.?priorityClassName.orValue('') != '{{ $name }}'
      message: the PriorityClass {{ $name }} is for the pods of RingRift itself
{{- end }}
{{- range $policies }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-{{ . }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  policyName: {{ $name }}-{{ . }}
  validationActions: [Deny]
{{- end }}
{{- end }}
