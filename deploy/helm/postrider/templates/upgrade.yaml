{{- if .Values.upgradeCheck }}
{{- $name := printf "%s-upgrade" (include "postrider.fullname" .) }}
# Checks before an upgrade that the new configuration is valid. Schedulers of an earlier version do not leave the cluster by themselves,
# so it must also list all of those. They are asked only if the present ConfigMap lists more, so that an upgrade can repair a broken cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postrider.fullname" . }}-next
  labels: {{- include "postrider.labels" (list . "upgrade") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  postrider.yaml: |
    {{- include "postrider.config" . | nindent 4 }}
{{- range $part, $file := .Values.configFiles }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postrider.fullname" $ }}-next-file-{{ $part }}
  labels: {{- include "postrider.labels" (list $ "upgrade") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{ $part }}.yaml: {{ include "postrider.configFile" $file | toJson }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- include "postrider.labels" (list . "upgrade") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # Helm 4 prints the output of a failed check. With Helm 3 use: kubectl logs job/{{ $name }} --all-containers
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {{- include "postrider.selector" (list . "upgrade") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "postrider.podSpec" (list . "upgrade" (pick .Values.scheduler "nodeSelector" "tolerations")) | nindent 6 }}
      # No init container: Helm does not print what those say.
      containers:
        - name: configuration
          command: [postrider, config, check]
          {{- include "postrider.container" (list . "upgrade") | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
        {{- if include "postrider.listed" . }}
        - name: members
          command: [postrider, cluster, check, /etc/postrider/config/postrider.yaml, --timeout, 10s]
          {{- include "postrider.container" (list . "upgrade") | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
        {{- end }}
      volumes:
        - name: data
          emptyDir: {}
        {{- include "postrider.volumes" (list . "upgrade") | nindent 8 }}
{{- end }}
