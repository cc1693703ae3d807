{{- /* A Job makes the Secret, because random values in a manifest would differ each time. Without Helm its objects are ordinary ones. */}}
{{- if not (or .Values.keys.existingSecret (eq (include "postrider.keyLayout" .) "listed") (include "postrider.oldImage" .)) }}
{{- $name := include "postrider.keys" . }}
{{- $before := include "postrider.hookMetadata" (list . "keys" "pre-install,pre-upgrade" "-3") }}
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
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}], verbs: [get, patch]}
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
  {{- include "postrider.hookMetadata" (list . "keys" "pre-install,pre-upgrade" "-2") | nindent 2 }}
spec:
  backoffLimit: 3
  ttlSecondsAfterFinished: 300
  template:
    metadata: {{- include "postrider.podMetadata" (list . "keys" dict) | nindent 6 }}
    spec:
      {{- include "postrider.jobPodSpec" (list . "keys") | nindent 6 }}
      containers:
        - name: keys
          command: [postrider, keys, secret, "https://kubernetes.default.svc/api/v1/namespaces/{{ .Release.Namespace }}/secrets/{{ $name }}",
                    admin.token, no.token, ingress.secret, deliverer.secret, no.secret, recovery.key]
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
{{- /* 0.3.0 had the Secret in its manifest. It stays there, unchanged, or `helm rollback` to that release would fail with Helm 3.
       For an old image Helm also makes it, if it can see that there is none. */}}
{{- $noJob := and (include "postrider.oldImage" .) (eq (include "postrider.keyLayout" .) "joined") }}
{{- if and (or .Release.IsUpgrade $noJob) (not .Values.keys.existingSecret) }}
{{- $live := lookup "v1" "Secret" .Release.Namespace (include "postrider.keys" .) }}
{{- $isNew := and $noJob (not $live) (include "postrider.seesCluster" .) }}
{{- if or $isNew (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "postrider.keys" . }}
  {{- include "postrider.metadata" (list . "" (dict "annotations" (dict "helm.sh/resource-policy" "keep"))) | nindent 2 }}
type: Opaque
data:
  {{- range $entry := list "admin.token" "no.token" "ingress.secret" "deliverer.secret" "no.secret" }}
  {{- with empty $isNew | ternary (dig "data" $entry "" $live) (randAlphaNum 43 | b64enc) }}
  {{ $entry }}: {{ quote . }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
