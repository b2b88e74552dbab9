{{/* The prefix of all names. */}}
{{- define "conclave.name" -}}
{{- $name := contains "conclave" .Release.Name | ternary .Release.Name (printf "%s-conclave" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{/* The end of the DNS name of every Service. */}}
{{- define "conclave.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The client URL of the members' Service. */}}
{{- define "conclave.endpoint" -}}
{{ .Values.tls.enabled | ternary "https" "http" }}://{{ include "conclave.name" . }}.{{ include "conclave.domain" . }}:2379
{{- end }}

{{/* The DNS names of a Service, separated by commas. Takes (list $ SERVICE). */}}
{{- define "conclave.hosts" -}}
{{- $short := printf "%s.%s" (last .) (first .).Release.Namespace -}}
{{ last . }},{{ $short }},{{ $short }}.svc,{{ last . }}.{{ include "conclave.domain" (first .) }}
{{- end }}

{{- define "conclave.memberSecret" -}}
{{ .Values.tls.memberSecret | default (printf "%s-member" (include "conclave.name" .)) }}
{{- end }}

{{- define "conclave.rootSecret" -}}
{{ .Values.tls.rootSecret | default (printf "%s-root" (include "conclave.name" .)) }}
{{- end }}

{{/* The service account of the pods that use the archive. */}}
{{- define "conclave.backupAccount" -}}
{{- $account := default dict .Values.backup.serviceAccount -}}
{{ $account.name | default (empty $account.create | ternary "default" (printf "%s-backup" (include "conclave.name" .))) }}
{{- end }}

{{/* The labels that select the pods of one component. Takes (list $ COMPONENT). */}}
{{- define "conclave.selector" -}}
app.kubernetes.io/name: conclave
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* A label selector for the pods of several components. Takes (list $ COMPONENT...). */}}
{{- define "conclave.anyOf" -}}
{{- $key := "app.kubernetes.io/component" -}}
{{- $labels := omit (include "conclave.selector" . | fromYaml) $key -}}
{{ dict "matchLabels" $labels "matchExpressions" (list (dict "key" $key "operator" "In" "values" (rest .))) | toJson }}
{{- end }}

{{/* The labels of every object. Takes (list $ COMPONENT). */}}
{{- define "conclave.labels" -}}
{{- $ := first . -}}
{{ include "conclave.selector" . }}
app.kubernetes.io/managed-by: {{ $.Release.Service }}
helm.sh/chart: {{ $.Chart.Name }}-{{ $.Chart.Version | replace "+" "_" }}
{{- end }}
