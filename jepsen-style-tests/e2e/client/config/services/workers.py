"""The application that python_servers_test.py gives to uWSGI, gunicorn and Celery. Each process logs its changes and reads to the file `events`."""

import os
import sys
import time
from collections.abc import Callable

import conclave


def log(event: str) -> None:
    with open("events", "a") as events:
        events.write(f"{event} in {os.getpid()}\n")


settings = conclave.config("checkout", instance="host", cache_dir="cache", on_change=lambda _, new: log(f"change to {new}"))
if settings.value == "fails to load":
    raise ValueError(settings.value)
log(f"load with {len(os.listdir('/proc/self/task'))} threads")


def read() -> str:
    value, stale = settings.value, settings.stale
    if value == "fatal":
        os.abort()
    log(f"read of {value}")
    return "stale" if stale else str(value)


def application(environ: dict[str, str], start_response: Callable[..., object]) -> list[bytes]:
    answer = read()
    if environ["PATH_INFO"] == "/hang":
        log("hang")
        time.sleep(999)
    if environ["PATH_INFO"] == "/raise":
        raise ValueError("a request fails")
    start_response("200 OK", [])
    return [answer.encode()]


def job() -> None:
    log(f"job with {read()}")


if "celery" in sys.modules:
    app = sys.modules["celery"].Celery(broker="filesystem://", broker_transport_options={"data_folder_in": "tasks", "data_folder_out": "tasks"})
    app.task(name="job")(job)
