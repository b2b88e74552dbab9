# etcd-io/etcd 22387: Campaign returns to a standby whose lease has expired. The twin checks its session and fences its writes.
title: the election of etcd's Go client
programs:
  worker: {command: go-services election, copies: 3}
properties:
- one-leader: {key: progress, token: 'by (\d+)'}
- recovers: {key: progress, within: 15s}
