# Three copies of the service share one ledger. After the build, run this in the same folder:
#
#   PATH=$PWD/build:$PATH conclave-chaos run --scenario chaos.yaml
title: a replaced leader cannot write to the ledger
jobs: 12  # the command reads only the files of its own cluster
programs:
  ledger:
    command: [ledger, "{name}", "{data-dir:ledger-1}/ledger.db", "{data-dir}/settings"]
    copies: 3
    restart: true
properties:
- one-leader: {key: ledger/writer}
- recovers: {key: ledger/writer, within: 15s}
- command: {run: [python3, "{directory}/check_ledger.py", "{data-dir:ledger-1}/ledger.db"]}
