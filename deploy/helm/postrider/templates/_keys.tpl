{{- define "postrider.keys" -}}
{{ .Values.keys.existingSecret | default (printf "%s-keys" (include "postrider.fullname" .)) }}
{{- end }}

{{/* (list $ role). All roles have the same configuration, so ingresses and deliverers get worthless secrets in place of those of other roles. */}}
{{- define "postrider.keysVolume" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $stateless := has $role (list "ingress" "deliverer") -}}
projected:
  defaultMode: 0440
  sources:
    - secret:
        name: {{ include "postrider.keys" $root }}
        items:
          - {key: {{ $stateless | ternary "no" "admin" }}.token, path: admin.token}
          {{- range list "ingress" "deliverer" }}
          - {key: {{ and $stateless (ne . $role) | ternary "no" . }}.secret, path: {{ . }}.secret}
          {{- end }}
    {{- if has $role (list "scheduler" "upgrade") }}
    - secret:
        name: {{ include "postrider.keys" $root }}
        optional: true
        items:
          - {key: recovery.key, path: recovery.key}
    {{- end }}
{{- end }}
