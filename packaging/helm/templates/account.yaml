{{- $account := default dict .Values.backup.serviceAccount }}
{{- if $account.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "conclave.backupAccount" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "backup") | nindent 4 }}
  annotations: {{ toJson $account.annotations }}
{{- else if $account.annotations }}
{{- fail "backup.serviceAccount.annotations has no effect unless backup.serviceAccount.create is true" }}
{{- end }}
