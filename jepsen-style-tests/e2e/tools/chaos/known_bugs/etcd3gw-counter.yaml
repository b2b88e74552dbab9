# kragniz/python-etcd3 599: the critical section also runs after the wait for the lock has timed out. The twin skips that turn.
title: a counter that ignores the timeout of its lock
programs:
  counter: {command: [/usr/bin/python3, "{directory}/etcd_services.py", counter], copies: 3}
properties:
- no-lost-update: {key: counter}
