title: a retry that queues an order twice (Python, kazoo)
zookeeper: true
programs:
  shop: {command: [/usr/bin/python3, -B, "{directory}/zookeeper_duplicate_create.py"], copies: 2}
properties:
- at-most-once: {prefix: zk/orders/, id: 'order (\S+)'}
