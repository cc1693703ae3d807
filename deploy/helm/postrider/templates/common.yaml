{{- $full := include "postrider.fullname" . }}
{{- with include "postrider.unmounted" . }}{{ fail . }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $full }}
  {{- include "postrider.metadata" (list . "" (.Values.serviceAccount | default dict)) | nindent 2 }}
automountServiceAccountToken: false
{{- if ((.Values.backup.s3).serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $full }}-scheduler
  {{- include "postrider.metadata" (list . "scheduler" .Values.backup.s3.serviceAccount) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}
  {{- include "postrider.metadata" (list . "") | nindent 2 }}
data: {{- include "postrider.configData" . | nindent 2 }}
{{- range $name, $file := .Values.configFiles }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $full }}-file-{{ $name }}
  {{- include "postrider.metadata" (list $ "") | nindent 2 }}
data:
  {{ $name }}.yaml: {{ include "postrider.configFile" $file | toJson }}
{{- end }}
{{- range .Values.extraObjects }}
---
{{ tpl (toYaml .) $ }}
{{- end }}
