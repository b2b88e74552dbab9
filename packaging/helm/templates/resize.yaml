{{- if .Values.resizeJob }}
{{- $name := include "conclave.name" . -}}
{{- $size := int .Values.size }}
# Commits the size, and removes surplus members while their pods still run. It does nothing if the size is unchanged.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-resize
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "resize") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 240
  template:
    metadata: {{- include "conclave.podMetadata" (list $ "resize") | nindent 6 }}
    spec:
      {{- include "conclave.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: resize
          {{- include "conclave.container" . | nindent 10 }}
          command: [conclavectl, cluster, resize, {{ quote $size }}]
          args:
            # All three attempts must end before activeDeadlineSeconds, which deletes a running pod with its log.
            - --timeout=50s
            {{- include "conclave.clientArgs" . | nindent 12 }}
            {{- /* A rollback runs the Job of an old revision, which cannot know the current size. So it names every higher pod. */}}
            {{- $surplus := list }}
            {{- range untilStep $size 9 1 }}
            {{- $surplus = append $surplus (printf "%s-%d" $name .) }}
            {{- end }}
            {{- with $surplus }}
            - --remove={{ join "," . }}
            {{- end }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
      {{- if .Values.tls.enabled }}
          volumeMounts:
            - {name: certs, mountPath: /etc/conclave/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: {{ include "conclave.rootSecret" . | quote }}, defaultMode: 288}  # 0440
      {{- end }}
{{- end }}
