# Prometheus alerts for `conclavectl backup run --listen-metrics`: see docs/reference/backup.md.
# Load this file only if you run the agent, because the first alert fires without one.
# increase() misses what a process counts before its first scrape, so the whole count applies if the process started within the range.
groups:
  - name: conclave-backup
    rules:
      # `up` of the agents. In a job with another name, a target counts from its first answer.
      - record: conclave:backup_up
        expr: >-
          up{job="conclave-backup"}
          or (up and on (job, instance) (conclave_backup_restorable_timestamp_seconds or last_over_time(conclave:backup_up[1d])))

      # An agent does not answer, service discovery has dropped a cluster's last agent, or there is no agent at all.
      - alert: ConclaveBackupAgentDown
        expr: >-
          conclave:backup_up == 0
          or (group by (job, namespace, cluster) (last_over_time(conclave:backup_up[1d])) unless on (job, namespace, cluster) conclave:backup_up)
          or on () absent(conclave_backup_restorable_timestamp_seconds)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A backup agent is not running{{ with or $labels.instance $labels.cluster }}: {{ . }}{{ end }}"
          description: "A disaster would lose all writes since the agent stopped. Start conclavectl backup run."

      - alert: ConclaveBackupBehind
        expr: time() - conclave_backup_restorable_timestamp_seconds > 60 + 2 * conclave_backup_interval_seconds
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The backup of {{ $labels.instance }} lacks recent writes"
          description: "The agent cannot reach the cluster or the archive, or has no snapshot yet. Its log names the cause."

      - alert: ConclaveBackupNotVerified
        expr: time() - conclave_backup_verified_timestamp_seconds > 2 * conclave_backup_snapshot_interval_seconds
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no recent verified snapshot"
          description: "Restores take longer, and the archive is not pruned. Check the agent's log and the space in its --temp-dir."

      - alert: ConclaveBackupDamaged
        expr: >-
          increase(conclave_backup_verification_failures_total[2h]) > 0
          or (conclave_backup_verification_failures_total > 0 and on (job, instance) time() - conclave_backup_start_timestamp_seconds < 7200)
        labels: {severity: critical}
        annotations:
          summary: "The archive of {{ $labels.instance }} has a missing or corrupt object"
          description: "Run conclavectl backup verify to name it. The agent saves a new snapshot within an hour."

      - alert: ConclaveBackupGap
        expr: >-
          increase(conclave_backup_gaps_total[1h]) > 0
          or (conclave_backup_gaps_total > 0 and on (job, instance) time() - conclave_backup_start_timestamp_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The cluster compacted revisions before {{ $labels.instance }} archived them"
          description: "These revisions cannot be restored. Keep more history with --auto-compaction-retention."
