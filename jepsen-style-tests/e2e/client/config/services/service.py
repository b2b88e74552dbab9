"""A web service that answers with its setting `mode`, and fails 5 s after it gets "sick" or "crash": service.py PORT"""

import http.server
import sys
import time

import conclave

loaded = time.monotonic()


def changed(_old: object, _new: object) -> None:
    global loaded
    loaded = time.monotonic()


def is_due(mode: str) -> bool:
    return time.monotonic() - loaded > 5 and settings.value["mode"] == mode


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(settings.value["mode"].encode())


with conclave.config("app.yaml", instance=sys.argv[1], cache_dir="cache", on_change=changed, health=lambda: not is_due("sick")) as settings:
    server = http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
    while not is_due("crash"):
        server.handle_request()
    sys.exit(1)
