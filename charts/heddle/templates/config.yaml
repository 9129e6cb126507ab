{{- if not .Values.nodes }}
{{- fail "nodes is empty: pass the values.yaml that `heddle deploy kubernetes` writes" }}
{{- end }}
{{- range .Values.probes.channels }}
{{- if not (hasKey $.Values.public (printf "channels/%s.block" .)) }}
{{- fail (printf "probes.channels: the organization has not joined %s" .) }}
{{- end }}
{{- end }}
{{- $written := regexReplaceAll `\$\{\w+(?::?\?[^}]*|:?-([^}]*))?\}` (toRawJson .Values.network) "${1}" }}
{{- if regexMatch `PRIVATE KEY-----|//[^/:"]*:[^"]+@|(?i:password)=[^&"]` $written }}
{{- fail "network has a private key or a URL with a password, which must not go into a ConfigMap: refer to a file or a variable" }}
{{- end }}
{{- if ne (dig "storage" "folder" "" .Values.network) "/data" }}
{{- fail "network.storage.folder must be /data, where the volumes are mounted" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-network
  labels: {{- include "heddle.selector" . | nindent 4 }}
data:
  network.yaml: | {{- toYaml .Values.network | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-public
  labels: {{- include "heddle.selector" . | nindent 4 }}
binaryData:
  {{- range $path, $content := .Values.public }}
  {{ base $path | quote }}: {{ $content | quote }}
  {{- end }}
