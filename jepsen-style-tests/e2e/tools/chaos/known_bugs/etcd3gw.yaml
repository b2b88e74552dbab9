# dims/etcd3-gateway 13: a watch hangs without an error after its connection is lost. The twin uses python-etcd3.
title: a cache on etcd3gw
programs:
  cache: {command: [/usr/bin/python3, "{directory}/cache.py"], copies: 2, ready: {line: ^cache}}
  routes: {command: go-services routes, faults: false}
properties:
- cache: {program: cache, prefix: routes/, within: 10s}
