{{- if .Values.readReplicas.count }}
{{ include "conclave.servers" (list $ "replica") }}
{{- end }}
