# go-kratos/kratos 2245: after a quick restart, a service accepts the ephemeral node of its old session. The twin checks the owner.
title: a registration that trusts an existing node
programs:
  service: {command: [/usr/bin/python3, "{directory}/kazoo_services.py", register], copies: 2}
properties:
- registry: {program: service, prefix: zk/services/, within: 15s}
