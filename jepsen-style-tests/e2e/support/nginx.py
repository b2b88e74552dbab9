"""Configures and runs a real nginx on loopback, with all of its files in one folder."""

import contextlib
import os
import socket
import subprocess
import tempfile
from collections.abc import Iterator

from cluster import HANG_LIMIT_S, wait_until
from cluster.ports import reserve_ports

# "/" and "/conclave/" are nginx's defaults: HTTP/1.0, a rewritten Host, and no WebSockets.
# "/sockets/" is the configuration in docs/guides/console.md. "/buffered/" also holds back streams.
PROXY_LOCATIONS = """\
    location / { proxy_pass MEMBER; }
    location /conclave/ { proxy_pass MEMBER/; }
    location /buffered/ { proxy_pass MEMBER/; proxy_ignore_headers X-Accel-Buffering; }
    location /sockets/ {
      proxy_pass MEMBER/;
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection $http_connection;
      client_max_body_size 3m;
    }
"""


def nginx_configuration(port: int, locations: str, log_level: str) -> str:
    """Returns a configuration with one server, which stays in the foreground and logs to standard error."""
    return f"""\
daemon off;
pid nginx.pid;
error_log stderr {log_level};
events {{}}
http {{
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  server {{
    listen 127.0.0.1:{port};
{locations}  }}
}}
"""


def nginx_command(folder: str) -> list[str]:
    """Returns the command that runs nginx in the folder. The caller adds `-c FILE`."""
    return ["/usr/sbin/nginx", "-p", folder, "-e", "stderr"]


@contextlib.contextmanager
def nginx_before(member_url: str) -> Iterator[int]:
    """Yields the port of an nginx that forwards to the member."""
    with contextlib.ExitStack() as stack:
        port = reserve_ports(1)[0]
        stack.callback(port.release)
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="conclave-test-nginx-"))
        path = os.path.join(folder, "nginx.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(nginx_configuration(port.number, PROXY_LOCATIONS.replace("MEMBER", member_url), "crit"))
        command = ["setpriv", "--pdeathsig", "KILL", "--", *nginx_command(folder), "-g", "master_process off;", "-c", path]
        process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL))
        stack.callback(process.kill)

        def listens() -> bool:
            assert process.poll() is None, "nginx has exited"
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port.number)) == 0

        wait_until(listens, HANG_LIMIT_S, "nginx listens")
        yield port.number
