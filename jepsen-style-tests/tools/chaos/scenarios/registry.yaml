# Three copies of client/examples/registry.cc, each of which is to know the addresses of all.
#
#   PATH=build/release/bin/examples:$PATH build/release/bin/conclave-chaos run --scenario jepsen-style-tests/tools/chaos/scenarios/registry.yaml
title: a registry of services
programs:
  registry:
    command: [registry, "{endpoints}", "{name}", "10.0.0.{number}:80"]
    copies: 3
    restart: true  # one that was killed finds its name taken until its session ends
properties:
- agrees:
    program: registry
    line: 'registry-1=10.0.0.1:80 .*registry-2=10.0.0.2:80 .*registry-3=10.0.0.3:80$'
    within: 6s
