# microsoft/etcd3 158: a campaign that has lost its lease still wins, so several copies lead. The twin exits on an error or a missed turn.
title: the election of npm's etcd3
programs:
  worker: {command: [node, "{directory}/election.js", "{port:http}"], copies: 3, restart: true, ready: {line: started}}
properties:
# The library reports the loss of a lease of 5 s up to 10 s after its expiry.
- leader-probe: {program: worker, run: "curl -sf --noproxy * 127.0.0.1:{port:http}", every: 1s, overlap: 12s, within: 20s}
