{{- range $name, $_ := .Values.nodes }}
{{- $node := include "heddle.node" (list $ $name) | fromJson }}
{{- if and $.Values.backup.enabled (ne $node.role "ca") }}
{{- /* A backup needs no key. */}}
{{- $_ := unset $node "keys" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups-{{ $node.id }}
  labels: {{- include "heddle.selector" $ | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
spec: {{- include "heddle.claim" $.Values.backup.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup-{{ $node.id }}
  labels: {{- include "heddle.selector" $ | nindent 4 }}
spec:
  schedule: {{ $.Values.backup.schedule | quote }}
  suspend: {{ $node.stopped | default false }}
  concurrencyPolicy: Forbid
  # A finished pod would keep the node's volume from being deleted.
  successfulJobsHistoryLimit: 0
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          {{- include "heddle.pod" (list $ $node.pod) | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          # Only one machine can have the volumes.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { heddle/node: {{ $node.id }} } } }
          containers:
            - name: backup
              {{- include "heddle.container" $ | nindent 14 }}
              {{- include "heddle.inputs" (list $ $node) | nindent 14 }}
              resources: {{ toJson $node.pod.resources }}
              command:
                - sh
                - -ec
                - |
                  heddle backup --node {{ $name }} --output "/backups/$(date -u +%Y%m%dT%H%M%SZ).tar"
                  ls -r /backups/2*Z.tar | tail -n +{{ add1 $.Values.backup.keep }} | xargs -r rm
          volumes: {{- include "heddle.volumes" (list $ $node) | nindent 12 }}
            - { name: data, persistentVolumeClaim: { claimName: data-{{ $node.id }}-0 } }
{{- end }}
{{- end }}
