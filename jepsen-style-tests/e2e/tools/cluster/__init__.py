"""conclave-cluster, and the preloaded library that injects faults."""
