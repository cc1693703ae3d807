{{- $full := include "postrider.fullname" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $full }}
  labels: {{- include "postrider.labels" (list . "") | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}
  labels: {{- include "postrider.labels" (list . "") | nindent 4 }}
data:
  postrider.yaml: |
    {{- include "postrider.config" . | nindent 4 }}
{{- range $name, $file := .Values.configFiles }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-file-{{ $name }}
  labels: {{- include "postrider.labels" (list $ "") | nindent 4 }}
data:
  {{ $name }}.yaml: {{ include "postrider.configFile" $file | toJson }}
{{- end }}
{{- range .Values.extraObjects }}
---
{{ tpl (toYaml .) $ }}
{{- end }}
