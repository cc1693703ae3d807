{{/* Not empty if the schedulers may have nodes of their own and leave `replicas` to the autoscaler. Either can harm a
     running release that was rendered without it, as by the charts of 0.3.0 and 0.5.0. */}}
{{- define "postrider.newSchedulerDefaults" -}}
{{- if or (semverCompare ">=0.6.0" (include "postrider.writtenFor" .))
      (eq (toString (.Values.config).written_for) "0.4.0")
      (and .Release.IsInstall (include "postrider.seesCluster" .)) }}true{{ end }}
{{- end }}

{{/* The schedulers' anti-affinity: "required", "preferred" or empty. Releases with a Secret of make-keys.sh have never
     had one. It must not depend on the number of schedulers, or growing would restart them. */}}
{{- define "postrider.antiAffinity" -}}
{{- $v := .Values.scheduler }}
{{- if kindIs "bool" $v.onePerNode }}{{ $v.onePerNode | ternary "required" "" }}
{{- else if $v.spreadNodes }}
{{- if eq (include "postrider.likelyKeyLayout" .) "joined" }}required
{{- else if not (or (include "postrider.keyLayout" .) (lookup "v1" "Secret" .Release.Namespace (include "postrider.keys" .))) }}
{{- if include "postrider.newSchedulerDefaults" . }}required{{ else }}preferred{{ end }}
{{- end }}
{{- end }}
{{- end }}
