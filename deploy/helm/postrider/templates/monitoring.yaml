{{- $full := include "postrider.fullname" . }}
{{- $known := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1" }}
{{- if and .Values.monitoring.podMonitor $known }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $full }}
  labels:
    {{- include "postrider.labels" (list . "") | nindent 4 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "postrider.selector" (list . "") | nindent 6 }}
  podMetricsEndpoints:
    {{- if (.Values.adminTls).secretName }}
    - port: admin
      path: /metrics
      relabelings: [{action: drop, sourceLabels: [__meta_kubernetes_pod_container_name], regex: scheduler}]
    - port: admin
      path: /metrics
      relabelings: [{action: keep, sourceLabels: [__meta_kubernetes_pod_container_name], regex: scheduler}]
      scheme: https
      tlsConfig:
        serverName: {{ include "postrider.adminName" . }}
        {{- with .Values.adminTls.caKey }}
        ca: {secret: {name: {{ $.Values.adminTls.secretName }}, key: {{ . }}}}
        {{- end }}
    {{- else }}
    - {port: admin, path: /metrics}
    {{- end }}
{{- end }}
{{- if and .Values.monitoring.prometheusRule $known }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $full }}
  labels:
    {{- include "postrider.labels" (list . "") | nindent 4 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/postrider.rules.yaml" | replace "docs/runbooks.md" .Values.monitoring.runbooks | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-dashboard
  labels:
    {{- include "postrider.labels" (list . "") | nindent 4 }}
    grafana_dashboard: "1"
data:
  postrider.json: |
    {{- .Files.Get "files/postrider.json" | nindent 4 }}
{{- end }}
