{{- range $role := list "orderer" "peer" }}
{{- $count := 0 }}
{{- range $.Values.nodes }}
{{- $count = add $count (eq .role $role | ternary 1 0) }}
{{- end }}
{{- if and $count $.Values.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ $role }}s
  labels: {{- include "heddle.selector" $ | nindent 4 }}
spec:
  # maxUnavailable would not count a StatefulSet whose only pod is gone.
  minAvailable: {{ sub $count (get $.Values.disruptionBudget (print $role "s")) | max 0 }}
  selector:
    matchLabels: {{- include "heddle.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
{{- end }}
