# go-kratos/kratos 3883: after five failed attempts, a service never registers again. The twin retries without a limit.
title: a registration with limited retries
programs:
  service: {command: go-services registry, copies: 2}
properties:
- registry: {program: service, prefix: services/, within: 20s}
