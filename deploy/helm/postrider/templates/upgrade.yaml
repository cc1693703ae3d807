{{- if .Values.upgradeCheck }}
{{- $name := printf "%s-upgrade" (include "postrider.fullname" .) }}
# Checks before an upgrade that the new configuration is valid.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postrider.fullname" . }}-next
  {{- include "postrider.hookMetadata" (list . "upgrade" "pre-upgrade,pre-rollback" "-1") | nindent 2 }}
data: {{- include "postrider.configData" . | nindent 2 }}
{{- range $part, $file := .Values.configFiles }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postrider.fullname" $ }}-next-file-{{ $part }}
  {{- include "postrider.hookMetadata" (list $ "upgrade" "pre-upgrade,pre-rollback" "-1") | nindent 2 }}
data:
  {{ $part }}.yaml: {{ include "postrider.configFile" $file | toJson }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  # Helm 4 prints the output of a failed check. With Helm 3 use: kubectl logs job/{{ $name }} --all-containers
  {{- include "postrider.hookMetadata" (list . "upgrade" "pre-upgrade,pre-rollback" "0") | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 300
  template:
    metadata: {{- include "postrider.podMetadata" (list . "upgrade" dict) | nindent 6 }}
    spec:
      {{- include "postrider.jobPodSpec" (list . "upgrade") | nindent 6 }}
      # No init container: Helm does not print what those say.
      containers:
        - name: configuration
          command: [postrider, config, check{{ if include "postrider.declaresVariables" . }}, --secrets-pending{{ end }}]
          {{- include "postrider.upgradeContainer" . | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- include "postrider.smallResources" . | nindent 10 }}
      volumes: {{- include "postrider.upgradeVolumes" . | nindent 8 }}
{{- end }}
