# CURATOR-605: two consumers process a job if the first one's session expires. The twin records the result and removes the job in one transaction.
title: consumers of kazoo's LockingQueue
programs:
  consumer: {command: [/usr/bin/python3, "{directory}/kazoo_services.py", consume], copies: 2}
  producer: {command: [/usr/bin/python3, "{directory}/kazoo_services.py", produce], faults: false}
properties:
- at-most-once: {prefix: zk/results/}
