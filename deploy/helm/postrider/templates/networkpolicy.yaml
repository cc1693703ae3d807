{{- if .Values.networkPolicy.enabled }}
{{- $full := include "postrider.fullname" . }}
{{- $onNodes := false }}
{{- range .Values.deliverer.pools | default (list dict) }}{{ if dig "hostNetwork" $.Values.deliverer.hostNetwork . }}{{ $onNodes = true }}{{ end }}{{ end }}
{{- $admin := concat .Values.networkPolicy.admin .Values.networkPolicy.monitoring }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $full }}-scheduler
  {{- include "postrider.metadata" (list . "scheduler") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 6 }}
  # Not Egress: schedulers call webhooks, Kafka, backup storage and the OIDC provider, wherever those are.
  policyTypes: [Ingress]
  ingress:
    {{- range $role := list "ingress" "deliverer" "scheduler" }}
    - from:
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list $ $role) | nindent 14 }}
      ports:
        - {port: 7102}
        - {port: 7101}
        - {port: 7105}
        {{- if eq $role "scheduler" }}
        - {port: 7103}
        - {port: 7104}
        {{- else if and (eq $role "ingress") (has "mailgun" (dig "ingress" "dialects" list ($.Values.config | default dict) | default list | toStrings)) }}
        - {port: 7104}
        {{- end }}
    {{- end }}
    {{- if $onNodes }}
    # Pods on the network of their nodes have no labels here. Who has no key is not let in.
    - ports:
        - {port: 7101}
        - {port: 7102}
        - {port: 7105}
    {{- end }}
    - from:
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "test") | nindent 14 }}
        {{- if .Values.upgradeCheck }}
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "upgrade") | nindent 14 }}
        {{- end }}
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "customers") | nindent 14 }}
        {{- if .Values.backup.enabled }}
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "backup") | nindent 14 }}
        {{- end }}
        {{- with $admin }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {port: 7104}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $full }}-ingress
  {{- include "postrider.metadata" (list . "ingress") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "postrider.selector" (list . "ingress") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 2525}
        - {port: 2587}
        - {port: 2465}
        {{- with include "postrider.unsubscribePort" . }}
        - {port: {{ . }}}
        {{- end }}
        {{- with include "postrider.injectPort" . }}
        - {port: {{ . }}}
        {{- end }}
    {{- with include "postrider.privatePort" . }}
    - from:
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list $ "test") | nindent 14 }}
        {{- with dig "private" (list (dict "namespaceSelector" dict)) $.Values.networkPolicy }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {port: {{ . }}}
    {{- end }}
    {{- $further := include "postrider.furtherPorts" . | fromJsonArray }}
    {{- if and $further .Values.networkPolicy.listeners }}
    - from: {{- toYaml .Values.networkPolicy.listeners | nindent 8 }}
      ports:
        {{- range $further }}
        - {port: {{ . }}}
        {{- end }}
    {{- end }}
    {{- with $admin }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 7105}
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $full }}-deliverer
  {{- include "postrider.metadata" (list . "deliverer") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "postrider.selector" (list . "deliverer") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    {{- with $admin }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 7106}
    {{- else }}
    []
    {{- end }}
  egress:
    # Ports are those of pods where a Service is called: the name servers of OpenShift have 5353.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
        {{- range .Values.networkPolicy.delivererPorts }}
        - {port: {{ . }}}
        {{- end }}
        {{- $sts := dig "delivery" "mta_sts" dict (.Values.config | default dict) }}
        {{- $port := toString ($sts.port | default 443) }}
        {{- if not (has $port (toStrings .Values.networkPolicy.delivererPorts)) }}
        - {port: {{ $port }}}
        {{- end }}
        {{- if and (contains "oauth2_file" (toJson .Values.config)) (ne $port "443") }}
        - {port: 443}
        {{- end }}
    - to:
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "scheduler") | nindent 14 }}
      ports:
        - {port: 7101}
        - {port: 7102}
        - {port: 7105}
    - to:
        - podSelector:
            matchLabels: {{- include "postrider.selector" (list . "test") | nindent 14 }}
      ports:
        - {port: 2500}
{{- end }}
