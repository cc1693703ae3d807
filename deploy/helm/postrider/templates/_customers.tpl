{{/* The tenants as JSON, {tenants, secrets}. In `tenants` each secretRef of a credential has become a variable; `secrets` says which. */}}
{{- define "postrider.customers" -}}
{{- $tenants := deepCopy ((.Values.customers).tenants | default list) }}
{{- $secrets := list }}
{{- range $tenant := $tenants }}
{{- range $credential := $tenant.credentials }}
{{- if and (kindIs "map" $credential) (hasKey $credential "secretRef") }}
{{- $of := printf "%v/%v" $tenant.name ($credential.label | default "default") }}
{{- if hasKey $credential "secret" }}{{ fail (printf "customers.tenants: the credential %s has both secret and secretRef" $of) }}{{ end }}
{{- $variable := printf "POSTRIDER_CREDENTIAL_%d" (len $secrets) }}
{{- $secrets = append $secrets (merge (dict "credential" $of "variable" $variable) $credential.secretRef (dict "key" "password")) }}
{{- $_ := set (unset $credential "secretRef") "secret" (printf "${env:%s}" $variable) }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson (dict "tenants" $tenants "secrets" $secrets) }}
{{- end }}
