{{- /* Each node has a StatefulSet of its own, so that its pod has only its own keys, and any node can be removed. */}}
{{- range $name, $_ := .Values.nodes }}
{{- $node := include "heddle.node" (list $ $name) | fromJson }}
{{- $siblings := set (include "heddle.selector" $ | fromYaml) "app.kubernetes.io/component" $node.role }}
{{- $own := merge (dict "heddle/node" $node.id) $siblings }}
{{- $labels := merge dict $own $node.pod.labels }}
{{- range $node.listeners }}
{{- $_ := set $labels (print "service.heddle/" .service) "true" }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $node.id }}
  labels: {{ toJson $own }}
spec:
  replicas: 1
  serviceName: {{ $.Release.Name }}-operations
  selector: { matchLabels: {{ toJson $own }} }
  # Kubernetes would update all StatefulSets at once, and lose the quorum. The rollout Job deletes one pod at a time.
  updateStrategy: { type: OnDelete }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: {{- include "heddle.claim" $node.storage | nindent 8 }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{ merge (dict "checksum/network" (toJson $.Values.network | sha256sum)) $node.pod.annotations | toJson }}
    spec:
      {{- include "heddle.pod" (list $ $node.pod) | nindent 6 }}
      automountServiceAccountToken: false
      # Process 1 then reaps the children of chaincode processes, and the node gets signals like any process.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: {{ add $node.pod.shutdownDelaySeconds 40 }}
      {{- $apart := dict "topologyKey" $node.pod.topologyKey "labelSelector" (dict "matchLabels" $siblings) | toJson }}
      {{- if eq $node.pod.antiAffinity "required" }}
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{{ $apart }}] } }
      {{- else if eq $node.pod.antiAffinity "preferred" }}
      affinity: { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ $apart }} }] } }
      {{- end }}
      containers:
        - name: node
          {{- include "heddle.container" $ | nindent 10 }}
          {{- include "heddle.inputs" (list $ $node) | nindent 10 }}
          resources: {{ toJson $node.pod.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          ports: [{ name: operations, containerPort: 9443 }]
          {{- if $node.stopped }}
          command: [sleep, infinity]
          {{- else }}
          args: [node, start, --node, {{ $name | quote }}]
          {{- /* A restart for one halted channel would take the node's other channels down. */}}
          {{- $live := `{ port: operations, path: "/healthz?exclude=halted" }` }}
          startupProbe: { httpGet: {{ $live }}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 300 }
          livenessProbe: { httpGet: {{ $live }}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6 }
          {{- end }}
          readinessProbe:
            httpGet:
              port: operations
              path: /readyz?{{ if eq $node.role "peer" }}partial&{{ end }}{{ range $.Values.probes.exclude }}exclude={{ . }}&{{ end }}{{ range $.Values.probes.channels }}channel={{ . }}&{{ end }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 5
      volumes: {{- include "heddle.volumes" (list $ $node) | nindent 8 }}
{{- end }}
