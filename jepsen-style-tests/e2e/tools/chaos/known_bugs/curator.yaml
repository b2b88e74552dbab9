# CURATOR-696: after an outage that outlasts the session, 5.6.0 leads with the node of its old session. The twin uses 5.7.1.
title: Curator's LeaderLatch
programs:
  latch:
    command: java -Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData Latch {zookeeper} {port:http}
    copies: 3
    ready: {line: with /latch/}
properties:
# A leader that was paused needs a moment to notice the loss of its session.
- leader-probe: {program: latch, run: "curl -sf --noproxy * 127.0.0.1:{port:http}/leader", every: 1s, overlap: 3s, within: 25s}
