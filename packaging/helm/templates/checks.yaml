{{- /* Rejects values that the schema cannot check, before anything is created. */ -}}
{{- $name := include "conclave.name" . }}
{{- if gt (len $name) 44 }}
{{- fail (printf "the name %s is longer than 44 characters; choose a shorter release name, or set fullnameOverride" $name) }}
{{- end }}

{{- if and (hasPrefix "/" .Values.backup.to) (not .Values.backup.existingClaim) }}
{{- fail "backup.to is a folder, so set backup.existingClaim to the PersistentVolumeClaim that holds it" }}
{{- end }}

{{- if and .Values.bootstrap.from (not .Values.bootstrap.allowed) }}
{{- fail "bootstrap.from has no effect unless bootstrap.allowed is true" }}
{{- end }}

{{- if and .Values.tls.enabled .Values.tls.checkSecrets }}
{{- $namespace := .Release.Namespace }}
{{- $commands := list }}
{{- range list (list (include "conclave.memberSecret" .) "certs/member") (list (include "conclave.rootSecret" .) "certs/clients/root") }}
{{- if not (lookup "v1" "Secret" $namespace (first .)) }}
{{- $commands = append $commands (printf "kubectl -n %s create secret generic %s --from-file=%s" $namespace (first .) (last .)) }}
{{- end }}
{{- end }}
{{- /* Without a connection, as in `helm template`, even the lookup of a list returns nothing. */}}
{{- if and $commands (lookup "v1" "Secret" $namespace "") }}
{{- /* New certificates would not match an existing Secret or a running cluster. */}}
{{- if and .Release.IsInstall (eq (len $commands) 2) }}
{{- $commands = prepend $commands "conclavectl cert init --dir certs" }}
{{- end }}
{{- fail (printf "a Secret with certificates is missing. Run these commands, then repeat this one:\n\n  %s\n\nThe namespace %s must exist first. For a trial without encryption and authentication, add --set tls.enabled=false." (join "\n  " $commands) $namespace) }}
{{- end }}
{{- end }}
