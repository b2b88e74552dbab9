{{ include "conclave.servers" (list $ "member") }}
---
# The size is kept out of the pod template, so that a resize restarts no member.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "conclave.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "member") | nindent 4 }}
data:
  size: {{ .Values.size | int | quote }}
  layout: {{ include "conclave.layout" . | quote }}
  applied: {{ include "conclave.applied" . | quote }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "conclave.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "member") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "conclave.selector" (list $ "member") | nindent 6 }}
