{{- $v := .Values.customers | default dict }}
{{- $customers := include "postrider.customers" . | fromJson }}
{{- $name := printf "%s-customers" (include "postrider.fullname" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "customers") | nindent 2 }}
data:
  tenants.yaml: |
    {{- dict "set" "helm" "tenants" $customers.tenants | toYaml | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "postrider.hookMetadata" (list . "customers" "post-install,post-upgrade,post-rollback" "0") | nindent 2 }}
spec:
  # A scheduler may be replaced just then. Mistakes in the file (2) and conflicts (4) do not go away.
  backoffLimit: 6
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {containerName: apply, operator: In, values: [2, 4]}}
  ttlSecondsAfterFinished: 300
  template:
    metadata: {{- include "postrider.podMetadata" (list . "customers" dict) | nindent 6 }}
    spec:
      {{- include "postrider.jobPodSpec" (list . "customers") | nindent 6 }}
      initContainers:
        - name: wait
          command: [postrider, wait, leaders, --timeout, 10m]
          {{- include "postrider.container" (list . "customers") | nindent 10 }}
          {{- include "postrider.smallResources" . | nindent 10 }}
      containers:
        - name: apply
          # Names only: other forms of output have the secrets of new credentials.
          command: [postrider, apply, -f, /etc/postrider/customers/tenants.yaml, -o, name{{ if $v.allowDelete }}, --yes{{ else }}, --keep{{ end }}]
          {{- include "postrider.container" (list . "customers") | nindent 10 }}
          {{- range $customers.secrets }}
            - name: {{ .variable }}
              valueFrom: {secretKeyRef: {name: {{ .name | quote }}, key: {{ .key | quote }}}}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- include "postrider.smallResources" . | nindent 10 }}
      volumes: {{- include "postrider.volumes" (list . "customers") | nindent 8 }}
