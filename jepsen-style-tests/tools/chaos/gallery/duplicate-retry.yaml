title: a retry that places an order twice (Python)
programs:
  shop: {command: [python3, -B, "{directory}/duplicate_retry.py"], copies: 2}
properties:
- at-most-once: {prefix: orders/, id: 'order (\S+)'}
