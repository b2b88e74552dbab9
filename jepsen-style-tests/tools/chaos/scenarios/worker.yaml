# Three copies of client/examples/worker.cc, of which exactly one is to work at any time.
#
#   PATH=build/release/bin/examples:$PATH build/release/bin/conclave-chaos run --scenario jepsen-style-tests/tools/chaos/scenarios/worker.yaml
title: a worker of which exactly one works
programs:
  worker:
    command: [worker, "{endpoints}", "{name}"]
    copies: 3
    restart: true  # it ends when the store refuses writes, as it does when a disk is full
properties:
- one-leader: {key: worker/done, token: 'by (\d+)'}
- no-lost-update: {key: worker/done}
- recovers: {key: worker/done, within: 6s}  # twice the time that a leadership outlives its process
