{{- /* The names of the Secrets for SMTP, for the admin API, and for the ingress' HTTP listeners. Empty: no TLS. */}}
{{- define "postrider.tlsSecret" -}}
{{- $v := index . 1 | default dict }}
{{- if $v.secretName }}{{ $v.secretName }}{{ else if ($v.certManager).enabled }}{{ include "postrider.fullname" (index . 0) }}-{{ index . 2 }}{{ end -}}
{{- end }}
{{- define "postrider.tls" }}{{ include "postrider.tlsSecret" (list . .Values.ingress.tls "tls") }}{{ end }}
{{- define "postrider.adminTls" }}{{ include "postrider.tlsSecret" (list . .Values.adminTls "admin-tls") }}{{ end }}
{{- define "postrider.httpTls" }}{{ include "postrider.tlsSecret" (list . .Values.httpTls "http-tls") }}{{ end }}
{{- define "postrider.adminName" -}}
{{ (.Values.adminTls).serverName | default (printf "%s-admin.%s.svc" (include "postrider.fullname" .) .Release.Namespace) }}
{{- end }}
{{- $full := include "postrider.fullname" . }}
{{- $http := list }}
{{- range $api := list "inject" "unsubscribe" }}
{{- if include (printf "postrider.%sPort" $api) $ }}{{ $http = append $http (printf "%s-%s.%s.svc" $full $api $.Release.Namespace) }}{{ end }}
{{- end }}
{{- if and (include "postrider.httpTls" .) (not $http) }}
{{- fail "httpTls: there is no HTTP listener, so set config.ingress.http.address or config.feedback.unsubscribe.address" }}
{{- end }}
{{- range list
      (dict "path" "ingress.tls" "values" .Values.ingress.tls "name" $full "role" "ingress" "secret" "tls" "names" (list .Values.hostname))
      (dict "path" "httpTls" "values" .Values.httpTls "name" (print $full "-http") "role" "ingress" "secret" "httpTls" "names" $http)
      (dict "path" "adminTls" "values" .Values.adminTls "name" (print $full "-admin") "role" "scheduler" "secret" "adminTls" "names" list
            "always" (list (include "postrider.adminName" .))) }}
{{- $v := (.values).certManager | default dict }}
{{- if $v.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  {{- include "postrider.metadata" (list $ .role) | nindent 2 }}
spec:
  secretName: {{ include (print "postrider." .secret) $ }}
  dnsNames: {{- concat (.always | default list) ($v.dnsNames | default .names) | uniq | toYaml | nindent 4 }}
  issuerRef:
    name: {{ required (print .path ".certManager.issuerRef.name: which issuer?") ($v.issuerRef).name }}
    kind: {{ $v.issuerRef.kind | default "ClusterIssuer" }}
    {{- with $v.issuerRef.group }}
    group: {{ . }}
    {{- end }}
{{- end }}
{{- end }}
