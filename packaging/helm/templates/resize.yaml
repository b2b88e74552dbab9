{{- if .Values.resizeJob }}
{{- $name := include "conclave.name" . -}}
{{- $size := int .Values.size }}
{{- $gitOps := not (empty .Values.gitOps) }}
{{- /* `kubectl apply` would run both Jobs. `helm template` looks like an installation, but its lookups return nothing. */}}
{{- $isTemplate := and $gitOps .Release.IsInstall (empty (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- range $hook := $isTemplate | ternary (list "pre-upgrade") (list "pre-upgrade" "pre-rollback") }}
{{- $isRollback := eq $hook "pre-rollback" }}
---
# Commits the size, and removes surplus members while their pods still run. An upgrade also needs all remaining voters to be healthy.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* `kubectl apply` can neither change nor repeat a Job, so each rendering needs a new name. */}}
  name: {{ $name }}-{{ $isRollback | ternary "rollback" "resize" }}{{ if $gitOps }}-{{ randAlpha 5 | lower }}{{ end }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "resize") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 240
  {{- if $gitOps }}
  ttlSecondsAfterFinished: 3600
  {{- end }}
  template:
    metadata: {{- include "conclave.podMetadata" (list $ "resize") | nindent 6 }}
    spec:
      {{- include "conclave.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: resize
          {{- include "conclave.container" $ | nindent 10 }}
          {{- if $isRollback }}
          # A rollback that keeps the size and the kind of TLS needs no quorum, because it may be the repair.
          # Helm also stores rejected upgrades as revisions. A rollback to one of those must pass the upgrade's check.
          command:
            - sh
            - -c
            - |
              case " $APPLIED $HISTORY " in
                *" {{ include "conclave.hash" $ }} "*)
                  conclavectl cluster resize "$@" || [ "$DEPLOYED" = "{{ include "conclave.layout" $ }}" ] ;;
                *)
                  echo "This revision is not known to have run, so the rollback is checked as an upgrade."
                  conclavectl cluster resize "$@"{{ if not (include "conclave.hasOldImage" $) }} --require-healthy{{ end }} ;;
              esac && exit
              echo 'The rollback is rejected, and has changed no pod. Helm blocks upgrades until another rollback succeeds.'
              echo 'Find the last deployed revision in `helm -n {{ $.Release.Namespace }} history {{ $.Release.Name }}`, and run `helm -n {{ $.Release.Namespace }} rollback {{ $.Release.Name }} REVISION`.'
              exit 1
            - sh
          {{- else if $gitOps }}
          # Without Helm's record of the release, the Job also runs before the first installation.
          command: [sh, -c, '[ -z "$DEPLOYED" ] || exec conclavectl cluster resize "$@"', sh]
          {{- else }}
          command: [conclavectl, cluster, resize]
          {{- end }}
          env:
            - name: DEPLOYED
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: {{ $isRollback | ternary "layout" "size" }}, optional: true}}
            {{- if $isRollback }}
            - name: APPLIED
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: applied, optional: true}}
            - name: HISTORY
              valueFrom: {configMapKeyRef: {name: {{ $name }}-history, key: applied, optional: true}}
            {{- end }}
          args:
            - {{ quote $size }}
            {{- if not (or $isRollback (include "conclave.hasOldImage" $)) }}
            - --require-healthy
            {{- end }}
            # All three attempts must end before activeDeadlineSeconds, which deletes a running pod with its log.
            - --timeout=50s
            {{- include "conclave.clientArgs" $ | nindent 12 }}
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
      {{- if $.Values.tls.enabled }}
          volumeMounts:
            - {name: certs, mountPath: /etc/conclave/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: {{ include "conclave.rootSecret" $ | quote }}, optional: {{ $gitOps }}, defaultMode: 288}  # 0440
      {{- end }}
{{- end }}
{{- if not $isTemplate }}
---
# A rollback also rolls back the list in the members' ConfigMap. This copy stays, so that a second rollback can undo the first.
# Helm writes it only after the upgrade's Job has passed.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-history
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "conclave.labels" (list $ "resize") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "1"
data:
  applied: {{ include "conclave.applied" . | quote }}
{{- end }}
{{- end }}
