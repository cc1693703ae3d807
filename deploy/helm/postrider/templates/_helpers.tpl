{{- define "postrider.fullname" -}}
{{- if contains "postrider" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-postrider" .Release.Name | trunc 40 | trimSuffix "-" }}{{ end -}}
{{- end }}

{{/* Pods of a role: (list $ "ingress") */}}
{{- define "postrider.selector" -}}
app.kubernetes.io/name: postrider
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
{{- with index . 1 }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- if and (eq (index . 1) "deliverer") (index . 0).Values.deliverer.name }}
postrider/pool: {{ (index . 0).Values.deliverer.name }}
{{- end }}
{{- end }}

{{- define "postrider.labels" -}}
{{ include "postrider.selector" . }}
app.kubernetes.io/version: {{ (index . 0).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (index . 0).Release.Service }}
helm.sh/chart: {{ printf "%s-%s" (index . 0).Chart.Name (index . 0).Chart.Version }}
{{- end }}

{{- define "postrider.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "postrider.keys" -}}
{{ .Values.keys.existingSecret | default (printf "%s-keys" (include "postrider.fullname" .)) }}
{{- end }}

{{- define "postrider.tls" -}}
{{- if .Values.ingress.tls.secretName }}{{ .Values.ingress.tls.secretName }}
{{- else if .Values.ingress.tls.certManager.enabled }}{{ include "postrider.fullname" . }}-tls{{ end -}}
{{- end }}

{{/* Prints nothing. Autoscalers refuse such a range only after the upgrade. */}}
{{- define "postrider.replicas" -}}
{{- $role := index . 0 }}{{- with index . 1 }}
{{- if gt (int .minReplicas) (int .maxReplicas) }}{{ fail (printf "%s.autoscaling: minReplicas is above maxReplicas" $role) }}{{ end }}
{{- end }}
{{- end }}

{{/* postrider.yaml, the same for all pods. A scheduler finds its node by the name of its pod. [::] includes IPv4. */}}
{{- define "postrider.config" -}}
{{- $full := include "postrider.fullname" . }}
{{- $nodes := list }}
{{- range $i := until (int .Values.scheduler.replicas) }}
{{- $name := printf "%s-scheduler-%d" $full $i }}
{{- $host := printf "%s.%s-scheduler.%s.svc" $name $full $.Release.Namespace }}
{{- $nodes = append $nodes (dict "name" $name "address" (printf "tcp://%s:7101" $host) "admin" (printf "%s:7104" $host) "key" (printf "${file:/etc/postrider/keys/public/%s}" $name)) }}
{{- end }}
{{- $proxy := dict }}
{{- if eq .Values.ingress.exposure "proxy" }}
{{- if not .Values.ingress.proxyNetworks }}{{ fail "ingress.proxyNetworks: which load balancer speaks the PROXY protocol? From others it is a syntax error." }}{{ end }}
{{- $proxy = dict "proxy_networks" .Values.ingress.proxyNetworks }}
{{- end }}
{{- $listeners := list (merge (dict "name" "smtp" "address" "[::]:2525") $proxy) }}
{{- $in := dict "trusted_networks" .Values.ingress.trustedNetworks "own_domains" .Values.ingress.ownDomains "shutdown_delay" .Values.ingress.shutdownDelay }}
{{- $relay := .Values.ingress.relayDomains }}
{{- /* Deliverers of a pool may have their own host name, for sources[].deliverers. */}}
{{- $hostname := .Values.deliverer.pools | empty | ternary .Values.hostname (printf "${env:POSTRIDER_HOSTNAME:-%s}" .Values.hostname) }}
{{- $config := dict "hostname" $hostname "data_dir" "/var/lib/postrider" "runtime_dir" "/run/postrider" "reload_on_change" true
      "log" (dict "format" "json")
      "admin" (dict "scheduler" "[::]:7104" "ingress" "[::]:7105" "deliverer" "[::]:7106")
      "cluster" (dict "keys" "/etc/postrider/keys/${env:POSTRIDER_KEYS:-own}" "nodes" $nodes "replace_after" "1m")
      "queue" (dict "shards" (int .Values.scheduler.shards))
      "delivery" (dict "connections" (int .Values.deliverer.connections)) }}
{{- if include "postrider.tls" . }}
{{- $_ := set $in "certificates" (list (dict "name" "main" "certificate" "/etc/postrider/tls/tls.crt" "key" "/etc/postrider/tls/tls.key")) }}
{{- if .Values.ingress.usersSecret }}
{{- $_ := set $in "auth" (dict "users" "/etc/postrider/users/users") }}
{{- $listeners = append $listeners (merge (dict "name" "submission" "kind" "submission" "address" "[::]:2587") $proxy) }}
{{- $listeners = append $listeners (merge (dict "name" "submissions" "kind" "submissions" "address" "[::]:2465") $proxy) }}
{{- end }}
{{- end }}
{{- $routes := (.Values.config | default dict).routes | default list }}
{{- if .Values.test.enabled }}
{{- $relay = append $relay .Values.test.domain }}
{{- $routes = append $routes (dict "domain" .Values.test.domain "via" (printf "[%s-test.%s.svc.%s]:2500" $full .Release.Namespace .Values.clusterDomain)) }}
{{- end }}
{{- $_ := set $in "relay_domains" $relay }}
{{- $_ := set $in "listeners" $listeners }}
{{- $_ := set $config "ingress" $in }}
{{- $config = mergeOverwrite $config (deepCopy (.Values.config | default dict)) }}
{{- if $routes }}{{ $_ := set $config "routes" $routes }}{{ end }}
{{- /* Schedulers, and `postrider` in their pods, use this token for each other's admin API. */}}
{{- $token := dict "name" "cluster" "role" "admin" "content" true "token" "file:/etc/postrider/keys/admin.token" }}
{{- $_ := set $config.admin "tokens" (prepend ($config.admin.tokens | default list) $token) }}
{{- toYaml $config }}
{{- end }}

{{/* The values at a path in a configuration: (list configuration keys); in a list, of each entry. */}}
{{- define "postrider.pick" -}}
{{- $at := index . 0 }}
{{- $keys := index . 1 }}
{{- if kindIs "slice" $at }}
{{- range $at }}{{ include "postrider.pick" (list . $keys) }}{{ end }}
{{- else if not $keys }}{{ toJson $at }},
{{- else if and (kindIs "map" $at) (hasKey $at (first $keys)) }}{{ include "postrider.pick" (list (index $at (first $keys)) (rest $keys)) }}
{{- else }}-,
{{- end }}
{{- end }}

{{/* What a role takes from the configuration at its start only: (list $ "ingress"). All else it notices by itself, so only this may restart
     its pods. files/restart-settings.txt is made from the table of settings. */}}
{{- define "postrider.restartSettings" -}}
{{- $root := index . 0 }}
{{- $config := include "postrider.config" $root | fromYaml }}
{{- $readers := dict "ingress" "ingress" "sendmail" "ingress" "delivery" "ingress deliverer" "queue" "scheduler" }}
{{- range $path := $root.Files.Lines "files/restart-settings.txt" }}
{{- $keys := splitList "." $path }}
{{- $value := include "postrider.pick" (list $config $keys) }}
{{- if and $path (contains (index $ 1) (get $readers (first $keys) | default (index $ 1))) (regexMatch "[^-,]" $value) }}
{{ $path }}={{ $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Metadata of pods: (list $ "ingress" values). No label has the chart's version, so that a new version alone restarts no pod. */}}
{{- define "postrider.podMetadata" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 }}
labels:
  {{- include "postrider.selector" (list $root (index . 1)) | nindent 2 }}
  {{- with $values.podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
annotations:
  checksum/restart-settings: {{ include "postrider.restartSettings" (list $root (index . 1)) | sha256sum }}
  kubectl.kubernetes.io/default-container: {{ index . 1 }}
  {{- with $values.podAnnotations }}
  {{- toYaml . | nindent 2 }}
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
serviceAccountName: {{ include "postrider.fullname" $root }}
{{- end }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with $values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* (list $ role) */}}
{{- define "postrider.container" -}}
{{- $root := index . 0 }}
image: {{ include "postrider.image" $root }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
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
  {{- if eq (index . 1) "scheduler" }}
  - name: POSTRIDER_KEYS
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  {{- end }}
{{- end }}

{{- define "postrider.mounts" -}}
{{- $root := index . 0 }}
{{- $ingress := eq (index . 1) "ingress" }}
- {name: config, mountPath: /etc/postrider/config, readOnly: true}
- {name: keys, mountPath: /etc/postrider/keys, readOnly: true}
- {name: run, mountPath: /run/postrider}
- {name: data, mountPath: /var/lib/postrider}
{{- if or (eq (index . 1) "backup") (and (eq (index . 1) "scheduler") $root.Values.backup.restore) }}
- {name: backup, mountPath: /backup}
{{- end }}
{{- if eq (index . 1) "upgrade" }}
- {name: next, mountPath: /etc/postrider/next, readOnly: true}
{{- end }}
{{- if and $ingress (include "postrider.tls" $root) }}
- {name: tls, mountPath: /etc/postrider/tls, readOnly: true}
{{- end }}
{{- if and $ingress $root.Values.ingress.usersSecret }}
- {name: users, mountPath: /etc/postrider/users, readOnly: true}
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

{{/* Volumes: (list $ role). A pod gets the secret key of its own role only. The keys of five schedulers are always there, so that pods need
     not change when their number does. */}}
{{- define "postrider.volumes" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $full := include "postrider.fullname" $root }}
- name: config
  configMap: {name: {{ $full }}{{ if eq $role "upgrade" }}, optional: true{{ end }}}
{{- if eq $role "upgrade" }}
- name: next
  configMap: {name: {{ $full }}-next}
{{- end }}
{{- if or (eq $role "backup") (and (eq $role "scheduler") $root.Values.backup.restore) }}
- name: backup
  persistentVolumeClaim: {claimName: {{ $root.Values.backup.existingClaim | default (printf "%s-backup" $full) }}}
{{- end }}
- name: run
  emptyDir: {}
- name: keys
  secret:
    secretName: {{ include "postrider.keys" $root }}
    defaultMode: 0440
    items:
      {{- range $i := until 5 }}
      {{- $name := printf "%s-scheduler-%d" $full $i }}
      - {key: {{ $name }}.public, path: public/{{ $name }}}
      {{- if eq $role "scheduler" }}
      - {key: {{ $name }}.key, path: {{ $name }}/scheduler.key}
      - {key: allowed, path: {{ $name }}/allowed}
      {{- end }}
      {{- end }}
      {{- if has $role (list "ingress" "deliverer") }}
      # All roles have the same configuration, but ingresses and deliverers get a token without any rights here.
      - {key: no.token, path: admin.token}
      - {key: {{ $role }}.key, path: own/{{ $role }}.key}
      {{- else }}
      - {key: admin.token, path: admin.token}
      {{- end }}
{{- if eq $role "ingress" }}
{{- with include "postrider.tls" $root }}
- name: tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with $root.Values.ingress.usersSecret }}
- name: users
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}
{{- with $root.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
