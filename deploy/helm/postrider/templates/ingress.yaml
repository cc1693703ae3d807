{{- define "postrider.ingressPod" -}}
{{- $v := .Values.ingress }}
{{ include "postrider.podSpec" (list . "ingress" $v) | trim }}
# Stores no mail: after SIGTERM it finishes the messages in progress and ends.
terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "postrider.selector" (list . "ingress") | nindent 8 }}
containers:
  - name: ingress
    command: [postrider-ingress, -c, /etc/postrider/config/postrider.yaml]
    {{- include "postrider.container" (list . "ingress") | nindent 4 }}
    ports:
      - {name: admin, containerPort: 7105}
      - {name: smtp, containerPort: 2525}
      - {name: submission, containerPort: 2587}
      - {name: submissions, containerPort: 2465}
    {{- include "postrider.probes" . | nindent 4 }}
    resources: {{- toYaml $v.resources | nindent 6 }}
volumes: {{- include "postrider.volumes" (list . "ingress") | nindent 2 }}
{{- end }}
{{- /* An unprivileged process cannot listen below 1024. */}}
{{- define "postrider.ingressService" -}}
{{- $v := .Values.ingress }}
type: {{ $v.service.type }}
{{- with $v.service.loadBalancerClass }}
loadBalancerClass: {{ . }}
{{- end }}
{{- if ne $v.service.type "ClusterIP" }}
externalTrafficPolicy: {{ eq $v.exposure "cluster" | ternary "Cluster" "Local" }}
{{- end }}
selector: {{- include "postrider.selector" (list . "ingress") | nindent 2 }}
ports:
  - {name: smtp, port: 25, targetPort: smtp}
  {{- $listeners := include "postrider.pick" (list (include "postrider.config" . | fromYaml) (list "ingress" "listeners" "address")) }}
  {{- $withUsers := and (include "postrider.tls" .) $v.usersSecret }}
  {{- if or $withUsers (contains `:2587"` $listeners) }}
  - {name: submission, port: 587, targetPort: submission}
  {{- end }}
  {{- if or $withUsers (contains `:2465"` $listeners) }}
  - {name: submissions, port: 465, targetPort: submissions}
  {{- end }}
{{- end }}
{{- /* Where the ingress takes messages by HTTP, if it does. */}}
{{- define "postrider.injectPort" -}}
{{ regexFind ":[0-9]+$" (dig "ingress" "http" "address" "" (.Values.config | default dict)) | trimPrefix ":" }}
{{- end }}
{{- /* Where it answers unsubscribe links, if it does. */}}
{{- define "postrider.unsubscribePort" -}}
{{ regexFind ":[0-9]+$" (dig "feedback" "unsubscribe" "address" "" (.Values.config | default dict)) | trimPrefix ":" }}
{{- end }}
{{- $full := include "postrider.fullname" . }}
{{- $name := printf "%s-ingress" $full }}
{{- $v := .Values.ingress }}
{{- $http := include "postrider.httpTls" . | empty | ternary "name: http, port: 80" "name: https, appProtocol: https, port: 443" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "ingress") | nindent 2 }}
spec:
  {{- if not $v.autoscaling.enabled }}
  replicas: {{ $v.replicas }}
  {{- end }}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}}
  selector:
    matchLabels: {{- include "postrider.selector" (list . "ingress") | nindent 6 }}
  template:
    metadata: {{- include "postrider.podMetadata" (list . "ingress" $v) | nindent 6 }}
    spec: {{- include "postrider.pod" (list . "ingress" $v) | nindent 6 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "ingress") | nindent 2 }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "postrider.selector" (list . "ingress") | nindent 6 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "ingress" (pick $v.service "annotations" "labels")) | nindent 2 }}
spec: {{- mergeOverwrite (include "postrider.ingressService" . | fromYaml) (deepCopy ($v.service.spec | default dict)) | toYaml | nindent 2 }}
{{- with include "postrider.privatePort" . }}
---
# Port for applications in the cluster, and the only one that trusts addresses. The load balancer does not publish it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-private
  {{- include "postrider.metadata" (list $ "ingress") | nindent 2 }}
spec:
  selector: {{- include "postrider.selector" (list $ "ingress") | nindent 4 }}
  ports:
    - {name: smtp, port: 25, targetPort: {{ . }}}
{{- end }}
{{- with include "postrider.furtherPorts" . | fromJsonArray }}
---
# Further listeners, such as one for mail that returns from a filter. The load balancer does not publish them.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-listeners
  {{- include "postrider.metadata" (list $ "ingress") | nindent 2 }}
spec:
  selector: {{- include "postrider.selector" (list $ "ingress") | nindent 4 }}
  ports:
    {{- range . }}
    - {name: smtp-{{ . }}, port: {{ . }}, targetPort: {{ . }}}
    {{- end }}
{{- end }}
{{- with include "postrider.injectPort" . }}
---
# Port for messages by HTTP from applications in the cluster. It has its own service, so that the load balancer does not publish it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-inject
  {{- include "postrider.metadata" (list $ "ingress") | nindent 2 }}
spec:
  selector: {{- include "postrider.selector" (list $ "ingress") | nindent 4 }}
  ports:
    - { {{- $http }}, targetPort: {{ . }}}
{{- end }}
{{- with include "postrider.unsubscribePort" . }}
---
# Port for unsubscribe links. An Ingress or a Gateway publishes it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-unsubscribe
  {{- include "postrider.metadata" (list $ "ingress") | nindent 2 }}
spec:
  selector: {{- include "postrider.selector" (list $ "ingress") | nindent 4 }}
  ports:
    - { {{- $http }}, targetPort: {{ . }}}
{{- end }}
{{- if $v.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "ingress") | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  {{- include "postrider.replicas" (list "ingress" $v.autoscaling) }}
  minReplicas: {{ $v.autoscaling.minReplicas }}
  maxReplicas: {{ $v.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ $v.autoscaling.cpu }}}}
{{- end }}
