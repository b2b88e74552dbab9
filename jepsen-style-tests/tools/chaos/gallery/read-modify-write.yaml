title: a counter that is written without a compare (C++)
programs:
  counter: {command: [conclave-gallery, read-modify-write], copies: 3}
properties:
- no-lost-update: {key: visits}
