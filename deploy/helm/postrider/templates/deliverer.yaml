{{- define "postrider.delivererPod" -}}
{{- $v := .Values.deliverer }}
{{ include "postrider.podSpec" (list . "deliverer" $v) | trim }}
# Stores no mail: after SIGTERM it finishes the messages in progress and ends.
terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds }}
{{- if $v.hostNetwork }}
hostNetwork: true
dnsPolicy: ClusterFirstWithHostNet
{{- end }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "postrider.selector" (list . "deliverer") | nindent 8 }}
containers:
  - name: deliverer
    command: [postrider-deliverer, -c, /etc/postrider/config/postrider.yaml]
    {{- include "postrider.container" (list . "deliverer") | nindent 4 }}
    ports:
      - {name: admin, containerPort: 7106}
    {{- include "postrider.probes" . | nindent 4 }}
    resources: {{- toYaml $v.resources | nindent 6 }}
volumes: {{- include "postrider.volumes" (list . "deliverer") | nindent 2 }}
{{- end }}
{{- /* One Deployment, or one for each of deliverer.pools, whose own values override those for all. */}}
{{- range $pool := .Values.deliverer.pools | default (list dict) }}
{{- $v := mergeOverwrite (deepCopy $.Values.deliverer) (deepCopy $pool) }}
{{- /* Not with merge, which would take a pool's false, 0 or [] for a missing value. */}}
{{- $root := set (omit $ "Values") "Values" (set (omit $.Values "deliverer") "deliverer" $v) }}
{{- $name := printf "%s-deliverer%s" (include "postrider.fullname" $) ($pool.name | empty | ternary "" (printf "-%s" $pool.name)) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list $root "deliverer") | nindent 2 }}
spec:
  {{- if not $v.autoscaling.enabled }}
  replicas: {{ $v.replicas }}
  {{- end }}
  {{- /* With hostNetwork, a new pod cannot start on the node while the old one uses the port. */}}
  strategy: {rollingUpdate: {{ $v.hostNetwork | ternary "{maxUnavailable: 1, maxSurge: 0}" "{maxUnavailable: 0, maxSurge: 25%}" }}}
  selector:
    matchLabels: {{- include "postrider.selector" (list $root "deliverer") | nindent 6 }}
  template:
    metadata: {{- include "postrider.podMetadata" (list $root "deliverer" $v) | nindent 6 }}
    spec: {{- include "postrider.pod" (list $root "deliverer" $v) | nindent 6 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list $root "deliverer") | nindent 2 }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "postrider.selector" (list $root "deliverer") | nindent 6 }}
{{- if $v.autoscaling.enabled }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list $root "deliverer") | nindent 2 }}
spec:
  scaleTargetRef: {name: {{ $name }}}
  {{- include "postrider.replicas" (list "deliverer" $v.autoscaling) }}
  minReplicaCount: {{ $v.autoscaling.minReplicas }}
  maxReplicaCount: {{ $v.autoscaling.maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior: {scaleDown: {stabilizationWindowSeconds: 300}}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ $v.autoscaling.prometheus | quote }}
        # Connections that the waiting mail could use, divided by the connections of one deliverer.
        query: sum(max_over_time(postrider_scheduler_wanted_connections{namespace="{{ $.Release.Namespace }}"{{ with $pool.name }},source_pool="{{ . }}"{{ end }}}[2m]))
        threshold: {{ $v.connections | quote }}
{{- end }}
{{- end }}
