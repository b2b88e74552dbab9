{{- $monitoring := default dict .Values.monitoring }}
{{- $name := include "conclave.name" . }}
{{- $labels := mergeOverwrite (include "conclave.labels" (list $ "member") | fromYaml) (default dict $monitoring.labels) }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" $labels | toJson }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ $metadata }}
spec:
  selector: {{ include "conclave.anyOf" (list $ "member" "replica" "backup") }}
  podMetricsEndpoints:
    - port: metrics
      # The alerts and the dashboard expect these labels. A pod's name outlasts its address.
      relabelings:
        - {action: replace, targetLabel: cluster, replacement: {{ quote $name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name], separator: /}
        - {action: replace, targetLabel: job, replacement: conclave-etcd}
        - {action: replace, targetLabel: job, replacement: conclave-backup, sourceLabels: [__meta_kubernetes_pod_container_name], regex: backup}
{{- end }}
{{- if $monitoring.alerts }}
{{- $groups := (.Files.Get "rules/conclave.rules.yml" | fromYaml).groups }}
{{- if .Values.backup.to }}
{{- $groups = concat $groups (.Files.Get "rules/conclave-backup.rules.yml" | fromYaml).groups }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ $metadata }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
