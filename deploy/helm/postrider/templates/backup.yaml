{{- define "postrider.backupSettings" -}}
{{- $v := .Values.backup }}
to: {{ $v.to | quote }}
key_file: /etc/postrider/keys/recovery.key
keep: {{ $v.keep }}
{{- with $v.every }}
every: {{ . }}
{{- end }}
{{- if and (hasPrefix "s3://" $v.to) (or ($v.s3).credentialsSecret ($v.s3).endpoint ($v.s3).region) }}
s3:
  {{- if $v.s3.credentialsSecret }}
  credentials_file: /etc/postrider/s3/credentials
  {{- end }}
  {{- range $name, $value := pick $v.s3 "endpoint" "region" }}
  {{- if $value }}{{ printf "%s: %q" $name $value | nindent 2 }}{{ end }}
  {{- end }}
{{- end }}
{{- end }}
{{- /* Does a role mount the volume of backup.enabled? (list $ role) */}}
{{- define "postrider.mountsSnapshots" -}}
{{- $v := (index . 0).Values.backup }}
{{- if or (eq (index . 1) "backup") (and (eq (index . 1) "scheduler") $v.restore (not $v.to)) }}true{{ end }}
{{- end }}
{{- define "postrider.claimPod" -}}
metadata: {{- include "postrider.podMetadata" (list . "backup" dict) | nindent 2 }}
spec:
  {{- include "postrider.jobPodSpec" (list . "backup") | nindent 2 }}
  containers:
    - name: claim
      command: [postrider, version]
      {{- include "postrider.bareContainer" . | nindent 6 }}
      volumeMounts:
        - {name: backup, mountPath: /backup}
      {{- include "postrider.smallResources" . | nindent 6 }}
  volumes:
    - name: backup
      persistentVolumeClaim: {claimName: {{ include "postrider.fullname" . }}-backup}
{{- end }}
{{- $v := .Values.backup }}
{{- $to := $v.to | default "" }}
{{- if and (hasPrefix "s3://" $to) (not ($v.s3).credentialsSecret) (not (($v.s3).serviceAccount).create) }}{{ fail "backup.s3.credentialsSecret: which Secret has the file `credentials` for the bucket? For an IAM role, set backup.s3.serviceAccount.create" }}{{ end }}
{{- if ne (hasPrefix "/" $to) (not (empty $v.sharedClaim)) }}{{ fail "backup.sharedClaim and a directory in backup.to go together: every scheduler mounts that claim there" }}{{ end }}
{{- if $v.enabled }}
{{- $name := printf "%s-backup" (include "postrider.fullname" .) }}
{{- if not $v.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  # The backup volume stays when the release is uninstalled.
  {{- include "postrider.metadata" (list . "backup" (dict "annotations" (dict "helm.sh/resource-policy" "keep"))) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $v.storage.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ $v.storage.size }}}}
---
{{- $pod := include "postrider.claimPod" . }}
# Most storage classes bind a claim only when a pod uses it, and `helm install --wait` waits for that. A Job cannot change, so its name does.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-claim-{{ sha256sum $pod | trunc 8 }}
  {{- include "postrider.metadata" (list . "backup") | nindent 2 }}
spec:
  template: {{- $pod | nindent 4 }}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  {{- include "postrider.metadata" (list . "backup") | nindent 2 }}
spec:
  schedule: {{ $v.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata: {{- include "postrider.podMetadata" (list . "backup" dict) | nindent 10 }}
        spec:
          {{- include "postrider.jobPodSpec" (list . "backup") | nindent 10 }}
          containers:
            - name: backup
              command: [postrider, snapshot, save, /backup, --rotate, {{ $v.keep | quote }}]
              {{- include "postrider.container" (list . "backup") | nindent 14 }}
              resources: {{- toYaml $v.resources | nindent 16 }}
          volumes: {{- include "postrider.volumes" (list . "backup") | nindent 12 }}
{{- end }}
