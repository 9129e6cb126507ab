{{- if .Values.monitoring.enabled }}
{{- $labels := merge (include "heddle.selector" . | fromYaml) .Values.monitoring.labels | toJson }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: { name: {{ .Release.Name | quote }}, labels: {{ $labels }} }
spec:
  # The rules expect the job `heddle`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "heddle.selector" . | nindent 6 }}
  endpoints: [{ port: operations }]
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ .Release.Name | quote }}, labels: {{ $labels }} }
spec: {{ .Files.Get "files/alerts.yml" | fromYaml | toJson }}
{{- end }}
