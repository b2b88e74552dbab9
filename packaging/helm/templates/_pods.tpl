{{/* The metadata of a pod. It omits the chart's version, which would restart the pods at every upgrade. Takes (list $ COMPONENT). */}}
{{- define "conclave.podMetadata" -}}
{{- $ := first . -}}
{{- $own := eq (last .) "resize" | ternary (default dict $.Values.resizePod) dict -}}
labels:
  {{- include "conclave.selector" . | nindent 2 }}
  {{- with mergeOverwrite dict (default dict $.Values.podLabels) (default dict $own.labels) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
annotations: {{ mergeOverwrite dict (default dict $.Values.podAnnotations) (default dict $own.annotations) | toJson }}
{{- end }}

{{/* The settings that all pods share. */}}
{{- define "conclave.pod" -}}
automountServiceAccountToken: false
# A Service named conclave or etcd would otherwise set variables that look like settings of the server.
enableServiceLinks: false
{{- $security := default dict .Values.podSecurityContext }}
securityContext: {{ empty .Values.openshift | ternary $security (omit $security "runAsUser" "runAsGroup" "fsGroup") | toJson }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The settings that all containers share. */}}
{{- define "conclave.container" -}}
{{- $image := .Values.image.repository -}}
image: {{ contains "@" $image | ternary $image (printf "%s:%s" $image (.Values.image.tag | default .Chart.AppVersion)) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Not empty if bootstrap.from is a path on backup.existingClaim. */}}
{{- define "conclave.restoresFromClaim" -}}
{{- if and .Values.backup.existingClaim (regexMatch "^/backup(/|$)" (default "" .Values.bootstrap.from)) }}true{{ end }}
{{- end }}

{{/* The flags with which conclavectl reaches the members as root. */}}
{{- define "conclave.clientArgs" -}}
- --endpoints={{ include "conclave.endpoint" . }}
{{- if .Values.tls.enabled }}
- --certs-dir=/etc/conclave/certs
{{- end }}
{{- end }}

{{/* Not empty if image.tag names a release that lacks --require-healthy, --bootstrap-auth and the agent's /readyz. */}}
{{- define "conclave.hasOldImage" -}}
{{- if regexMatch "^v?0\\.[1-4]\\.[0-9]" (default "" .Values.image.tag) }}true{{ end }}
{{- end }}

{{/* The settings that a rolling update alone cannot change. */}}
{{- define "conclave.layout" -}}
{{ int .Values.size }} {{ include "conclave.tlsArgs" . | fromYamlArray | first }}
{{- end }}

{{/* A hash of the members' StatefulSet and Services. */}}
{{- define "conclave.hash" -}}
{{ include "conclave.servers" (list $ "member") | sha256sum | trunc 12 }}
{{- end }}

{{/* That hash for this revision and for up to 50 that were applied before, separated by spaces. */}}
{{- define "conclave.applied" -}}
{{- $hashes := include "conclave.hash" . }}
{{- range list "" "-history" }}
{{- $stored := lookup "v1" "ConfigMap" $.Release.Namespace (print (include "conclave.name" $) .) }}
{{- $hashes = printf "%s %s" $hashes (dig "data" "applied" "" $stored) }}
{{- end }}
{{- splitList " " $hashes | compact | uniq | chunk 51 | first | join " " }}
{{- end }}

{{/* The flags that secure a server. The first one identifies the kind of security. */}}
{{- define "conclave.tlsArgs" -}}
{{- $certManager := default dict .Values.tls.certManager }}
{{- if not .Values.tls.enabled -}}
- --join-insecure
{{- else if $certManager.enabled -}}
- --bootstrap-auth
{{- range list "" "peer-" }}
- --{{ . }}cert-file=/etc/conclave/certs/tls.crt
- --{{ . }}key-file=/etc/conclave/certs/tls.key
- --{{ . }}trusted-ca-file=/etc/conclave/certs/ca.crt
- --{{ . }}client-cert-auth
{{- end }}
{{- /* Clients have certificates of the same CA, and must not join as members. */}}
- --peer-cert-allowed-cn={{ include "conclave.name" . }}-member
{{- else -}}
- --certs-dir=/etc/conclave/certs
{{- end }}
{{- end }}
