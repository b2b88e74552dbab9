# apache/apisix 13721: after a watch times out, the cache skips to a revision that it read on another connection. The twin resumes after its last event.
title: a cache that skips ahead after an idle watch
programs:
  cache: {command: go-services idle-watch, copies: 2}
  routes: {command: go-services routes, faults: false}
properties:
- cache: {program: cache, prefix: routes/, within: 15s}
