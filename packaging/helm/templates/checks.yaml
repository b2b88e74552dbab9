{{- /* Rejects values that the schema cannot check, before anything is created. */ -}}
{{- $name := include "conclave.name" . }}
{{- if gt (len $name) 44 }}
{{- fail (printf "the name %s is longer than 44 characters; choose a shorter release name, or set fullnameOverride" $name) }}
{{- end }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" $name) }}
{{- fail (printf "%s is not a valid name for a Service; choose a release name or a fullnameOverride that starts with a letter and has only a-z, 0-9 and -" $name) }}
{{- end }}

{{- if contains "@" .Values.image.repository }}
{{- if .Values.image.tag }}
{{- fail "image.tag has no effect, because image.repository has a digest; remove one of them" }}
{{- end }}
{{- else if regexMatch ":[^/]*$" .Values.image.repository }}
{{- fail "image.repository ends in a tag; move the tag to image.tag" }}
{{- end }}

{{- range $label, $_ := include "conclave.selector" (list $ "member") | fromYaml }}
{{- if hasKey (default dict $.Values.podLabels) $label }}
{{- fail (printf "podLabels cannot set %s, because the chart selects its pods by that label" $label) }}
{{- end }}
{{- if hasKey (default dict (default dict $.Values.resizePod).labels) $label }}
{{- fail (printf "resizePod.labels cannot set %s, because the chart selects its pods by that label" $label) }}
{{- end }}
{{- end }}

{{- range .Values.tls.extraHosts }}
{{- if regexMatch "[:/*, ]" . }}
{{- fail (printf "tls.extraHosts: expected a host name or IPv4 address without scheme, port or wildcard, not %q" .) }}
{{- end }}
{{- end }}

{{- $valueOfFlag := dict "--console-hosts" "tls.extraHosts" "--certs-dir" "tls.memberSecret" "--join-insecure" "tls.enabled"
      "--cluster-size" "size" "--replica" "readReplicas.count" "--bootstrap-member" "bootstrap.allowed"
      "--bootstrap-from" "bootstrap.from" "--recover" "bootstrap.recover"
      "--bootstrap-time" "bootstrap.time" "--bootstrap-revision" "bootstrap.revision" }}
{{- range .Values.extraArgs }}
{{- $flag := splitList "=" . | first }}
{{- if eq $flag "--config-file" }}
{{- fail "extraArgs cannot contain --config-file, because the server would then ignore all of the chart's flags" }}
{{- end }}
{{- $folder := trimPrefix "--data-dir=" . | clean | printf "%s/" }}
{{- $isOnVolume := hasPrefix "/var/lib/conclave/" $folder }}
{{- range $.Values.extraVolumeMounts }}
{{- $isOnVolume = or $isOnVolume (hasPrefix (printf "%s/" (clean .mountPath)) $folder) }}
{{- end }}
{{- if and (eq $flag "--data-dir") (not $isOnVolume) }}
{{- fail "extraArgs cannot move --data-dir off the pod's volume, which is mounted at /var/lib/conclave" }}
{{- end }}
{{- with get $valueOfFlag $flag }}
{{- fail (printf "extraArgs cannot contain %s, because the chart manages that setting; set %s instead" $flag .) }}
{{- end }}
{{- end }}

{{- range .Values.backup.extraArgs }}
{{- if hasPrefix "--s3-" . }}
{{- fail (printf "backup.extraArgs cannot contain %s, because a restore would not use it; put AWS_ENDPOINT_URL, AWS_REGION, AWS_CA_BUNDLE and the credentials into the Secret backup.credentialsSecret" (splitList "=" . | first)) }}
{{- end }}
{{- end }}

{{- $from := default "" .Values.bootstrap.from }}
{{- $isMounted := or (include "conclave.restoresFromClaim" .) (hasPrefix "/var/lib/conclave/" $from) }}
{{- range .Values.extraVolumeMounts }}
{{- $isMounted = or $isMounted (hasPrefix (printf "%s/" (trimSuffix "/" .mountPath)) (printf "%s/" $from)) }}
{{- end }}
{{- if and (hasPrefix "/" $from) (not $isMounted) }}
{{- fail "bootstrap.from is on no volume; use a path below /backup and set backup.existingClaim, or mount it with extraVolumeMounts" }}
{{- end }}

{{- if and (hasPrefix "/" (default "" .Values.backup.to)) (not .Values.backup.existingClaim) }}
{{- fail "backup.to is a folder, so set backup.existingClaim to the PersistentVolumeClaim that holds it" }}
{{- end }}

{{- if eq (clean $from) (printf "/var/lib/conclave/%s" (default "data" .Values.storage.directory)) }}
{{- fail "bootstrap.from is the data directory in use, so nothing would be restored; set storage.directory to a new name" }}
{{- end }}

{{- if and .Values.bootstrap.from (ge (int .Values.bootstrap.member) (int .Values.size)) }}
{{- fail "bootstrap.member must be the number of a pod, which is less than size" }}
{{- end }}

{{- if and .Values.bootstrap.from (regexMatch "(?i) ago *$" (toString .Values.bootstrap.time)) }}
{{- fail "bootstrap.time cannot be an age, because the restore starts later; use a date and time such as 2026-12-24T17:00:00Z" }}
{{- end }}

{{- if and .Values.bootstrap.from (not .Values.bootstrap.allowed) }}
{{- fail "bootstrap.from has no effect unless bootstrap.allowed is true" }}
{{- end }}

{{- $certManager := default dict .Values.tls.certManager }}
{{- if and (or $certManager.enabled $certManager.issuerRef) (not (and .Values.tls.enabled $certManager.enabled)) }}
{{- fail "tls.certManager has no effect unless both tls.enabled and tls.certManager.enabled are true" }}
{{- end }}
{{- if and $certManager.enabled (include "conclave.hasOldImage" .) }}
{{- fail "tls.certManager needs an image of version 0.5.0 or later" }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if not (has (include "conclave.tlsArgs" $ | fromYamlArray | first) (first .spec.template.spec.containers).args) }}
{{- if not $.Values.tls.enabled }}
{{- fail "cannot disable TLS in a running cluster; restore a backup into a new release instead" }}
{{- end }}
{{- fail (printf "a rolling update cannot enable TLS or change the kind of certificates. Create the Secrets, stop all members with the command below, and repeat this one with --no-hooks. The volumes keep the data.\n\n  kubectl -n %s delete statefulset -l app.kubernetes.io/name=conclave,app.kubernetes.io/instance=%s --cascade=foreground\n\nAuthentication stays as it is. To enable it afterwards, run `conclavectl user add root` and `conclavectl auth enable`." $.Release.Namespace $.Release.Name) }}
{{- end }}
{{- end }}

{{- if and .Values.tls.enabled .Values.tls.checkSecrets (not $certManager.enabled) }}
{{- if hasKey (default dict (lookup "v1" "Secret" .Release.Namespace (include "conclave.memberSecret" .)).data) "tls.crt" }}
{{- fail "the members' Secret has cert-manager's layout; set tls.certManager.enabled=true" }}
{{- end }}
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
