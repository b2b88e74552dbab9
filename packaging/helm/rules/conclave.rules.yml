# Prometheus alerts for Conclave. See docs/operations/monitoring.md. The labels job, namespace and cluster tell clusters apart.
# Rules on series that etcd also exports match conclave_version, so that they do not fire for etcd.
# increase() misses what a process counts before its first scrape, so the whole count applies if the process started within the range.
groups:
  - name: conclave-availability
    rules:
      # `up` of Conclave's targets. In a job with another name, a target counts from its first answer as a member.
      - record: conclave:up
        expr: up{job="conclave-etcd"} or (up and on (job, instance) (conclave_version or last_over_time(conclave:up[1d])))

      # The range covers targets that service discovery has dropped, such as deleted pods.
      - alert: ConclaveClusterDown
        expr: >-
          group by (job, namespace, cluster) (last_over_time(conclave:up[1h]))
          unless on (job, namespace, cluster) conclave:up == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ or $labels.cluster $labels.job }} answers"
          description: "All nodes are down, or Prometheus cannot scrape them. Check its page of targets, and start the members."

      - alert: ConclaveNoQuorum
        expr: >-
          group by (job, namespace, cluster) (conclave:up == 1)
          unless on (job, namespace, cluster) etcd_server_has_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} has no leader, so writes and linearizable reads fail"
          description: "Start or reconnect a majority of the voters. conclavectl doctor names them (docs/operations/backup.md)."

      - alert: ConclaveMemberDown
        expr: >-
          conclave:up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start this member, read replica or spare. If you have retired it, remove it from Prometheus' targets."

      - alert: ConclaveMemberWithoutLeader
        expr: >-
          etcd_server_has_leader == 0 and on (job, instance) conclave_version
          and on (job, namespace, cluster) etcd_server_is_leader == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leader"
          description: "Check its peer port and its certificates with conclavectl doctor."

      - alert: ConclaveVotersMissing
        expr: >-
          max by (job, namespace, cluster) (
            (conclave_cluster_target_size > conclave_cluster_voters or conclave_cluster_voters) - conclave_cluster_voters_connected
            and on (job, instance) etcd_server_is_leader == 1
          ) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} lacks {{ $value }} of its voters"
          description: "Another failure may cost the quorum. Start the missing member or a new node. conclavectl status names it."

      - alert: ConclaveNodeBlocked
        expr: >-
          max by (job, namespace, cluster) (conclave_cluster_blocked_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node cannot join {{ or $labels.cluster $labels.job }} without an operator"
          description: "conclavectl doctor names the node and the remedy."

      - alert: ConclaveOtherCluster
        expr: >-
          max by (job, namespace, cluster) (conclave_cluster_occupied_addresses) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Another cluster runs at an address of {{ or $labels.cluster $labels.job }}"
          description: "Clients that use that machine read and write other data. conclavectl doctor names the address."

      - alert: ConclaveRolledBack
        expr: >-
          max by (job, namespace, cluster) (conclave_cluster_contradicted_members) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} has lost acknowledged writes, which a stopped member still has"
          description: "The disks of a majority were rolled back. conclavectl doctor names the member and the way to restore from it."

      - alert: ConclaveNodeWaiting
        expr: conclave_waiting_as_spare == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is neither a member nor a usable spare"
          description: "Its log and /readyz give the reason, such as outdated TLS files (docs/operations/membership.md)."

  # Only the leader is sure to know the current alarms.
  - name: conclave-writes
    rules:
      - alert: ConclaveNoSpace
        expr: max by (job, namespace, cluster) (conclave_alarm_nospace and on (job, instance) etcd_server_is_leader == 1) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} rejects puts and lease grants with NOSPACE"
          description: "Delete keys and compact, or free disk space. conclavectl doctor names the cause (docs/operations/troubleshooting.md)."
      - alert: ConclaveCorrupt
        expr: max by (job, namespace, cluster) (conclave_alarm_corrupt and on (job, instance) etcd_server_is_leader == 1) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} rejects all writes with CORRUPT"
          description: "Run conclavectl doctor (docs/operations/troubleshooting.md#corruption)."
      - alert: ConclaveNotFormed
        expr: max by (job, namespace, cluster) (conclave_cluster_forming and on (job, instance) etcd_server_is_leader == 1) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} serves no clients, because it has not had all its voters yet"
          description: "Start the other nodes. Their /readyz says why they wait."
      - alert: ConclaveWritesFail
        expr: >-
          sum by (job, namespace, cluster, instance) (rate(grpc_server_handled_total{grpc_method=~"Put|Txn|DeleteRange|LeaseGrant",
            grpc_code=~"Unavailable|DeadlineExceeded|Canceled|ResourceExhausted|Unknown|DataLoss"}[2m]))
          / sum by (job, namespace, cluster, instance) (rate(grpc_server_handled_total{grpc_method=~"Put|Txn|DeleteRange|LeaseGrant"}[2m])) > 0.1
          and on (job, instance) conclave_version
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the writes at {{ $labels.instance }} fail"
          description: "They time out, or exceed a rate limit or the quota, or the member is overloaded. Run conclavectl doctor."
      - alert: ConclaveWritesStuck
        expr: >-
          sum by (job, namespace, cluster) (etcd_server_proposals_pending + increase(etcd_server_proposals_failed_total[2m])) > 0
          and on (job, namespace, cluster) (changes(etcd_server_proposals_applied_total[2m]) == 0
            and on (job, instance) etcd_server_is_leader == 1 and on (job, instance) conclave_version)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.cluster $labels.job }} has a leader, but completes no write"
          description: "No majority of the voters can write to its disks. Run conclavectl doctor."
      - alert: ConclaveDiskShort
        expr: conclave_disk_short == 1 unless conclave_disk_stalled == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of disk space"
          description: "Free space before it falls behind. Puts fail when no majority has space (docs/operations/troubleshooting.md#full-disk)."
      - alert: ConclaveDiskFull
        expr: conclave_disk_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} stores no writes and serves no clients, because its disk is full"
          description: "Another failure may cost the quorum. Free space, and the member returns by itself."
      - alert: ConclaveLeaseTooLarge
        expr: max by (job, namespace, cluster) (conclave_large_leases) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A lease in {{ or $labels.cluster $labels.job }} has too many keys for the memory limit, or nearly so"
          description: "Puts of further keys on it fail. conclavectl doctor names the lease."
      - alert: ConclavePrefixNearlyFull
        expr: >-
          max by (job, namespace, cluster, protocol, prefix) (
            conclave_quota_used_keys / conclave_quota_limit_keys >= 0.8 or conclave_quota_used_bytes / conclave_quota_limit_bytes >= 0.8)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.prefix }} in {{ or $labels.cluster $labels.job }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At 100%, writes that grow it fail. Delete data there, or raise the quota (docs/operations/rate-limits.md#limit-the-space-of-a-prefix)."
      - alert: ConclaveStoreCorrupt
        expr: conclave_store_corruptions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair its corrupt data"
          description: "Requests that need this data fail. Run conclavectl doctor (docs/operations/troubleshooting.md#corruption)."
  # Only members with --listen-zookeeper-urls have these series. ConclaveNoQuorum covers a cluster without a leader.
  - name: conclave-zookeeper
    rules:
      - alert: ConclaveZooKeeperDown
        expr: >-
          max by (job, namespace, cluster) (conclave_zookeeper_serving) == 0
          and on (job, namespace, cluster) etcd_server_has_leader == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ or $labels.cluster $labels.job }} serves ZooKeeper clients"
          description: "conclavectl doctor names the cause and the remedy, such as an etcd key that begins with zk. or an unfinished upgrade."

      - alert: ConclaveZooKeeperMemberNotServing
        expr: >-
          conclave_zookeeper_serving == 0 and on (job, instance) etcd_server_has_leader == 1
          and on (job, namespace, cluster) conclave_zookeeper_serving == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no ZooKeeper clients"
          description: "Its clients use the other members. conclavectl doctor and its page /readyz/zookeeper give the reason."

      - alert: ConclaveZooKeeperClientsRejected
        expr: rate(conclave_zookeeper_connections_closed_total{reason=~"auth|limit"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps closing ZooKeeper connections with the reason {{ $labels.reason }}"
          description: "Run conclavectl doctor, and search the member's log for: rejected the ZooKeeper client."

  - name: conclave
    rules:
      - alert: ConclaveMemberFenced
        expr: conclave_fenced == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is quarantined: its state has diverged or is missing"
          description: "It normally gets the leader's state within seconds. Check its log for the cause of the delay (docs/operations/troubleshooting.md)."

      - alert: ConclaveStatesDiffer
        expr: >-
          increase(conclave_divergences_found_total[1h]) > 0
          or (conclave_divergences_found_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The leader {{ $labels.instance }} found a member whose state differs from the majority's"
          description: "The member repairs itself. Check its memory and its disk, because stored data has changed."

      - alert: ConclaveSnapshotsFail
        expr: >-
          increase(conclave_snapshots_receive_failed_total[30m]) > 3
          or (conclave_snapshots_receive_failed_total > 3 and on (job, instance) time() - process_start_time_seconds < 1800)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot catch up: its snapshot transfers keep failing"
          description: "Usually its disk has no space for a second copy of the store, or --snapshot-send-bytes-per-second is below the rate of writes. Its log has the cause."

      - alert: ConclaveRangesRefused
        expr: rate(conclave_ranges_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects large ranges because their memory budget is exhausted"
          description: "Find the clients that list all keys, or raise --range-memory-bytes (docs/reference/limits.md)."

      - alert: ConclaveQuotaNearlyReached
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.85
          and on (job, instance) conclave_version
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota the cluster rejects puts. Delete keys (znodes with a ZooKeeper client) and compact, or raise --quota-backend-bytes."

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
          description: "New connections fail after that. Renew it (docs/operations/security.md#certificate-expiry)."

      - alert: ConclaveClientCertificateExpiring
        expr: min by (job, namespace, cluster) (conclave_tls_client_expiry_timestamp_seconds) - time() < 21 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A client certificate in use at {{ or $labels.cluster $labels.job }} expires in {{ $value | humanizeDuration }}"
          description: "That client cannot connect afterwards. conclavectl doctor names it (docs/operations/security.md#certificate-expiry)."
      - alert: ConclaveCertificateReloadFailed
        expr: conclave_tls_reload_failed == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its TLS files, and keeps the previous ones"
          description: "It cannot restart, and misses a CA rotation. conclavectl doctor and the member's log name the file."

      - alert: ConclaveRolloutStuck
        expr: >-
          sum by (job, namespace, cluster) (conclave_config_rollouts{state!="running"} and on (job, instance) etcd_server_is_leader == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A rollout on {{ or $labels.cluster $labels.job }} does not advance"
          description: "It blocks other changes of its configuration. conclavectl doctor names it. Resume it or roll it back (docs/guides/rollouts.md)."
      - alert: ConclaveConfigInstancesFailing
        expr: >-
          sum by (job, namespace, cluster) (conclave_config_failed_instances and on (job, instance) etcd_server_is_leader == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} instances reject or fail with their configuration from {{ or $labels.cluster $labels.job }}"
          description: "conclavectl doctor names the configuration, and conclavectl config status shows the reasons."

      - alert: ConclaveLogLinesDropped
        expr: >-
          increase(conclave_log_lines_dropped_total[15m]) > 0
          or (conclave_log_lines_dropped_total > 0 and on (job, instance) time() - process_start_time_seconds < 900)
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} dropped log lines because a log output is too slow"

      - alert: ConclaveVersionsDiffer
        expr: count by (job, namespace, cluster) (count by (job, namespace, cluster, version) (conclave_version)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "Members of {{ $labels.job }} have run {{ $value }} versions for a day: a rolling upgrade is unfinished"
