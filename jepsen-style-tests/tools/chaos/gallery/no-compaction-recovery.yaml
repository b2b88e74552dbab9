title: a watch that does not recover from compaction (Python)
programs:
  router: {command: [python3, -B, "{directory}/no_compaction_recovery.py"], copies: 2}
  operator: {command: [python3, -B, "{directory}/routes.py"]}
properties:
- cache: {program: router, prefix: routes/, within: 5s}
