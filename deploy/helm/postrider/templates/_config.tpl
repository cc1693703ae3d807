{{/* The section `cluster`. Nothing in it has to change with the number of schedulers, or `kubectl scale` would not work:
     `founders` counts only at the first start. */}}
{{- define "postrider.cluster" -}}
{{- $set := printf "%s-scheduler" (include "postrider.fullname" .) }}
{{- $service := printf "%s.%s.svc" $set .Release.Namespace }}
address: ${env:POSTRIDER_ADDRESS:-}
zone: ${env:POSTRIDER_ZONE:-}
seeds: ["tcp://{{ $service }}:7101"]
replace_after: 1m
stateful_set: https://kubernetes.default.svc/apis/apps/v1/namespaces/{{ .Release.Namespace }}/statefulsets/{{ $set }}/scale
join_secrets:
  {{- /* Whoever has the admin token can let a scheduler join anyway. */}}
  - {name: scheduler, role: scheduler, secret: "file:/etc/postrider/keys/admin.token"}
  - {name: ingress, role: ingress, secret: "file:/etc/postrider/keys/ingress.secret"}
  - {name: deliverer, role: deliverer, secret: "file:/etc/postrider/keys/deliverer.secret"}
founders:
  {{- range $i := until (int .Values.scheduler.replicas) }}
  - {{ $set }}-{{ $i }}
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
{{- if .Values.ingress.usersSecret }}{{ $_ := set $in "auth" (dict "users" "/etc/postrider/users/users") }}{{ end }}
{{- if or .Values.ingress.usersSecret .Values.ingress.submission }}
{{- $listeners = append $listeners (merge (dict "name" "submission" "kind" "submission" "address" "[::]:2587") $proxy) }}
{{- $listeners = append $listeners (merge (dict "name" "submissions" "kind" "submissions" "address" "[::]:2465") $proxy) }}
{{- end }}
{{- else if .Values.ingress.submission }}{{ fail "ingress.submission: logins need a certificate, so set ingress.tls.secretName or ingress.tls.certManager" }}
{{- end }}
{{- if include "postrider.httpTls" . }}
{{- $pair := dict "certificate" "/etc/postrider/http-tls/tls.crt" "key" "/etc/postrider/http-tls/tls.key" }}
{{- if include "postrider.injectPort" . }}{{ $_ := set $in "http" (deepCopy $pair) }}{{ end }}
{{- if include "postrider.unsubscribePort" . }}{{ $_ := set $config "feedback" (dict "unsubscribe" (deepCopy $pair)) }}{{ end }}
{{- end }}
{{- if .Values.backup.to }}{{ $_ := set $config "backup" (include "postrider.backupSettings" . | fromYaml) }}{{ end }}
{{- if include "postrider.adminTls" . }}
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
{{- /* After the merge, because `config` may have replaced the listeners. */}}
{{- with include "postrider.privatePort" . }}
{{- $private := list (dict "name" "private" "address" (printf "[::]:%s" .)) }}
{{- range $listener := $config.ingress.listeners }}
{{- $port := regexFind "[0-9]+$" (toString $listener.address) }}
{{- if eq $port (include "postrider.privatePort" $) }}{{ $private = list }}{{ end }}
{{- if and (has $port (list "2525" "2587" "2465")) (not (hasKey $listener "trusted_networks")) }}{{ $_ := set $listener "trusted_networks" list }}{{ end }}
{{- end }}
{{- $_ := set $config.ingress "listeners" (concat ($config.ingress.listeners | default list) $private) }}
{{- end }}
{{- /* Schedulers, and `postrider` in their pods, use this token for each other's admin API. */}}
{{- $token := dict "name" "cluster" "role" "admin" "content" true "token" "file:/etc/postrider/keys/admin.token" }}
{{- $_ := set $config.admin "tokens" (prepend ($config.admin.tokens | default list) $token) }}
{{- /* Each file is named, so that a pod which lacks a new one keeps its last configuration instead of loading a part. */}}
{{- range $name, $_ := .Values.configFiles }}
{{- $_ := set $config "include" (append ($config.include | default list) (printf "conf.d/%s.yaml" $name)) }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* The data of the ConfigMap with postrider.yaml. */}}
{{- define "postrider.configData" -}}
postrider.yaml: |
  {{- include "postrider.config" . | nindent 2 }}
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

{{/* The settings of `config` and of each of configFiles, as a JSON array. */}}
{{- define "postrider.givenSettings" -}}
{{- $all := list (.Values.config | default dict) }}
{{- range .Values.configFiles }}{{ $all = append $all (include "postrider.configFile" . | fromYaml) }}{{ end }}
{{- toJson $all }}
{{- end }}

{{/* The port for applications in the cluster, if there is one. */}}
{{- define "postrider.privatePort" -}}
{{ if ne (toString .Values.ingress.privatePort) "false" }}2625{{ end }}
{{- end }}

{{/* Not empty if clients from outside arrive with the address of a node. */}}
{{- define "postrider.hidesClients" -}}
{{ if and (eq .Values.ingress.exposure "cluster") (ne .Values.ingress.service.type "ClusterIP") }}true{{ end }}
{{- end }}

{{/* The networks that may relay through the published ports. */}}
{{- define "postrider.trustedInPublic" -}}
{{- $in := (include "postrider.config" . | fromYaml).ingress }}
{{- $everywhere := $in.trusted_networks | default list }}
{{- range .Values.configFiles }}
{{- $everywhere = concat $everywhere (((include "postrider.configFile" . | fromYaml).ingress).trusted_networks | default list) }}
{{- end }}
{{- $networks := list }}
{{- range $in.listeners }}
{{- if regexMatch ":(2525|2587|2465)$" (toString .address) }}
{{- $inherited := hasPrefix "submission" (toString .kind) | ternary list $everywhere }}
{{- $networks = concat $networks (dig "trusted_networks" $inherited . | default list) }}
{{- end }}
{{- end }}
{{- uniq $networks | join ", " }}
{{- end }}

{{/* What to say if the settings name files in /etc/postrider that no pod has. `config check` only warns of them,
     because each role has other files. */}}
{{- define "postrider.unmounted" -}}
{{- $mounts := list }}
{{- range list "scheduler" "ingress" }}
{{- $mounts = concat $mounts (include "postrider.mounts" (list $ .) | fromYamlArray) }}
{{- end }}
{{- $missing := list }}
{{- range regexFindAll `[":]/etc/postrider/[-\w./]+` (include "postrider.givenSettings" .) -1 }}
{{- $path := trimAll `":` . }}
{{- $found := false }}
{{- range $mounts }}
{{- if hasPrefix (printf "%s/" (clean .mountPath)) (printf "%s/" $path) }}{{ $found = true }}{{ end }}
{{- end }}
{{- if not $found }}{{ $missing = append $missing $path }}{{ end }}
{{- end }}
{{- with $missing -}}
No pod has {{ uniq . | join ", " }}. Mount its Secret with secretMounts; a later values file replaces extraVolumes.
{{- end }}
{{- end }}

{{/* The ports of further listeners that other pods can reach, as a JSON array. */}}
{{- define "postrider.furtherPorts" -}}
{{- $ports := list }}
{{- range include "postrider.givenSettings" . | fromJsonArray }}
{{- range (.ingress).listeners }}
{{- if not (regexMatch `^(unix:|127\.|\[::1\]|localhost:)` (toString .address)) }}
{{- $ports = append $ports (regexFind ":[0-9]+$" (toString .address) | trimPrefix ":") }}
{{- end }}
{{- end }}
{{- end }}
{{- without $ports "" "2525" "2587" "2465" (include "postrider.privatePort" .) | uniq | toJson }}
{{- end }}
