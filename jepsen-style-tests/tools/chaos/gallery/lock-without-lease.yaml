title: a lock that outlives its holder (Python)
programs:
  reporter: {command: [python3, -B, "{directory}/lock_without_lease.py"], copies: 3}
properties:
- one-leader: {key: reports/latest, token: 'by (\d+)', lease: 3s}
- recovers: {key: reports/latest, within: 5s}
