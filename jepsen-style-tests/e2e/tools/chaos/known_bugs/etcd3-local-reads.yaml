# patroni/patroni 713: a leader on a partitioned member trusts stale reads of its key. The twin leads only after a recent renewal of its lease.
title: a leader that trusts serializable reads
programs:
  node: {command: [/usr/bin/python3, "{directory}/etcd_services.py", local-reads, "{port:http}"], copies: 2}
properties:
- leader-probe: {program: node, run: "curl -sf --noproxy * 127.0.0.1:{port:http}", every: 0.5s, within: 15s}
