title: a process that exits at the first error (Python)
programs:
  monitor: {command: [python3, -B, "{directory}/unhandled_error.py"], copies: 2}
properties:
- recovers: {key: heartbeat, within: 5s}
