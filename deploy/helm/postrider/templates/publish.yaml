{{- $v := .Values.publish | default dict }}
{{- $full := include "postrider.fullname" . }}
{{- range $api, $host := $v.hosts }}
{{- if $host }}
{{- $name := printf "%s-%s" $full $api }}
{{- $isAdmin := eq $api "admin" }}
{{- if not (or $isAdmin (include (printf "postrider.%sPort" $api) $)) }}
{{- fail (printf "publish.hosts.%s: nothing listens there, so set config.%s.address" $api (eq $api "inject" | ternary "ingress.http" "feedback.unsubscribe")) }}
{{- end }}
{{- if and $isAdmin $.Values.networkPolicy.enabled (not $.Values.networkPolicy.admin) }}
{{- fail "publish.hosts.admin: name the pods of your ingress controller or gateway in networkPolicy.admin" }}
{{- end }}
{{- $port := include ($isAdmin | ternary "postrider.adminTls" "postrider.httpTls") $ | empty | ternary 80 443 }}
{{- $metadata := include "postrider.metadata" (list $ ($isAdmin | ternary "scheduler" "ingress") (pick $v "annotations")) }}
---
{{- if eq ($v.kind | default "Ingress") "HTTPRoute" }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  {{- $metadata | nindent 2 }}
spec:
  {{- if not $v.parentRefs }}{{ fail "publish.parentRefs: which Gateway?" }}{{ end }}
  parentRefs: {{- toYaml $v.parentRefs | nindent 4 }}
  hostnames: [{{ $host | quote }}]
  rules:
    {{- if $isAdmin }}
    # Metrics need no token. A rule without a backend answers with an error.
    - matches: [{path: {type: PathPrefix, value: /metrics}}]
    {{- end }}
    - backendRefs: [{name: {{ $name }}, port: {{ $port }}}]
{{- else }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  {{- $metadata | nindent 2 }}
spec:
  {{- with $v.className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - {hosts: [{{ $host | quote }}], secretName: {{ $v.tlsSecretName | default (printf "%s-public-tls" $name) }}}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          {{- if $isAdmin }}
          - {path: /metrics, pathType: Prefix, backend: {service: {name: {{ $full }}-nowhere, port: {number: 80}}}}
          {{- end }}
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $name }}, port: {number: {{ $port }}}}}}
{{- if $isAdmin }}
---
# Metrics need no token, and an Ingress cannot leave out a path: it leads them to this Service without pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-nowhere
  {{- include "postrider.metadata" (list $ "") | nindent 2 }}
spec:
  ports:
    - {name: http, port: 80}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
