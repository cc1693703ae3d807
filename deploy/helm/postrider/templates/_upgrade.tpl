{{/* The check before an upgrade runs before the release's own objects are applied, with Argo CD also before the first sync. So it must do
     without the Secrets and ConfigMaps that they bring. */}}

{{/* Makes each of these references optional: (list object keys). */}}
{{- define "postrider.makeOptional" -}}
{{- $object := index . 0 }}
{{- range index . 1 }}{{ with get $object . }}{{ $_ := set . "optional" true }}{{ end }}{{ end }}
{{- end }}

{{- define "postrider.upgradeContainer" -}}
{{- $container := include "postrider.container" (list . "upgrade") | fromYaml }}
{{- range $container.envFrom }}{{ include "postrider.makeOptional" (list . (list "secretRef" "configMapRef")) }}{{ end }}
{{- range $container.env }}{{ include "postrider.makeOptional" (list (.valueFrom | default dict) (list "secretKeyRef" "configMapKeyRef")) }}{{ end }}
{{- toYaml $container }}
{{- end }}

{{/* A Secret of extraObjects may be about to get further files, so its present ones are left out too. */}}
{{- define "postrider.upgradeVolumes" -}}
{{- $ours := list }}
{{- range .Values.extraObjects }}
{{- $object := tpl (toYaml .) $ | fromYaml }}
{{- if hasSuffix "Secret" (toString $object.kind) }}{{ $ours = append $ours ((($object.spec).target).name | default ($object.metadata).name) }}{{ end }}
{{- end }}
{{- $volumes := include "postrider.volumes" (list . "upgrade") | fromYamlArray }}
{{- range $volumes }}
{{- if and .secret (has .secret.secretName $ours) }}{{ $_ := set (unset . "secret") "emptyDir" dict }}{{ end }}
{{- if ne .name "next" }}
{{- range prepend ((.projected).sources | default list) . }}{{ include "postrider.makeOptional" (list . (list "secret" "configMap")) }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $volumes }}
{{- end }}

{{/* Empty if the settings need a variable that no pod gets. The check then names it. */}}
{{- define "postrider.declaresVariables" -}}
{{- $names := list "HOSTNAME" }}
{{- $any := false }}
{{- range list .Values .Values.scheduler .Values.ingress .Values.deliverer }}
{{- range .env }}{{ $names = append $names .name }}{{ end }}
{{- if .envFrom }}{{ $any = true }}{{ end }}
{{- end }}
{{- $declares := true }}
{{- range regexFindAll `\$\{env:\w+\}` (include "postrider.givenSettings" .) -1 }}
{{- $name := trimPrefix "${env:" . | trimSuffix "}" }}
{{- if not (or $any (has $name $names) (hasPrefix "POSTRIDER_" $name)) }}{{ $declares = false }}{{ end }}
{{- end }}
{{- if $declares }}true{{ end }}
{{- end }}
