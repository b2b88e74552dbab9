title: a leader whose writes are not fenced (C++)
programs:
  worker: {command: [conclave-gallery, unfenced-write], copies: 3}
properties:
- one-leader: {key: jobs/progress, token: 'by (\d+)'}
- recovers: {key: jobs/progress, within: 5s}
