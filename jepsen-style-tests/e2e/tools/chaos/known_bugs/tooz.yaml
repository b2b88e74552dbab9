# An update is lost only if the lock expires between the read and the write, while the counter's own session lives. The twin uses a compare-and-swap.
title: a counter under a tooz lock
programs:
  counter: {command: [/usr/bin/python3, "{directory}/counter.py", "{zookeeper}"], copies: 2, restart: true}
properties:
- no-lost-update: {key: zk/counter}
