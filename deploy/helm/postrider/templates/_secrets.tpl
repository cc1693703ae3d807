{{/* The settings whose files only one daemon reads. */}}
{{- define "postrider.settingsOfRoles" -}}
ingress: [ingress.certificates, ingress.listeners.tls, ingress.auth.users, ingress.http.certificate, ingress.http.key, ingress.http.tokens,
  feedback.unsubscribe.certificate, feedback.unsubscribe.key, feedback.relays.key]
deliverer: [dkim.keys.key_file, delivery.credentials, delivery.tls_certificate, delivery.tls_key, delivery.tls_policies, routes.tls.certificate,
  routes.tls.key, routes.token, sources.proxy.password]
scheduler: [admin.tokens, admin.notify_url, admin.tls.key, backup.key_file, backup.s3.credentials_file, customers.master_key_file, events.consumers]
{{- end }}

{{/* The JSON of the settings that are for other daemons alone: (list settings-of-all-files role). */}}
{{- define "postrider.settingsOfOthers" -}}
{{- $given := index . 0 }}
{{- $role := index . 1 }}
{{- range omit (include "postrider.settingsOfRoles" . | fromYaml) $role }}
{{- range . }}{{ include "postrider.pick" (list $given (splitList "." .)) }}{{ end }}
{{- end }}
{{- $tables := list }}
{{- range $given }}
{{- range (.cluster).join_secrets }}{{ if ne .role $role }}{{ toJson . }}{{ end }}{{ end }}
{{- $tables = concat $tables (.tables | default list) }}
{{- end }}
{{- /* Tables with the other daemon's passwords. One that combines others comes after them. */}}
{{- $names := "" }}
{{- range eq $role "ingress" | ternary (list "delivery.credentials_table" "routes.credentials_table") (list "ingress.auth.tables") }}
{{- $names = print $names (include "postrider.pick" (list $given (splitList "." .))) }}
{{- end }}
{{- range reverse $tables }}
{{- if contains (toJson .name) $names }}{{ $names = print $names (toJson .tables) }}{{ toJson . }}{{ end }}
{{- end }}
{{- end }}

{{/* What a pod gets of secretMounts, as JSON: folder -> source of its volume. (list $ role)
     A Secret with a file that only other daemons use is cut down to the files that this role's settings name. Schedulers and Jobs get
     everything, because `config check`, `dkim dns` and `doctor` run there. */}}
{{- define "postrider.secretSources" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $all := "" }}
{{- $others := "" }}
{{- if and $root.Values.secretMounts (has $role (list "ingress" "deliverer")) (ne (toString $root.Values.separateSecrets) "false") }}
{{- $all = include "postrider.givenSettings" $root }}
{{- $others = include "postrider.settingsOfOthers" (list (fromJsonArray $all) $role) }}
{{- end }}
{{- $sources := dict }}
{{- range $folder, $secret := $root.Values.secretMounts }}{{ if $secret }}
{{- $path := printf "/etc/postrider/%s/" $folder }}
{{- $pattern := printf `%s[-\w.]*` $path }}
{{- $uses := dict }}
{{- range regexFindAll $pattern $all -1 }}{{ $_ := set $uses . (add (get $uses .) 1) }}{{ end }}
{{- range regexFindAll $pattern $others -1 }}{{ $_ := set $uses . (sub (get $uses .) 1) }}{{ end }}
{{- $items := list }}
{{- $isShared := true }}
{{- range $file, $n := $uses }}
{{- if lt $n 1 }}{{ $isShared = false }}
{{- else if ne $file $path }}{{ $items = append $items (dict "key" (base $file) "path" (base $file)) }}
{{- end }}
{{- end }}
{{- $source := dict "secretName" $secret "defaultMode" 288 }}
{{- if $isShared }}{{ $_ := set $sources $folder $source }}
{{- /* Without `optional`, a missing entry would keep the pod from starting, and the daemon could not report it. */}}
{{- else if $items }}{{ $_ := set $sources $folder (merge $source (dict "items" $items "optional" true)) }}
{{- end }}
{{- end }}{{ end }}
{{- toJson $sources }}
{{- end }}
