{{- define "postrider.keys" -}}
{{ .Values.keys.existingSecret | default (printf "%s-keys" (include "postrider.fullname" .)) }}
{{- end }}

{{/* A Secret is "joined" if it has join secrets, and "listed" if it is one of make-keys.sh, with keys of up to five schedulers that the
     configuration lists. Empty: the values do not say which. Then pods get the settings and files for both, and choose when they start. */}}
{{- define "postrider.keyLayout" -}}
{{- if or (kindIs "bool" .Values.keys.joinSecrets) (include "postrider.oldImage" .) }}
{{- include "postrider.likelyKeyLayout" . }}
{{- end }}
{{- end }}

{{/* For what pods cannot choose. Tools that only render the chart see no Secret, and get "listed", as with 0.3.0.
     The answer is kept in the values, because each look-up is a request. */}}
{{- define "postrider.likelyKeyLayout" -}}
{{- $keys := .Values.keys }}
{{- if kindIs "bool" $keys.joinSecrets }}{{ $_ := set $keys "joined" $keys.joinSecrets }}
{{- else if not (hasKey $keys "joined") }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "postrider.keys" .) }}
{{- if $secret }}{{ $_ := set $keys "joined" (not (hasKey ($secret.data | default dict) "allowed")) }}
{{- else }}{{ $_ := set $keys "joined" (not (or $keys.existingSecret (empty (include "postrider.seesCluster" .)))) }}
{{- end }}
{{- end }}
{{- $keys.joined | ternary "joined" "listed" }}
{{- end }}

{{- define "postrider.seesCluster" -}}
{{ if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* Such an image can neither choose a layout nor make the Secret. */}}
{{- define "postrider.oldImage" -}}
{{ if regexMatch `^v?0\.[1-3]\.[0-9]` (toString .Values.image.tag) }}true{{ end }}
{{- end }}

{{- define "postrider.layoutSettings" -}}
{{- $root := index . 0 }}
{{- $set := printf "%s-scheduler" (include "postrider.fullname" $root) }}
{{- $service := printf "%s.%s.svc" $set $root.Release.Namespace }}
{{- $replicas := int $root.Values.scheduler.replicas }}
join_secrets:
  {{- /* Whoever has the admin token can let a scheduler join anyway. */}}
  - {name: scheduler, role: scheduler, secret: "file:/etc/postrider/keys/admin.token"}
{{- if eq (index . 1) "listed" }}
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

{{/* What a layout adds to the section `cluster`, unless `config` has it: (list $ layout). */}}
{{- define "postrider.keySettings" -}}
{{- $settings := include "postrider.layoutSettings" . | fromYaml }}
{{- range $name, $_ := ((index . 0).Values.config | default dict).cluster }}{{ $_ := unset $settings $name }}{{ end }}
{{- toYaml $settings }}
{{- end }}

{{/* Those that postrider.yaml has itself. */}}
{{- define "postrider.ownKeySettings" -}}
{{ with include "postrider.keyLayout" . }}{{ include "postrider.keySettings" (list $ .) }}{{ end }}
{{- end }}

{{/* What a pod gets of a Secret of this layout: (list $ role layout). All roles have the same configuration, so ingresses and deliverers get
     worthless secrets in place of those of other roles. */}}
{{- define "postrider.keyItems" -}}
{{- $role := index . 1 }}
{{- $set := printf "%s-scheduler" (include "postrider.fullname" (index . 0)) }}
{{- $stateless := has $role (list "ingress" "deliverer") }}
{{- if eq (index . 2) "joined" }}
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

{{/* (list $ role). A pod waits for the first source. */}}
{{- define "postrider.keysVolume" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $layout := include "postrider.keyLayout" $root }}
{{- $hasRecoveryKey := has $role (list "scheduler" "upgrade") -}}
projected:
  defaultMode: 0440
  sources:
    - secret:
        name: {{ include "postrider.keys" $root }}
        items:
          - {key: {{ has $role (list "ingress" "deliverer") | ternary "no" "admin" }}.token, path: admin.token}
          {{- with $layout }}{{ include "postrider.keyItems" (list $root $role .) | trim | nindent 10 }}{{ end }}
    {{- if or $hasRecoveryKey (not $layout) }}
    - secret:
        name: {{ include "postrider.keys" $root }}
        optional: true
        items:
          {{- if $hasRecoveryKey }}
          - {key: recovery.key, path: recovery.key}
          {{- end }}
          {{- if not $layout }}
          {{- range list "joined" "listed" }}{{ include "postrider.keyItems" (list $root $role .) | trim | nindent 10 }}{{ end }}
          {{- end }}
    {{- end }}
{{- end }}
