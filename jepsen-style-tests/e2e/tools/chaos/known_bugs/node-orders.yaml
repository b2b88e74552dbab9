# etcd-io/jetcd 1444: the library retries a transaction that may have been applied. npm's etcd3 does so too. The twin records each order's ID.
title: orders in the STM of npm's etcd3
programs:
  shop: {command: [node, "{directory}/services.js", orders], copies: 2}
properties:
- at-most-once: {prefix: orders/}
