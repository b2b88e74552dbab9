# Turns a file of kvstore/proto into the client's form of it.
s/package [a-z]+;/package conclave.wire;\n\noption optimize_for = LITE_RUNTIME;/
s/(mvccpb|authpb)\.//g
s/etcdserverpb\.([A-Za-z]+ [a-z_]+ =)/\1/g
s|kvstore/proto/|client/proto/|g
