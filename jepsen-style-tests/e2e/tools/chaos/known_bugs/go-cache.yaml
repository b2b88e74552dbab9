# etcd-io/etcd 7593: a watch stays on a member that is partitioned from the others. The twin uses WithRequireLeader.
title: a cache on etcd's Go client
# Conclave moves such a watch after eight election timeouts, which must be too late for the property.
flags: [--election-timeout=2000]
programs:
  cache: {command: go-services cache, copies: 3, ready: {line: ^cache}}
  routes: {command: go-services routes, faults: false}
properties:
# gRPC needs 11 s to give up on a member that is paused.
- cache: {program: cache, prefix: routes/, within: 15s, minority: true}
