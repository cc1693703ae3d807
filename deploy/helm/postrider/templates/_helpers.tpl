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

{{/* "true" if the Secret is one of make-keys.sh, with keys for up to five schedulers that the configuration lists. Otherwise it has join
     secrets. A tool that only renders the chart sees no Secret, and would make other secrets each time. */}}
{{- define "postrider.listed" -}}
{{- $keys := .Values.keys }}
{{- if not (kindIs "bool" $keys.joinSecrets) }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "postrider.keys" .) }}
{{- if $secret }}{{ $_ := set $keys "joinSecrets" (not (hasKey ($secret.data | default dict) "allowed")) }}
{{- else }}{{ $_ := set $keys "joinSecrets" (and (empty $keys.existingSecret) (not (empty (lookup "v1" "Secret" .Release.Namespace "")))) }}
{{- end }}
{{- end }}
{{- if not $keys.joinSecrets }}true{{ end }}
{{- end }}

{{- define "postrider.tls" -}}
{{- if .Values.ingress.tls.secretName }}{{ .Values.ingress.tls.secretName }}
{{- else if .Values.ingress.tls.certManager.enabled }}{{ include "postrider.fullname" . }}-tls{{ end -}}
{{- end }}

{{- define "postrider.adminName" -}}
{{ .Values.adminTls.serverName | default (printf "%s-admin.%s.svc" (include "postrider.fullname" .) .Release.Namespace) }}
{{- end }}

{{/* Prints nothing. Autoscalers refuse such a range only after the upgrade. */}}
{{- define "postrider.replicas" -}}
{{- $role := index . 0 }}{{- with index . 1 }}
{{- if gt (int .minReplicas) (int .maxReplicas) }}{{ fail (printf "%s.autoscaling: minReplicas is above maxReplicas" $role) }}{{ end }}
{{- end }}
{{- end }}

{{/* The section `cluster`. Nothing in it has to change with the number of schedulers, or `kubectl scale` would not work. */}}
{{- define "postrider.cluster" -}}
{{- $set := printf "%s-scheduler" (include "postrider.fullname" .) }}
{{- $service := printf "%s.%s.svc" $set .Release.Namespace }}
{{- $replicas := int .Values.scheduler.replicas }}
address: ${env:POSTRIDER_ADDRESS:-}
zone: ${env:POSTRIDER_ZONE:-}
seeds: ["tcp://{{ $service }}:7101"]
replace_after: 1m
stateful_set: https://kubernetes.default.svc/apis/apps/v1/namespaces/{{ .Release.Namespace }}/statefulsets/{{ $set }}/scale
join_secrets:
  {{- /* Whoever has the admin token can let a scheduler join anyway. */}}
  - {name: scheduler, role: scheduler, secret: "file:/etc/postrider/keys/admin.token"}
{{- if include "postrider.listed" . }}
keys: /etc/postrider/keys/${env:POSTRIDER_KEYS:-own}
nodes:
  {{- range $i := until (ge $replicas 5 | ternary 5 (ge $replicas 3 | ternary 3 1)) }}
  {{- $name := printf "%s-%d" $set $i }}
  - name: {{ $name }}
    address: tcp://{{ $name }}.{{ $service }}:7101
    admin: {{ $name }}.{{ $service }}:7104
    key: ${file:/etc/postrider/keys/public/{{ $name }}}
  {{- end }}
{{- else }}
  - {name: ingress, role: ingress, secret: "file:/etc/postrider/keys/ingress.secret"}
  - {name: deliverer, role: deliverer, secret: "file:/etc/postrider/keys/deliverer.secret"}
founders:
  {{- range $i := until $replicas }}
  - {{ $set }}-{{ $i }}
  {{- end }}
{{- end }}
{{- end }}

{{/* postrider.yaml, the same for all pods. A scheduler's node has the name of its pod. [::] includes IPv4. */}}
{{- define "postrider.config" -}}
{{- $full := include "postrider.fullname" . }}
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
      "admin" (dict "scheduler" "${env:POSTRIDER_ADMIN:-[::]:7104}" "ingress" "[::]:7105" "deliverer" "[::]:7106")
      "cluster" (include "postrider.cluster" . | fromYaml)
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
{{- if (.Values.adminTls).secretName }}
{{- $tls := dict "certificate" "/etc/postrider/admin-tls/tls.crt" "key" "/etc/postrider/admin-tls/tls.key" "server_name" (include "postrider.adminName" .) }}
{{- if .Values.adminTls.caKey }}{{ $_ := set $tls "ca_file" "/etc/postrider/admin-tls/ca.crt" }}{{ end }}
{{- $_ := set $config.admin "tls" $tls }}
{{- end }}
{{- if (.Values.masterKeys).secretName }}
{{- $_ := set $config "customers" (dict "master_key_file" "/etc/postrider/master-keys/master-keys") }}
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
{{- /* Each file is named, so that a pod which lacks a new one keeps its last configuration instead of loading a part. */}}
{{- range $name, $_ := .Values.configFiles }}
{{- $_ := set $config "include" (append ($config.include | default list) (printf "conf.d/%s.yaml" $name)) }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* The text of one of configFiles. */}}
{{- define "postrider.configFile" -}}
{{ if kindIs "string" . }}{{ . | default "{}" }}{{ else }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* The volume of postrider.yaml and configFiles: (list $ name-of-its-ConfigMap optional). */}}
{{- define "postrider.configVolume" -}}
{{- $map := index . 1 }}
{{- $optional := index . 2 | ternary ", optional: true" "" }}
{{- with (index . 0).Values.configFiles -}}
projected:
  sources:
    - configMap: {name: {{ $map }}{{ $optional }}}
    {{- range $name, $_ := . }}
    - configMap: {name: {{ $map }}-file-{{ $name }}{{ $optional }}, items: [{key: {{ $name }}.yaml, path: conf.d/{{ $name }}.yaml}]}
    {{- end }}
{{- else -}}
configMap: {name: {{ $map }}{{ $optional }}}
{{- end }}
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
{{- range $root.Values.configFiles }}{{ $config = mergeOverwrite $config (include "postrider.configFile" . | fromYaml) }}{{ end }}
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
{{- $service := printf "%s-scheduler.%s.svc" (include "postrider.fullname" $root) $root.Release.Namespace }}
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
  - name: POSTRIDER_ADDRESS
    value: tcp://$(POSTRIDER_KEYS).{{ $service }}:7101
  # Kubernetes copies this label from the node since 1.35. Without it the variable is empty.
  - name: POSTRIDER_ZONE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  {{- else if not (has (index . 1) (list "ingress" "deliverer")) }}
  # The command asks any scheduler, and the others through that one.
  - {name: POSTRIDER_ADMIN, value: "{{ $service }}:7104"}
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
{{- if eq (index . 1) "scheduler" }}
- {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}
{{- if ($root.Values.adminTls).secretName }}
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

{{/* What a pod gets of the Secret: (list $ role). All roles have the same configuration, so ingresses and deliverers get worthless
     secrets in place of those of other roles. */}}
{{- define "postrider.keyItems" -}}
{{- $role := index . 1 }}
{{- $set := printf "%s-scheduler" (include "postrider.fullname" (index . 0)) }}
{{- $stateless := has $role (list "ingress" "deliverer") }}
- {key: {{ $stateless | ternary "no" "admin" }}.token, path: admin.token}
{{- if not (include "postrider.listed" (index . 0)) }}
{{- range list "ingress" "deliverer" }}
- {key: {{ and $stateless (ne . $role) | ternary "no" . }}.secret, path: {{ . }}.secret}
{{- end }}
{{- else }}
{{- range $i := until 5 }}
- {key: {{ $set }}-{{ $i }}.public, path: public/{{ $set }}-{{ $i }}}
{{- if eq $role "scheduler" }}
- {key: {{ $set }}-{{ $i }}.key, path: {{ $set }}-{{ $i }}/scheduler.key}
{{- end }}
{{- end }}
{{- if $stateless }}
- {key: {{ $role }}.key, path: own/{{ $role }}.key}
{{- else if eq $role "scheduler" }}
# Further schedulers make their own keys, but must know those of ingresses and deliverers too.
{{- range $i := until 100 }}
- {key: allowed, path: {{ $set }}-{{ $i }}/allowed}
{{- end }}
{{- end }}
{{- end }}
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
    items: {{- include "postrider.keyItems" . | trim | nindent 6 }}
{{- if eq $role "scheduler" }}
- name: account
  projected:
    sources:
      # The kubelet renews the token when a fifth of its life is left, but no longer once the pod is to end.
      - serviceAccountToken: {path: token, expirationSeconds: {{ max 86400 (mul 5 $root.Values.scheduler.terminationGracePeriodSeconds) }}}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with ($root.Values.adminTls).secretName }}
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
{{- with $root.Values.ingress.usersSecret }}
- name: users
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}
{{- with $root.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
