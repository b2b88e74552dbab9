apiVersion: v2
name: conclave
description: A Conclave cluster that forms and heals itself, with optional read replicas and continuous backup
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.27.0-0"
keywords: [etcd, raft, coordination]
