"""The application that servers_test.py gives to gunicorn and Celery. Each worker campaigns, unless it runs under `elect run`.

A job lasts while the file `busy` exists. It appends lines of `TOKEN NODE PID works` to the file `journal`, and one with `done` at its end.
"""

import asyncio
import os
import sys
import time

import conclave

FENCE = os.environ.get("CONCLAVE_FENCE")


def job(lead=None):
    def note(event):
        with open("journal", "a") as journal:
            journal.write(f"{lead.token if lead else FENCE.split('@')[1]} {os.environ['NODE']} {os.getpid()} {event}\n")

    while os.path.exists("busy"):
        note("works")
        time.sleep(0.05)
        if lead:
            lead.put("progress", "1")
    note("done")


def work(lead):
    while not lead.wait(0.05):
        if os.path.exists("busy"):
            job(lead)


def wsgi(_environment, start_response):
    job()
    start_response("200 OK", [("Content-Length", "0")])
    return []


async def asgi(scope, receive, send):
    if scope["type"] == "http":
        await asyncio.to_thread(job)
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})
    elif not FENCE:
        # uvicorn exits by a signal, which skips atexit.
        await receive()
        await send({"type": "lifespan.startup.complete"})
        await receive()
        await asyncio.to_thread(candidate.stop)
        await send({"type": "lifespan.shutdown.complete"})


if "celery" in sys.modules:
    app = sys.modules["celery"].Celery(broker="filesystem://", broker_transport_options={"data_folder_in": "tasks", "data_folder_out": "tasks"})
    app.task(name="job")(job)
elif not FENCE:
    candidate = conclave.lead(os.environ["ELECTION"], ttl=int(os.environ["TTL_MS"]) / 1000, fast_failover=True).start(work)
