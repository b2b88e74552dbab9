"""The programs under test and the options that all tests share. The runner sets the variables before it imports a test."""

import os

from e2e import DEFAULT_BIN

BIN = os.environ.get("E2E_BIN", str(DEFAULT_BIN))
BUILD = os.path.dirname(BIN)
# True if the machine is idle, so that a test may also check latencies.
TIMING = os.environ.get("E2E_TIMING") == "1"

SERVER = os.environ.get("E2E_SERVER") or f"{BIN}/conclave"
BENCH = f"{BIN}/conclave-bench"
CHAOS = f"{BIN}/conclave-chaos"
CHAOS_CLIENTS = f"{BIN}/conclave-chaos-clients"
CTL = f"{BIN}/conclavectl"
DRIVER = f"{BIN}/conclave-client-driver"
EXAMPLES = f"{BIN}/examples"
FAULTS_LIBRARY = f"{BIN}/libconclave_faults.so"
SCHEMA_JUDGE = f"{BIN}/conclave-schema-judge"
