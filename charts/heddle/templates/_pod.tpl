{{/* The name of a node's resources. */}}
{{- define "heddle.name" -}}
{{ regexReplaceAll "[^a-z0-9]+" (lower .) "-" }}
{{- end }}

{{/* The selector of all nodes of the release. */}}
{{- define "heddle.selector" -}}
app.kubernetes.io/name: heddle
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* A node's values over the defaults. The argument is a list of the root and the node's name. */}}
{{- define "heddle.node" -}}
{{- $values := (first .).Values }}
{{- $names := dict "name" (last .) "id" (include "heddle.name" (last .)) }}
{{- mergeOverwrite (deepCopy (pick $values "pod" "storage" "service")) (index $values.nodes (last .)) $names | toJson }}
{{- end }}

{{- define "heddle.claim" -}}
accessModes: [ReadWriteOnce]
resources: { requests: { storage: {{ .size }} } }
{{- with .className }}
storageClassName: {{ . | quote }}
{{- end }}
{{- end }}

{{/* What every pod has. The argument is a list of the root and the values of `pod`. */}}
{{- define "heddle.pod" -}}
{{- $pod := last . -}}
{{- $restricted := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
securityContext: {{ mergeOverwrite $restricted $pod.securityContext | toJson }}
enableServiceLinks: false
imagePullSecrets: {{ toJson (first .).Values.imagePullSecrets }}
{{ pick $pod "nodeSelector" "tolerations" "priorityClassName" "hostAliases" | toYaml }}
{{- end }}

{{- define "heddle.container" -}}
image: {{ .Values.image | default (print "heddle:" .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The environment and mounts of a node's commands. The argument is a list of the root and the node. */}}
{{- define "heddle.inputs" -}}
{{- $node := last . -}}
workingDir: /srv/heddle/network
env:
  - { name: HOME, value: /tmp }
  - { name: HEDDLE_SHUTDOWN_DELAY, value: {{ $node.pod.shutdownDelaySeconds | quote }} }
  {{- range $node.pod.env }}
  - {{ toJson . }}
  {{- end }}
{{- with $node.variables }}
envFrom: [{ secretRef: { name: {{ . }} } }]
{{- end }}
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  - { name: network, mountPath: /srv/heddle/network, readOnly: true }
  - { name: public, mountPath: /data/public, readOnly: true }
  - { name: data, mountPath: /data/nodes/{{ $node.name }} }
  {{- range $purpose, $keys := $node.keys }}
  - { name: {{ $purpose }}, mountPath: {{ $keys.path | quote }}, readOnly: true }
  {{- end }}
  {{- if and (first .).Values.backup.enabled (ne $node.role "ca") }}
  - { name: backups, mountPath: /backups }
  {{- end }}
  {{- range $node.pod.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The volumes of those mounts, except `data`. */}}
{{- define "heddle.volumes" -}}
{{- $root := first . -}}
{{- $node := last . -}}
- { name: tmp, emptyDir: {} }
- name: network
  projected:
    defaultMode: 0440
    sources:
      - configMap: { name: {{ $root.Release.Name }}-network }
      {{- with $node.files }}
      - secret: { name: {{ .secret }}, items: {{ include "heddle.items" .items }} }
      {{- end }}
- name: public
  configMap:
    name: {{ $root.Release.Name }}-public
    items:
      {{- range $path, $_ := $root.Values.public }}
      - { key: {{ base $path | quote }}, path: {{ $path | quote }} }
      {{- end }}
{{- range $purpose, $keys := $node.keys }}
- name: {{ $purpose }}
  secret: { secretName: {{ $keys.secret }}, defaultMode: 0440, items: {{ include "heddle.items" $keys.items }} }
{{- end }}
{{- if and $root.Values.backup.enabled (ne $node.role "ca") }}
- { name: backups, persistentVolumeClaim: { claimName: backups-{{ $node.id }} } }
{{- end }}
{{- range $node.pod.volumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Turns the flat keys of a Secret into a folder tree. */}}
{{- define "heddle.items" -}}
[{{ range $path, $key := . }}{{ dict "key" $key "path" $path | toJson }}, {{ end }}]
{{- end }}
