{{- define "postrider.fullname" -}}
{{- if contains "postrider" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-postrider" .Release.Name | trunc 40 | trimSuffix "-" }}{{ end -}}
{{- end }}

{{/* Pods of a role: (list $ "ingress") */}}
{{- define "postrider.selector" -}}
app.kubernetes.io/name: postrider
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
{{- with index . 1 }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- if and (eq (index . 1) "deliverer") (index . 0).Values.deliverer.name }}
postrider/pool: {{ (index . 0).Values.deliverer.name | quote }}
{{- end }}
{{- end }}

{{/* A version as the value of a label. Flux appends +REVISION to it. */}}
{{- define "postrider.label" -}}
{{ replace "+" "_" . | trunc 63 | trimAll "-_." }}
{{- end }}

{{/* Labels and annotations of an object: (list $ role), or (list $ role (dict "labels" ... "annotations" ...)) with its own. */}}
{{- define "postrider.metadata" -}}
{{- $root := index . 0 }}
{{- $own := index (append . dict) 2 }}
{{- $chart := dict "app.kubernetes.io/version" (include "postrider.label" $root.Chart.AppVersion) "app.kubernetes.io/managed-by" $root.Release.Service
      "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | include "postrider.label") -}}
labels: {{- merge (include "postrider.selector" . | fromYaml) ($own.labels | default dict) $chart ($root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict ($own.annotations | default dict) ($root.Values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The same for a hook: (list $ role events weight). */}}
{{- define "postrider.hookMetadata" -}}
{{- include "postrider.metadata" (list (index . 0) (index . 1) (dict "annotations" (dict "helm.sh/hook" (index . 2) "helm.sh/hook-weight" (index . 3)
      "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed"))) }}
{{- end }}

{{- define "postrider.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* Prints nothing. Autoscalers refuse such a range only after the upgrade. */}}
{{- define "postrider.replicas" -}}
{{- $role := index . 0 }}{{- with index . 1 }}
{{- if gt (int .minReplicas) (int .maxReplicas) }}{{ fail (printf "%s.autoscaling: minReplicas is above maxReplicas" $role) }}{{ end }}
{{- end }}
{{- end }}

{{/* Metadata of pods: (list $ "ingress" values). No label has the chart's version, so that a new version alone restarts no pod. */}}
{{- define "postrider.podMetadata" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 }}
{{- $annotations := dict }}
{{- if has (index . 1) (list "scheduler" "ingress" "deliverer") }}
{{- $annotations = dict "checksum/restart-settings" (include "postrider.restartSettings" (list $root (index . 1)) | sha256sum)
      "kubectl.kubernetes.io/default-container" (index . 1) }}
{{- end -}}
labels: {{- merge (include "postrider.selector" . | fromYaml) ($values.podLabels | default dict) ($root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict ($values.podAnnotations | default dict) $annotations ($root.Values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A pod, changed by podSpec in its values: (list $ "ingress" values). Its template is "postrider.ingressPod". */}}
{{- define "postrider.pod" -}}
{{- $ours := include (printf "postrider.%sPod" (index . 1)) (index . 0) | trim }}
{{- with (index . 2).podSpec }}
{{- $pod := fromYaml $ours }}
{{- $theirs := deepCopy . }}
{{- range $list := list "containers" "initContainers" "volumes" }}
{{- if hasKey $theirs $list }}{{ $_ := set $theirs $list (concat (get $pod $list | default list) (get $theirs $list)) }}{{ end }}
{{- end }}
{{- toYaml (mergeOverwrite $pod $theirs) }}
{{- else }}
{{- $ours }}
{{- end }}
{{- end }}

{{/* What all pods have in common: (list $ "ingress" values). Those that run once go where schedulers may. */}}
{{- define "postrider.podSpec" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 }}
automountServiceAccountToken: false
enableServiceLinks: false
{{- if ne (index . 1) "upgrade" }}
serviceAccountName: {{ include "postrider.fullname" $root }}{{ if eq (index . 1) "keys" }}-keys{{ end }}
{{- if and (eq (index . 1) "scheduler") (($root.Values.backup.s3).serviceAccount).create }}-scheduler{{ end }}
{{- end }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if ne (toString $root.Values.fixedUser) "false" }}{{ $security = merge $security (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}{{ end }}
securityContext: {{- mergeOverwrite $security (deepCopy ($root.Values.podSecurityContext | default dict)) | toYaml | nindent 2 }}
{{- with $values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The pod of a Job: (list $ role). It goes where schedulers may. */}}
{{- define "postrider.jobPodSpec" -}}
restartPolicy: Never
{{ include "postrider.podSpec" (append . (pick (index . 0).Values.scheduler "nodeSelector" "tolerations")) }}
{{- end }}

{{- define "postrider.bareContainer" -}}
image: {{ include "postrider.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "postrider.smallResources" -}}
resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
{{- end }}

{{/* A container with the configuration: (list $ role) */}}
{{- define "postrider.container" -}}
{{- $root := index . 0 }}
{{- $service := printf "%s-scheduler.%s.svc" (include "postrider.fullname" $root) $root.Release.Namespace }}
{{- $own := has (index . 1) (list "scheduler" "ingress" "deliverer" "customers") | ternary (get $root.Values (index . 1)) dict }}
{{- include "postrider.bareContainer" $root }}
{{- with concat ($root.Values.envFrom | default list) ($own.envFrom | default list) }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
volumeMounts:
  {{- include "postrider.mounts" . | nindent 2 }}
env:
  - name: POSTRIDER_CONFIG
    value: /etc/postrider/{{ eq (index . 1) "upgrade" | ternary "next" "config" }}/postrider.yaml
  {{- if and (eq (index . 1) "deliverer") $root.Values.deliverer.hostname }}
  - {name: POSTRIDER_HOSTNAME, value: {{ $root.Values.deliverer.hostname }}}
  {{- end }}
  # With these variables `config check` warns if a trusted network contains pods or nodes.
  - name: POSTRIDER_POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  - name: POSTRIDER_NODE_IP
    valueFrom: {fieldRef: {fieldPath: status.hostIP}}
  {{- if include "postrider.hidesClients" $root }}
  - {name: POSTRIDER_EXPOSURE, value: cluster}
  {{- end }}
  {{- if eq (index . 1) "scheduler" }}
  - name: POSTRIDER_POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POSTRIDER_ADDRESS
    value: tcp://$(POSTRIDER_POD_NAME).{{ $service }}:7101
  # Kubernetes copies this label from the node since 1.35. Without it the variable is empty.
  - name: POSTRIDER_ZONE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  {{- if ($root.Values.config).written_for }}
  # Keeps `helm rollback` possible. Pods of 0.6.0 would refuse rollback_to in the ConfigMap.
  - {name: POSTRIDER_ROLLBACK_TO, value: 0.6.0}
  {{- end }}
  {{- else if not (has (index . 1) (list "ingress" "deliverer")) }}
  # The command asks any scheduler, and the others through that one.
  - {name: POSTRIDER_ADMIN, value: "{{ $service }}:7104"}
  {{- end }}
  {{- $names := list }}
  {{- range $own.env }}{{ $names = append $names .name }}{{ end }}
  {{- range $root.Values.env }}{{ if not (has .name $names) }}{{ toYaml (list .) | nindent 2 }}{{ end }}{{ end }}
  {{- with $own.env }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{- define "postrider.mounts" -}}
{{- $root := index . 0 }}
{{- $ingress := eq (index . 1) "ingress" }}
- {name: config, mountPath: /etc/postrider/config, readOnly: true}
- {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
- {name: run, mountPath: /run/postrider}
- {name: data, mountPath: /var/lib/postrider}
{{- if include "postrider.mountsSnapshots" . }}
- {name: backup, mountPath: /backup}
{{- end }}
{{- if and (eq (index . 1) "scheduler") $root.Values.backup.sharedClaim }}
- {name: shared-backup, mountPath: {{ $root.Values.backup.to }}}
{{- end }}
{{- if and (has (index . 1) (list "scheduler" "upgrade")) ($root.Values.backup.s3).credentialsSecret }}
- {name: s3, mountPath: /etc/postrider/s3, readOnly: true}
{{- end }}
{{- if eq (index . 1) "customers" }}
- {name: customers, mountPath: /etc/postrider/customers, readOnly: true}
{{- end }}
{{- if eq (index . 1) "scheduler" }}
- {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}
{{- if include "postrider.adminTls" $root }}
- {name: admin-tls, mountPath: /etc/postrider/admin-tls, readOnly: true}
{{- end }}
{{- if and (eq (index . 1) "scheduler") ($root.Values.masterKeys).secretName }}
- {name: master-keys, mountPath: /etc/postrider/master-keys, readOnly: true}
{{- end }}
{{- if eq (index . 1) "upgrade" }}
- {name: next, mountPath: /etc/postrider/next, readOnly: true}
{{- end }}
{{- if and $ingress (include "postrider.tls" $root) }}
- {name: tls, mountPath: /etc/postrider/tls, readOnly: true}
{{- end }}
{{- if and $ingress (include "postrider.httpTls" $root) }}
- {name: http-tls, mountPath: /etc/postrider/http-tls, readOnly: true}
{{- end }}
{{- if and $ingress $root.Values.ingress.usersSecret }}
- {name: users, mountPath: /etc/postrider/users, readOnly: true}
{{- end }}
{{- range $folder, $_ := include "postrider.secretSources" . | fromJson }}
- {name: secret-{{ $folder }}, mountPath: /etc/postrider/{{ $folder }}, readOnly: true}
{{- end }}
{{- with $root.Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Probes: liveness looks at the threads of the process alone, never at the network or at other nodes. It begins when a
     scheduler has applied its log again, which may take up to an hour after a crash with many millions of messages.
     That a pod ends, Kubernetes knows itself. Said by the pod too, its node would drop new connections (externalTrafficPolicy Local) before
     the load balancer looks elsewhere. */}}
{{- define "postrider.probes" -}}
startupProbe: {httpGet: {path: /startupz, port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 720}
livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {httpGet: {path: "/readyz?exclude=not-stopping", port: admin}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2}
{{- end }}

{{/* Volumes: (list $ role). Nothing in them depends on the number of schedulers, so that pods need not change with it. */}}
{{- define "postrider.volumes" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $full := include "postrider.fullname" $root }}
- name: config
  {{- include "postrider.configVolume" (list $root $full (eq $role "upgrade")) | nindent 2 }}
{{- if eq $role "upgrade" }}
- name: next
  {{- include "postrider.configVolume" (list $root (printf "%s-next" $full) false) | nindent 2 }}
{{- end }}
{{- if include "postrider.mountsSnapshots" . }}
- name: backup
  persistentVolumeClaim: {claimName: {{ $root.Values.backup.existingClaim | default (printf "%s-backup" $full) }}}
{{- end }}
{{- if and (eq $role "scheduler") $root.Values.backup.sharedClaim }}
- name: shared-backup
  persistentVolumeClaim: {claimName: {{ $root.Values.backup.sharedClaim }}}
{{- end }}
{{- if and (has $role (list "scheduler" "upgrade")) ($root.Values.backup.s3).credentialsSecret }}
- name: s3
  # Optional, because mail must move without backups. The schedulers report that those fail.
  secret: {secretName: {{ $root.Values.backup.s3.credentialsSecret }}, defaultMode: 0440, optional: true}
{{- end }}
{{- if eq $role "customers" }}
- name: customers
  configMap: {name: {{ $full }}-customers}
{{- end }}
{{- if ne $role "scheduler" }}
- name: data
  emptyDir: {}
{{- end }}
- name: run
  emptyDir: {}
- name: keys
  {{- include "postrider.keysVolume" . | nindent 2 }}
{{- if eq $role "scheduler" }}
- name: account
  projected:
    sources:
      # The kubelet renews the token when a fifth of its life is left, but no longer once the pod is to end.
      - serviceAccountToken: {path: token, expirationSeconds: {{ max 86400 (mul 5 $root.Values.scheduler.terminationGracePeriodSeconds) }}}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with include "postrider.adminTls" $root }}
- name: admin-tls
  secret:
    secretName: {{ . }}
    defaultMode: 0440
    items:
      - {key: tls.crt, path: tls.crt}
      {{- if eq $role "scheduler" }}
      - {key: tls.key, path: tls.key}
      {{- end }}
      {{- with $root.Values.adminTls.caKey }}
      - {key: {{ . }}, path: ca.crt}
      {{- end }}
{{- end }}
{{- if and (eq $role "scheduler") ($root.Values.masterKeys).secretName }}
- name: master-keys
  secret: {secretName: {{ $root.Values.masterKeys.secretName }}, defaultMode: 0440}
{{- end }}
{{- if eq $role "ingress" }}
{{- with include "postrider.tls" $root }}
- name: tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with include "postrider.httpTls" $root }}
- name: http-tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with $root.Values.ingress.usersSecret }}
- name: users
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}
{{- range $folder, $source := include "postrider.secretSources" . | fromJson }}
- name: secret-{{ $folder }}
  secret: {{ toJson $source }}
{{- end }}
{{- with $root.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
