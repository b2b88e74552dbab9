title: a watch that does not resume at its last revision (Python)
programs:
  router: {command: [python3, -B, "{directory}/watch_without_revision.py"], copies: 2}
  operator: {command: [python3, -B, "{directory}/routes.py"]}
properties:
- cache: {program: router, prefix: routes/, within: 5s}
