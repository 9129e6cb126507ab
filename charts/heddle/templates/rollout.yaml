{{- if .Values.rollout.enabled }}
{{- $name := print .Release.Name "-rollout" }}
{{- $sets := list }}
{{- $pods := list }}
{{- range $node, $_ := .Values.nodes }}
{{- $sets = append $sets (include "heddle.name" $node) }}
{{- $pods = append $pods (print (last $sets) "-0") }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }} }
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: {{ toJson $sets }} }
  - { apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $name }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }} }]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "heddle.pod" (list . .Values.pod) | nindent 6 }}
      serviceAccountName: {{ $name }}
      shareProcessNamespace: true
      restartPolicy: Never
      containers:
        - name: rollout
          {{- include "heddle.container" . | nindent 10 }}
          resources: { requests: { cpu: 10m, memory: 64Mi }, limits: { memory: 256Mi } }
          env: [{ name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }]
          command: [node, --input-type=module, --eval, {{ .Files.Get "files/rollout.mjs" | toJson }}]
          args: {{ prepend $sets (toString .Values.rollout.timeoutSeconds) | toJson }}
{{- end }}
