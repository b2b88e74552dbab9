{{- if .Values.backup.to }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "conclave.name" . }}-backup
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "backup") | nindent 4 }}
spec:
  replicas: 1
  # Two agents are safe, but most volumes attach to only one node.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "conclave.selector" (list $ "backup") | nindent 6 }}
  template:
    metadata: {{- include "conclave.podMetadata" (list $ "backup") | nindent 6 }}
    spec:
      {{- include "conclave.pod" . | nindent 6 }}
      serviceAccountName: {{ include "conclave.backupAccount" . | quote }}
      containers:
        - name: backup
          {{- include "conclave.container" . | nindent 10 }}
          command: [conclavectl, backup, run]
          args:
            - {{ printf "--to=%s" .Values.backup.to | quote }}
            - --listen-metrics=[::]:2382
            {{- include "conclave.clientArgs" . | nindent 12 }}
            {{- range .Values.backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            # Unlike --temp-dir, this also applies to `kubectl exec ... conclavectl backup verify`.
            - {name: TMPDIR, value: /var/lib/conclave}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.backup.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 2382}
          livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 15, failureThreshold: 8}
          # An agent that cannot reach its archive must fail `helm upgrade --wait`.
          {{- $path := empty (include "conclave.hasOldImage" .) | ternary "/readyz" "/livez" }}
          readinessProbe: {httpGet: {path: {{ $path }}, port: metrics}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 3}
          resources: {{ toJson .Values.backup.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            {{- if .Values.tls.enabled }}
            - {name: certs, mountPath: /etc/conclave/certs, readOnly: true}
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        # It has the name and path of the members' volume, so that extraVolumes and extraVolumeMounts fit both pods.
        - {name: data, emptyDir: {}}
        {{- if .Values.tls.enabled }}
        - name: certs
          secret: {secretName: {{ include "conclave.rootSecret" . | quote }}, defaultMode: 288}  # 0440
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
