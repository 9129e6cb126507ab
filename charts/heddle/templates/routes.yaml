{{- $routes := .Values.routes }}
{{- if and (eq $routes.kind "TLSRoute") (not $routes.parentRefs) }}
{{- fail "routes.parentRefs must name a Gateway" }}
{{- end }}
{{- /* Gateway API 1.5 introduced v1, and its standard channel serves no other version. */}}
{{- $newest := "gateway.networking.k8s.io/v1" }}
{{- range list "v1alpha2" "v1alpha3" "v1" }}
{{- $version := print "gateway.networking.k8s.io/" . }}
{{- if $.Capabilities.APIVersions.Has (print $version "/TLSRoute") }}
{{- $newest = $version }}
{{- end }}
{{- end }}
{{- $byHost := dict }}
{{- range $name, $node := .Values.nodes }}
{{- range $node.listeners }}
{{- $isRouted := or (has .name (list "nodes" "grpc" "gateway" "ca")) (and (eq .name "admin") $routes.admin) }}
{{- if and $isRouted (ne $routes.kind "none") (not (regexMatch `\.svc(\.|$)` .host)) }}
{{- if and (hasKey $byHost .host) (not (deepEqual (get $byHost .host) .)) }}
{{- fail (printf "routes.kind: nodes.%s.listeners repeats the host %s, but a route can tell listeners apart only by their hosts" $name .host) }}
{{- end }}
{{- $_ := set $byHost .host . }}
{{- end }}
{{- end }}
{{- end }}
{{- range $byHost }}
---
apiVersion: {{ eq $routes.kind "Ingress" | ternary "networking.k8s.io/v1" ($routes.apiVersion | default $newest) }}
kind: {{ $routes.kind }}
metadata:
  name: {{ .service }}
  labels: {{- include "heddle.selector" $ | nindent 4 }}
  annotations: {{ toJson $routes.annotations }}
spec:
  {{- if eq $routes.kind "Ingress" }}
  {{- with $routes.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  rules:
    - host: {{ .host | quote }}
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: {{ .service }}, port: { number: {{ .port }} } } } }] }
  {{- else }}
  parentRefs: {{ toJson $routes.parentRefs }}
  hostnames: [{{ .host | quote }}]
  rules: [{ backendRefs: [{ name: {{ .service }}, port: {{ .port }} }] }]
  {{- end }}
{{- end }}
