{{- $policy := default dict .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "conclave.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "member") | nindent 4 }}
spec:
  podSelector: {{ include "conclave.anyOf" (list $ "member" "replica" "backup") }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector: {{ include "conclave.anyOf" (list $ "member" "replica") }}
    - ports: [{port: 2379}{{ if (default dict .Values.zookeeper).enabled }}, {port: 2181}{{ end }}]
      from:
        - podSelector: {{ include "conclave.anyOf" (list $ "resize" "backup") }}
        {{- range $policy.clients | default (list (dict "podSelector" dict)) }}
        - {{ toJson . }}
        {{- end }}
    - ports: [{port: 2381}, {port: 2382}]
      from: {{ $policy.scrapers | default (list (dict "namespaceSelector" dict)) | toJson }}
{{- else if or $policy.clients $policy.scrapers }}
{{- fail "networkPolicy.clients and networkPolicy.scrapers have no effect unless networkPolicy.enabled is true" }}
{{- end }}
