{{- if not .Values.nodes }}
{{- fail "nodes is empty: pass the values.yaml that `heddle deploy kubernetes` writes" }}
{{- end }}
{{- if contains "PRIVATE KEY-----" (toJson .Values.network) }}
{{- fail "network has a private key, which must not go into a ConfigMap: refer to a file or a variable" }}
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
