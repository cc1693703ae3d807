{{- $name := include "postrider.keys" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $ours := or (not $old) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $old) .Release.Name) }}
{{- if and $ours (not .Values.keys.existingSecret) (not (include "postrider.listed" .)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "postrider.labels" (list . "") | nindent 4 }}
  # Stays with the volumes when the release is uninstalled.
  annotations: {helm.sh/resource-policy: keep}
type: Opaque
data:
  {{- range list "admin.token" "no.token" "ingress.secret" "deliverer.secret" "no.secret" }}
  {{ . }}: {{ dig "data" . "" $old | default (randAlphaNum 43 | b64enc) }}
  {{- end }}
{{- end }}
