"""conclave-chaos: load, faults and verdicts on a cluster of real processes, and on the services that use it.

`command.py` is the command line, `run.py` one run, `kinds.py` the faults that there are. docs/guides/testing-your-service.md explains it to users.
"""
