title: a transfer in two separate writes (C++)
programs:
  bank: {command: [conclave-gallery, no-transaction], copies: 3}
properties:
- command: {run: [python3, -B, "{directory}/audit_bank.py"]}
