title: a leader that ignores the loss of its lease (Python)
programs:
  worker: {command: [python3, -B, "{directory}/ignored_lease_loss.py"], copies: 3}
properties:
- one-leader: {key: jobs/progress, token: 'by (\d+)'}
- recovers: {key: jobs/progress, within: 5s}
