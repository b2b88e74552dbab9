# kragniz/python-etcd3 1107: a standby misses a deletion between its failed attempt and its watch. The twin watches from the attempt's revision.
title: a standby that watches from the current revision
programs:
  worker: {command: [/usr/bin/python3, "{directory}/etcd_services.py", standby], copies: 2}
properties:
- one-leader: {key: progress, token: 'by (\d+)'}
- recovers: {key: progress, within: 15s}
