# samuel/go-zookeeper 229: Lock leaves its node behind after a connection loss, which blocks all copies. The twin closes its session after an error.
title: a lock on go-zookeeper
programs:
  counter: {command: go-services zookeeper-lock, copies: 3}
properties:
- no-lost-update: {key: zk/counter}
- recovers: {key: zk/counter, within: 15s}
