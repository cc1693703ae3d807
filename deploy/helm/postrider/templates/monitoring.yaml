{{- /* The schedulers know nothing of the CronJob, so this needs kube-state-metrics. */}}
{{- define "postrider.cronJobRules" -}}
{{- $name := printf "%s-backup" (include "postrider.fullname" .) }}
{{- $job := printf `{namespace="%s",cronjob="%s"}` .Release.Namespace $name -}}
name: {{ $name }}
rules:
  - alert: PostriderBackupJobFailing
    expr: >-
      kube_cronjob_status_last_schedule_time{{ $job }} unless on (namespace, cronjob)
      (kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time)
    for: 3h
    labels: {severity: warning}
    annotations:
      summary: The last backup of the CronJob {{ $name }} has failed, or does not end
      description: "Read its log: kubectl -n {{ .Release.Namespace }} logs -l app.kubernetes.io/component=backup"
{{- end }}
{{- $full := include "postrider.fullname" . }}
{{- $known := kindIs "bool" .Values.monitoring.operator | ternary .Values.monitoring.operator (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
{{- if and .Values.monitoring.podMonitor $known }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $full }}
  {{- include "postrider.metadata" (list . "" (pick .Values.monitoring "labels")) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "postrider.selector" (list . "") | nindent 6 }}
  podMetricsEndpoints:
    {{- if include "postrider.adminTls" . }}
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
        ca: {secret: {name: {{ include "postrider.adminTls" $ }}, key: {{ . }}}}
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
  {{- include "postrider.metadata" (list . "" (pick .Values.monitoring "labels")) | nindent 2 }}
{{- $rules := .Files.Get "files/postrider.rules.yaml" | replace "docs/runbooks.md" .Values.monitoring.runbooks | fromYaml }}
{{- if .Values.backup.enabled }}{{ $_ := set $rules "groups" (append $rules.groups (include "postrider.cronJobRules" . | fromYaml)) }}{{ end }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-dashboard
  {{- include "postrider.metadata" (list . "" (dict "labels" (dict "grafana_dashboard" "1"))) | nindent 2 }}
data:
  postrider.json: |
    {{- .Files.Get "files/postrider.json" | nindent 4 }}
{{- end }}
