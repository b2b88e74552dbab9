"""conclave-chaos and conclave-chaos-clients against real clusters."""
