title: a leader that ignores the expiry of its session (Python, kazoo)
zookeeper: true
programs:
  worker: {command: [/usr/bin/python3, -B, "{directory}/zookeeper_ignored_expiry.py"], copies: 3}
properties:
- one-leader: {key: zk/jobs/progress, token: 'by (\d+)'}
- recovers: {key: zk/jobs/progress, within: 10s}
