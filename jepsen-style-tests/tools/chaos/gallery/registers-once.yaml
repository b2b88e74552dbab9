title: a registration that is not renewed after its lease expires (C++)
programs:
  node: {command: [conclave-gallery, registers-once], copies: 3}
properties:
- registry: {program: node, prefix: registry/, within: 5s}
- agrees: {program: node, line: 'registry/node-1 registry/node-2 registry/node-3$', within: 5s}
