"""Reads the metrics of a member or a backup agent."""

import contextlib
import http.client


def read_metrics(connection: http.client.HTTPConnection) -> dict[str, float]:
    """Returns the values on /metrics by series, with labels as printed, and closes the connection. Raises OSError or HTTPException."""
    assert isinstance(connection.timeout, (int, float)), "the connection needs a timeout"
    with contextlib.closing(connection):
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    return {series: float(value) for series, value in (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))}
