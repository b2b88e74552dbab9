apiVersion: v2
name: conclave
description: A Conclave cluster that forms and heals itself, with optional read replicas and continuous backup
type: application
# The version of all of Conclave. The build reads it from here, because Helm cannot read it from another file.
version: &version "0.6.0"
appVersion: *version
kubeVersion: ">=1.27.0-0"
keywords: [etcd, raft, coordination]
