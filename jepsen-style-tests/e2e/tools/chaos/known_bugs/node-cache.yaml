# tikv/pd 11033: after a compaction, a cache must also drop the keys that were deleted meanwhile. The twin replaces its entries instead of merging.
title: a cache that merges its reload
programs:
  cache: {command: [node, "{directory}/services.js", cache], copies: 2}
  routes: {command: go-services churn, faults: false}
properties:
- cache: {program: cache, prefix: routes/, within: 15s}
