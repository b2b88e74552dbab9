# Needs PostgreSQL's programs on the PATH, and a user other than root.
title: Patroni keeps one PostgreSQL primary
programs:
  db:
    command: patroni
    copies: 2
    restart: true
    ready: {run: "pg_isready -h 127.0.0.1 -p {port:sql} -U postgres"}
    env:
      PATRONI_CONFIGURATION: |
        scope: demo
        name: {name}
        etcd3: {hosts: "{endpoints}", use_proxies: true}
        restapi: {listen: "127.0.0.1:{port:api}", connect_address: "{address:api}"}
        watchdog: {mode: "off"}
        bootstrap: {dcs: {ttl: 20, loop_wait: 2, retry_timeout: 4}, initdb: [no-sync, data-checksums, auth: trust]}
        postgresql:
          listen: 127.0.0.1:{port:sql}
          connect_address: {address:sql}
          data_dir: {data-dir}/data
          pgpass: {data-dir}/pgpass
          use_pg_rewind: true
          authentication: {superuser: {username: postgres}, replication: {username: replicator}}
          parameters: {unix_socket_directories: "", shared_buffers: 16MB, fsync: "off", dynamic_shared_memory_type: mmap}
properties:
- leader-probe: {program: db, line: ^f$, every: 1s, overlap: 10s, within: 40s,
                 run: "psql -XAt -h 127.0.0.1 -p {port:sql} -U postgres -c 'SELECT pg_is_in_recovery()'"}
