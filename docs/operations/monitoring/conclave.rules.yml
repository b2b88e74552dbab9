# Alerts for Prometheus on what is Conclave's own; those that etcd publishes work beside them. docs/operations/operations.md tells how to
# load them. Where a series is etcd's too, conclave_version says whose it is.
groups:
  - name: conclave
    rules:
      - alert: ConclaveMemberFenced
        expr: conclave_fenced == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves nothing: its state is wrong or not there yet"
          description: "It is given the right state within seconds, as a rule. Its log says what it waits for (docs/operations/integrity.md)."

      - alert: ConclaveStatesDiffer
        expr: increase(conclave_divergences_found_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}, leading, has found a member whose state is not that of the majority"
          description: "The member repairs itself. Look at its memory and its disk: something has changed what was stored."

      - alert: ConclaveSnapshotsFail
        expr: increase(conclave_snapshots_receive_failed_total[30m]) > 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot catch up: it gives up one snapshot after the other"
          description: "Most often there is no room for a second state on its disk (docs/operations/operations.md)."

      - alert: ConclaveRangesRefused
        expr: rate(conclave_ranges_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses large ranges for want of memory"
          description: "Find the clients that list everything, or raise --range-memory-bytes (docs/reference/ranges.md)."

      - alert: ConclaveQuotaNearlyReached
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.85
          and on (job, instance) conclave_version
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value | humanizePercentage }} of its quota"
          description: "At 95 % the cluster accepts nothing that makes it grow. Delete keys and compact, or raise --quota-backend-bytes."

      - alert: ConclaveAppliesSlowly
        expr: >-
          etcd_server_proposals_committed_total - etcd_server_proposals_applied_total > 2500
          and on (job, instance) conclave_version
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} committed entries yet to apply"
          description: "With 5000 it refuses proposals. The disk of its store is behind (docs/internals/storage.md)."

      - alert: ConclaveHeartbeatsLate
        expr: rate(etcd_server_heartbeat_send_failures_total[5m]) > 0.2 and on (job, instance) conclave_version
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} leads and is late with its heartbeats"
          description: "Its processor is too busy, or it stands still for moments; followers may elect another leader."

      - alert: ConclaveDescriptorsNearlyUsed
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) conclave_version
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: "New clients wait when none is left. Raise LimitNOFILE, or find who leaves connections open."

      - alert: ConclaveLogLinesDropped
        expr: increase(conclave_log_lines_dropped_total[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has lost log lines, for an output of its log is too slow"

      - alert: ConclaveVersionsDiffer
        expr: count by (job) (count by (job, version) (conclave_version)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "Members of {{ $labels.job }} have run {{ $value }} versions for a day: an upgrade was left half done"
