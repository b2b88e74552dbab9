"""The clients that share the cluster. All but the workloads live for the whole run, and are never restarted."""
