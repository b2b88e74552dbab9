# Prometheus alerts for Conclave. Use them together with etcd's alerts: see docs/operations/monitoring.md.
# Rules on series that etcd also exports match conclave_version, so that they do not fire for etcd.
groups:
  - name: conclave
    rules:
      - alert: ConclaveMemberFenced
        expr: conclave_fenced == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is quarantined: its state has diverged or is missing"
          description: "It normally gets the leader's state within seconds. Check its log for the cause of the delay (docs/operations/integrity.md)."

      - alert: ConclaveStatesDiffer
        expr: increase(conclave_divergences_found_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The leader {{ $labels.instance }} found a member whose state differs from the majority's"
          description: "The member repairs itself. Check its memory and its disk, because stored data has changed."

      - alert: ConclaveSnapshotsFail
        expr: increase(conclave_snapshots_receive_failed_total[30m]) > 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot catch up: its snapshot transfers keep failing"
          description: "Usually its disk has no space for a second copy of the store (docs/operations/disks.md)."

      - alert: ConclaveRangesRefused
        expr: rate(conclave_ranges_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects large ranges because their memory budget is exhausted"
          description: "Find the clients that list all keys, or raise --range-memory-bytes (docs/operations/limits.md)."

      - alert: ConclaveQuotaNearlyReached
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.85
          and on (job, instance) conclave_version
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota the cluster rejects puts. Delete keys and compact, or raise --quota-backend-bytes."

      - alert: ConclaveAppliesSlowly
        expr: >-
          etcd_server_proposals_committed_total - etcd_server_proposals_applied_total > 2500
          and on (job, instance) conclave_version
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} committed entries yet to apply"
          description: "At 5000 it rejects proposals. The disk of its store is too slow (docs/internals/storage.md)."

      - alert: ConclaveHeartbeatsLate
        expr: rate(etcd_server_heartbeat_send_failures_total[5m]) > 0.2 and on (job, instance) conclave_version
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader {{ $labels.instance }} sends heartbeats late"
          description: "Its CPU is overloaded or the process stalls. Followers may elect another leader."

      - alert: ConclaveDescriptorsNearlyUsed
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) conclave_version
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: "New clients wait when none is left. Raise LimitNOFILE, or find the client that leaks connections."

      - alert: ConclaveCertificateExpiring
        expr: conclave_tls_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "New connections fail after that. Renew it (docs/operations/tls.md#certificate-expiry)."

      - alert: ConclaveCertificateReloadFailed
        expr: conclave_tls_reload_failed == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its TLS files, and keeps the previous ones"
          description: "It cannot restart, and misses a CA rotation. conclavectl doctor and the member's log name the file."

      - alert: ConclaveLogLinesDropped
        expr: increase(conclave_log_lines_dropped_total[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} dropped log lines because a log output is too slow"

      - alert: ConclaveVersionsDiffer
        expr: count by (job) (count by (job, version) (conclave_version)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "Members of {{ $labels.job }} have run {{ $value }} versions for a day: a rolling upgrade is unfinished"
