{{/* The Services and the StatefulSet of the members or of the read replicas. Takes (list $ "member") or (list $ "replica"). */}}
{{- define "conclave.servers" -}}
{{- $ := first . -}}
{{- $isReplica := eq (last .) "replica" -}}
{{- $cluster := include "conclave.name" $ -}}
{{- $name := $isReplica | ternary (printf "%s-replica" $cluster) $cluster -}}
{{- $domain := include "conclave.domain" $ -}}
{{- $namespace := $.Release.Namespace -}}
{{- $restores := and $.Values.bootstrap.from (not $isReplica) -}}
{{- $mountsBackup := and $restores (include "conclave.restoresFromClaim" $) -}}
{{- $service := $isReplica | ternary $.Values.readReplicas.service $.Values.service -}}
{{- /* `helm upgrade --reuse-values` from an earlier chart has no section `zookeeper`. */ -}}
{{- $zookeeper := (default dict $.Values.zookeeper).enabled -}}
{{- $scheme := $.Values.tls.enabled | ternary "https" "http" -}}
{{- /* With the user's own URLs or certificates, the server derives the client and peer URLs from those. */ -}}
{{- $hasOwnUrls := list $.Values.extraArgs $.Values.extraEnv | toJson | regexMatch "(?i)(--|ETCD_)[a-z_-]*((client|peer).urls|cert.file|certs.dir|auto.tls)" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote $namespace }}
  labels: {{- include "conclave.labels" . | nindent 4 }}
  annotations: {{ toJson $service.annotations }}
spec:
  type: {{ $service.type }}
  selector: {{- include "conclave.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    {{- if $zookeeper }}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  namespace: {{ quote $namespace }}
  labels: {{- include "conclave.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Pods become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "conclave.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
    {{- if $zookeeper }}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote $namespace }}
  labels: {{- include "conclave.labels" . | nindent 4 }}
spec:
  replicas: {{ $isReplica | ternary $.Values.readReplicas.count $.Values.size | int }}
  serviceName: {{ $name }}-peers
  # A member is ready only with a quorum, so a pod cannot wait for the previous one.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "conclave.selector" . | nindent 6 }}
  template:
    metadata: {{- include "conclave.podMetadata" . | nindent 6 }}
    spec:
      {{- include "conclave.pod" $ | nindent 6 }}
      # Kubernetes would keep the previous account if this field were removed.
      serviceAccountName: {{ empty $restores | ternary "default" (include "conclave.backupAccount" $) | quote }}
      affinity:
        podAntiAffinity:
          {{- $peers := dict "matchLabels" (include "conclave.selector" . | fromYaml) | toJson }}
          {{- if eq $.Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $peers }}}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {{ $peers }}}
            - weight: 50
              podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {{ $peers }}}
      {{- with $.Values.zoneSpread }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ eq . "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {{ $peers }}
      {{- end }}
      containers:
        - name: conclave
          {{- include "conclave.container" $ | nindent 10 }}
          command: [conclave]
          args:
            - --data-dir=/var/lib/conclave/{{ default "data" $.Values.storage.directory }}
            - --join={{ $cluster }}-peers.{{ $domain }}
            - --advertise-host=$(POD_NAME).{{ $name }}-peers.{{ $domain }}
            # Stale DNS can lead to a pod of another release that has the same certificates.
            - --initial-cluster-token={{ $cluster }}.{{ $namespace }}
            # [::] accepts IPv4 and IPv6, and only IPv4 if the kernel has no IPv6.
            {{- if not $hasOwnUrls }}
            - --listen-client-urls={{ $scheme }}://[::]:2379
            - --listen-peer-urls={{ $scheme }}://[::]:2380
            {{- end }}
            - --listen-metrics-urls=http://[::]:2381
            {{- if $zookeeper }}
            - --listen-zookeeper-urls={{ $scheme }}://[::]:2181
            {{- end }}
            {{- if $isReplica }}
            - --replica
            {{- else }}
            - --bootstrap-member={{ $.Values.bootstrap.allowed | ternary (printf "%s-%d" $cluster (int $.Values.bootstrap.member)) "none" }}
            {{- if and (gt (int $.Values.readReplicas.count) 8) (not (contains "_MAX_REPLICAS" (toJson $.Values.extraEnv))) }}
            - --max-replicas=32
            {{- end }}
            {{- end }}
            {{- if and $.Values.bootstrap.recover (not $isReplica) }}
            - --recover={{ $.Values.bootstrap.recover }}
            {{- end }}
            {{- if $restores }}
            - {{ printf "--bootstrap-from=%s" $.Values.bootstrap.from | quote }}
            {{- with $.Values.bootstrap.time }}
            - {{ printf "--bootstrap-time=%s" . | quote }}
            {{- end }}
            {{- with $.Values.bootstrap.revision }}
            - --bootstrap-revision={{ int64 . }}
            {{- end }}
            {{- end }}
            {{- include "conclave.tlsArgs" $ | nindent 12 }}
            # With --certs-dir, the server also puts these names into its certificate.
            {{- $hosts := prepend (default list $.Values.tls.extraHosts) (include "conclave.hosts" (list $ $name)) }}
            - {{ join "," $hosts | printf "--console-hosts=%s" | quote }}
            {{- range $.Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if not $isReplica }}
            - name: ETCD_CLUSTER_SIZE
              valueFrom: {configMapKeyRef: {name: {{ $cluster }}, key: size}}
            {{- end }}
            {{- range $.Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- if and $restores $.Values.backup.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote $.Values.backup.credentialsSecret }}}
          {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
            {{- if $zookeeper }}
            - {name: zookeeper, containerPort: 2181}
            {{- end }}
          # /livez does not depend on a quorum. The startup probe allows 30 minutes for replaying the log.
          startupProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 2, timeoutSeconds: 15, failureThreshold: 900}
          livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 15, failureThreshold: 8}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 3}
          resources: {{ $isReplica | ternary $.Values.readReplicas.resources $.Values.resources | toJson }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            {{- if $.Values.tls.enabled }}
            - {name: certs, mountPath: /etc/conclave/certs, readOnly: true}
            {{- end }}
            {{- if $mountsBackup }}
            - {name: backup, mountPath: /backup, readOnly: true}
            {{- end }}
            {{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- if $.Values.tls.enabled }}
        - name: certs
          secret: {secretName: {{ include "conclave.memberSecret" $ | quote }}, defaultMode: 288}  # 0440
        {{- end }}
        {{- if $mountsBackup }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote $.Values.backup.existingClaim }}, readOnly: true}
        {{- end }}
        {{- range $.Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.storage.size }}}
{{- end }}
