title: a transfer in two separate writes (C++)
jobs: 12  # the command reads only its own cluster
programs:
  bank: {command: [conclave-gallery, no-transaction], copies: 3}
properties:
- command: {run: [python3, -B, "{directory}/audit_bank.py"]}
