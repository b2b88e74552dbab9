{{- with (default dict .Values.tls.certManager).issuerRef }}
{{- $name := include "conclave.name" $ }}
{{- $hosts := list "localhost" }}
{{- $addresses := list "127.0.0.1" }}
{{- range list $name (printf "%s-replica" $name) }}
{{- $peers := printf "%s-peers.%s" . (include "conclave.domain" $) }}
{{- $hosts = concat $hosts (list $peers (printf "*.%s" $peers)) (include "conclave.hosts" (list $ .) | splitList ",") }}
{{- end }}
{{- range $.Values.tls.extraHosts }}
{{- if regexMatch "^[0-9.]+$" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
{{- $issuer := . }}
{{- range list "member" "root" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "member") | nindent 4 }}
spec:
  secretName: {{ include (printf "conclave.%sSecret" .) $ | quote }}
  issuerRef: {{ toJson $issuer }}
  # cert-manager copies a renewed CA into ca.crt only when it renews this certificate, so it does that every 7 days.
  duration: 2160h
  renewBefore: 1992h
  privateKey: {algorithm: ECDSA}
  {{- if eq . "root" }}
  commonName: root
  usages: [digital signature, client auth]
  {{- else }}
  commonName: {{ $name }}-member
  usages: [digital signature, client auth, server auth]
  dnsNames: {{ toJson $hosts }}
  ipAddresses: {{ toJson $addresses }}
  {{- end }}
{{- end }}
{{- end }}
