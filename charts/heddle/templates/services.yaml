apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-operations
  labels: {{- include "heddle.selector" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "heddle.selector" . | nindent 4 }}
  ports: [{ name: operations, port: 9443 }]
{{- $written := dict }}
{{- range $name, $_ := .Values.nodes }}
{{- $node := include "heddle.node" (list $ $name) | fromJson }}
{{- range $first := $node.listeners }}
{{- if and (regexMatch `^[^.]+\.[^.]+\.svc(\.|$)` .host) (ne (index (splitList "." .host) 1) $.Release.Namespace) }}
{{- fail (printf "nodes.%s.listeners: the host %s is not in the namespace %s" $name .host $.Release.Namespace) }}
{{- end }}
{{- if not (hasKey $written .service) }}
{{- $_ := set $written .service true }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .service }}
  labels: {{- include "heddle.selector" $ | nindent 4 }}
  annotations: {{ toJson $node.service.annotations }}
spec:
  type: {{ eq .name "admin" | ternary "ClusterIP" $node.service.type }}
  # Nodes must reach each other to become ready. Only an alias has other pods to choose from.
  publishNotReadyAddresses: {{ ne .name "gateway" }}
  selector: {{- include "heddle.selector" $ | nindent 4 }}
    service.heddle/{{ .service }}: "true"
  ports:
    {{- range $node.listeners }}
    {{- if eq .service $first.service }}
    - { name: {{ .name }}, port: {{ .port }}, targetPort: {{ .targetPort }}, appProtocol: tcp }
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
