{{- $name := include "postrider.keys" . }}
{{- $hasBusKeys := dig "data" "allowed" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- if eq (toString .Values.keys.joinSecrets) "false" | or (and $hasBusKeys (not .Values.keys.joinSecrets)) }}
{{- fail (printf "The Secret %s has the bus keys of make-keys.sh, which this chart does not use. First upgrade with the chart and image of 0.6.0 and keys.joinSecrets: true, and wait until all pods are replaced. If it is your own Secret, add ingress.secret, deliverer.secret and no.secret before that. Then repeat this upgrade with keys.joinSecrets: true. CHANGELOG.md has the steps." $name) }}
{{- end }}
{{- /* A Job makes the Secrets, because random values in a manifest would differ each time. Without Helm its objects are ordinary ones. */}}
{{- $url := printf "https://kubernetes.default.svc/api/v1/namespaces/%s/secrets/%s" .Release.Namespace $name }}
{{- $secrets := list }}
{{- $entries := list }}
{{- if not .Values.keys.existingSecret }}
{{- $secrets = list $name }}
{{- $entries = list "admin.token" "no.token" "ingress.secret" "deliverer.secret" "no.secret" "recovery.key" }}
{{- end }}
{{- range (include "postrider.customers" . | fromJson).secrets }}{{ if .create }}
{{- $secrets = append $secrets .name }}
{{- $entries = append $entries (printf "%s/%s=%s" .name .key .credential) }}
{{- end }}{{ end }}
{{- if $entries }}
{{- $name = printf "%s-keys" (include "postrider.fullname" .) }}
{{- $events := "pre-install,pre-upgrade,pre-rollback" }}
{{- $before := include "postrider.hookMetadata" (list . "keys" $events "-3") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- $before | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- $before | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ uniq $secrets | toJson }}, verbs: [get, patch]}
  # Kubernetes cannot limit this right to a name.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- $before | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "postrider.hookMetadata" (list . "keys" $events "-2") | nindent 2 }}
spec:
  backoffLimit: 3
  ttlSecondsAfterFinished: 300
  template:
    metadata: {{- include "postrider.podMetadata" (list . "keys" dict) | nindent 6 }}
    spec:
      {{- include "postrider.jobPodSpec" (list . "keys") | nindent 6 }}
      containers:
        - name: keys
          command: {{ concat (list "postrider" "keys" "secret" $url) $entries | toJson }}
          {{- include "postrider.bareContainer" . | nindent 10 }}
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- include "postrider.smallResources" . | nindent 10 }}
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
