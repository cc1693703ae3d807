{{- define "postrider.schedulerPod" -}}
{{- $v := .Values.scheduler }}
{{ include "postrider.podSpec" (list . "scheduler" $v) | trim }}
# A pod that the StatefulSet no longer wants first gives its replicas to the others. Any other one ends within seconds.
terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds | default 3600 }}
{{- if kindIs "bool" $v.onePerNode | ternary $v.onePerNode $v.spreadNodes }}
# Two schedulers on one node could have two of a shard's three replicas.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 12 }}
{{- end }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: {{ $v.spreadNodes | ternary "DoNotSchedule" "ScheduleAnyway" }}
    {{- if $v.spreadNodes }}
    minDomains: 3 # or two would be "spread" over one node
    {{- end }}
    nodeTaintsPolicy: Honor # where no scheduler may run, none is missing
    labelSelector:
      matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 8 }}
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 8 }}
initContainers:
  - name: check
    command: [postrider, config, check]
    {{- include "postrider.container" (list . "scheduler") | nindent 4 }}
    resources: {{- toYaml $v.resources | nindent 6 }}
  {{- if .Values.backup.restore }}
  {{- if and (ne (int $v.replicas) 1) (not .Values.backup.to) }}{{ fail "backup.restore: one scheduler begins with the backup, so set scheduler.replicas: 1; others join it later" }}{{ end }}
  # Does nothing on a volume that has a queue, or in any pod but the first.
  - name: restore
    command: [postrider, restore, --new-cluster, --if-empty{{ if not .Values.backup.to }}, /backup{{ end }}]
    {{- include "postrider.container" (list . "scheduler") | nindent 4 }}
    resources: {{- toYaml $v.resources | nindent 6 }}
  {{- end }}
containers:
  - name: scheduler
    command: [postrider-scheduler, -c, /etc/postrider/config/postrider.yaml]
    {{- include "postrider.container" (list . "scheduler") | nindent 4 }}
    ports:
      - {name: control, containerPort: 7101}
      - {name: bulk, containerPort: 7102}
      - {name: peer, containerPort: 7103}
      - {name: admin, containerPort: 7104}
      - {name: join, containerPort: 7105}
    {{- $scheme := include "postrider.adminTls" . | empty | ternary "" ", scheme: HTTPS" }}
    {{- include "postrider.probes" . | replace "port: admin" (print "port: admin" $scheme) | nindent 4 }}
    resources: {{- toYaml $v.resources | nindent 6 }}
volumes: {{- include "postrider.volumes" (list . "scheduler") | nindent 2 }}
{{- end }}
{{- $full := include "postrider.fullname" . }}
{{- $name := printf "%s-scheduler" $full }}
{{- /* New values may be missing: `helm upgrade --reuse-values` takes no defaults of the new chart. */}}
{{- $v := .Values.scheduler }}
# Gives each scheduler a DNS name, even before it is ready: schedulers must connect to each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "postrider.selector" (list . "scheduler") | nindent 4 }}
  ports:
    - {name: control, port: 7101}
    - {name: bulk, port: 7102}
    - {name: peer, port: 7103}
    - {name: admin, port: 7104}
    - {name: join, port: 7105}
---
# Leads to any scheduler that is ready, for the dashboard and other users of the admin API.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-admin
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
spec:
  selector: {{- include "postrider.selector" (list . "scheduler") | nindent 4 }}
  ports:
    {{- if include "postrider.adminTls" . }}
    - {name: https, port: 443, targetPort: admin}
    {{- else }}
    - {name: http, port: 80, targetPort: admin}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- /* The autoscaler owns the number. But if `helm upgrade` took it out of a manifest that had it, it would become 1 and schedulers would leave. */}}
  {{- $replicas := $v.replicas }}
  {{- if ($v.autoscaling).enabled }}
  {{- $live := .Release.IsUpgrade | ternary (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) dict }}
  {{- $wasOmitted := dig "metadata" "annotations" "postrider/replicas" "" $live }}
  {{- $omit := ne (toString $v.autoscaling.omitReplicas) "false" }}
  {{- $replicas = max $v.replicas (dig "spec" "replicas" 0 $live) }}
  {{- if and $omit (or $wasOmitted (not $live)) }}{{ $replicas = 0 }}{{ end }}
  {{- end }}
  {{- include "postrider.metadata" (list . "scheduler" (empty $replicas | ternary (dict "annotations" (dict "postrider/replicas" "autoscaler")) dict)) | nindent 2 }}
spec:
  {{- with $replicas }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ $name }}
  # With OrderedReady a cluster could not start after a full outage: the first pod would wait for a majority that is not started yet.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 6 }}
  template:
    metadata: {{- include "postrider.podMetadata" (list . "scheduler" $v) | nindent 6 }}
    spec: {{- include "postrider.pod" (list . "scheduler" $v) | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $v.storage.size }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
spec:
  maxUnavailable: 1
  # A scheduler that is not ready may still vote, so it too may go only while all the others are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 6 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [get]}
---
# Only the schedulers' pods have a token of this account.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $full }}, namespace: {{ .Release.Namespace }}}
  {{- if ((.Values.backup.s3).serviceAccount).create }}
  - {kind: ServiceAccount, name: {{ $full }}-scheduler, namespace: {{ .Release.Namespace }}}
  {{- end }}
{{- if ($v.autoscaling).enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ $name }}}
  {{- if gt (int $v.replicas) (int $v.autoscaling.maxReplicas) }}{{ fail "scheduler.autoscaling: maxReplicas is below scheduler.replicas" }}{{ end }}
  minReplicas: {{ $v.replicas }}
  maxReplicas: {{ $v.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ $v.autoscaling.cpu }}}}
    {{- with $v.autoscaling.metrics }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  behavior:
    # Copying replicas to a new scheduler takes CPU time itself.
    scaleUp: {stabilizationWindowSeconds: 600, policies: [{type: Pods, value: 1, periodSeconds: 900}]}
    scaleDown: {selectPolicy: Disabled}
{{- end }}
