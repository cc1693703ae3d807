{{- $full := include "postrider.fullname" . }}
{{- if .Values.test.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-test
  {{- include "postrider.metadata" (list . "test") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "postrider.selector" (list . "test") | nindent 4 }}
  ports:
    - {name: smtp, port: 2500}
---
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $full }}-test
  {{- include "postrider.hookMetadata" (list . "test" "test" "0") | nindent 2 }}
spec:
  {{- include "postrider.jobPodSpec" (list . "test") | nindent 2 }}
  {{- if .Values.test.enabled }}
  initContainers:
    # A sidecar: it runs as long as the container below.
    - name: sink
      restartPolicy: Always
      command: [postrider, sink, run, --listen, "[::]:2500", --http, /run/postrider/sink.http]
      {{- include "postrider.container" (list . "test") | nindent 6 }}
      {{- include "postrider.smallResources" . | nindent 6 }}
  {{- end }}
  containers:
    - name: test
      {{- if .Values.test.enabled }}
      {{- /* The published port may expect a PROXY header from pods. */}}
      {{- $isProxied := and (eq .Values.ingress.exposure "proxy") (include "postrider.privatePort" .) }}
      command: [postrider, send, test, --listen, "{{ $full }}-{{ if $isProxied }}private{{ else }}ingress{{ end }}:25", --to, "test@{{ .Values.test.domain }}", --timeout, 2m]
      {{- else }}
      command: [postrider, status]
      {{- end }}
      {{- include "postrider.container" (list . "test") | nindent 6 }}
      {{- include "postrider.smallResources" . | nindent 6 }}
  volumes: {{- include "postrider.volumes" (list . "test") | nindent 4 }}
