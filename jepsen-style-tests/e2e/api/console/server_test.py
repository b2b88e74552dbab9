"""Checks which pages a real member accepts: under its own names, behind nginx, and with --console=read-only."""

import base64
import contextlib
import http.client
import json
import pathlib
import subprocess
import tempfile

import grpc

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster
from e2e.support.nginx import nginx_before
from e2e.support.settings import SERVER

KEY = {"key": base64.b64encode(b"k").decode()}
CONSOLE = {"Conclave-Console": "1"}


def connect(port):
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=HANG_LIMIT_S))


def ask(port, method, path, headers):
    with connect(port) as connection:
        connection.request(method, path, json.dumps(KEY) if method == "POST" else None, headers)
        response = connection.getresponse()
        response.read()
        return response


def status_of_page(port, name, path="/v3/kv/put", headers=CONSOLE):
    """Returns the status of a call by a page that was loaded from this name and port."""
    return ask(port, "POST", path, {"Host": f"{name}:{port}", "Origin": f"http://{name}:{port}", **headers}).status


def own_names_work_and_others_do_not(member, proxy):
    for port in (member.client_port, proxy):
        for name in ("127.0.0.1", "localhost", "advertised.test", "certified.test", "proxy.test"):
            assert status_of_page(port, name) == 200, (port, name)
        assert status_of_page(port, "unknown.test") == 403, port
        assert ask(port, "POST", "/v3/kv/put", {"Origin": "http://localhost:1"}).status == 403, port
        assert ask(port, "GET", "/health", {"Host": "10.0.0.1:2379"}).status == 200, port


def browsers_find_the_console(member, proxy):
    response = ask(proxy, "GET", "/conclave/", {"Accept": "text/html,application/xhtml+xml"})
    assert (response.status, response.headers["Location"]) == (307, "console/"), response.headers
    assert ask(member.client_port, "GET", "/", {"Accept": "*/*"}).status == 404
    assert "http://Advertised.test:2379/console/" in pathlib.Path(member.log_path).read_text(encoding="utf-8")


def watches_stream_through_nginx(proxy):
    with connect(proxy) as connection:
        connection.request("POST", "/conclave/v3/watch", json.dumps({"create_request": KEY}))
        response = connection.getresponse()
        assert json.loads(response.readline())["result"]["created"]
        assert ask(proxy, "POST", "/v3/kv/put", {}).status == 200
        assert len(json.loads(response.readline())["result"]["events"]) == 1


def grpc_put(member, *metadata):
    with grpc.insecure_channel(member.client_address, [("grpc.enable_http_proxy", 0)]) as channel:
        try:
            channel.unary_unary("/etcdserverpb.KV/Put")(b"\x0a\x01k", timeout=HANG_LIMIT_S, metadata=metadata)
        except grpc.RpcError as error:
            return error.code()
    return grpc.StatusCode.OK


def read_only_pages_change_nothing(member, proxy):
    for port, prefix in ((member.client_port, ""), (proxy, ""), (proxy, "/conclave"), (proxy, "/sockets")):
        assert status_of_page(port, "proxy.test", f"{prefix}/v3/kv/range") == 200, prefix
        for headers in (CONSOLE, {}):
            assert status_of_page(port, "proxy.test", f"{prefix}/v3/kv/put", headers) == 403, (prefix, headers)
        assert ask(port, "POST", f"{prefix}/v3/kv/put", {}).status == 200, prefix
    page = ("origin", "https://proxy.test")
    assert grpc_put(member, page) == grpc.StatusCode.PERMISSION_DENIED
    assert grpc_put(member, page, ("sec-fetch-site", "same-origin")) == grpc.StatusCode.PERMISSION_DENIED
    # Programs and gRPC-Web proxies keep working.
    assert grpc_put(member) == grpc.StatusCode.OK
    assert grpc_put(member, page, ("sec-fetch-site", "cross-site")) == grpc.StatusCode.OK
    assert grpc_put(member, ("origin", "https://app.test")) == grpc.StatusCode.OK


def a_url_is_no_host_name(server, folder):
    done = subprocess.run(
        [server, f"--data-dir={folder}/unused", "--console-hosts=http://proxy.test"], capture_output=True, text=True, timeout=HANG_LIMIT_S, check=False
    )
    assert done.returncode != 0 and "--console-hosts: expected a host name" in done.stderr, done


def main():
    with tempfile.TemporaryDirectory() as folder:
        a_url_is_no_host_name(SERVER, folder)
        pair = Authority(f"{folder}/ca").issue(sans="DNS:certified.test")
        flags = ("--advertise-client-urls=http://Advertised.test:2379", "--console-hosts=proxy.test", f"--cert-file={pair.cert}", f"--key-file={pair.key}")
        with Cluster(Binary.of(SERVER), flags=flags) as cluster, nginx_before(cluster.members[0].client_url) as proxy:
            member = cluster.members[0]
            own_names_work_and_others_do_not(member, proxy)
            browsers_find_the_console(member, proxy)
            watches_stream_through_nginx(proxy)
            assert grpc_put(member, ("origin", "https://proxy.test")) == grpc.StatusCode.OK
    flags = ("--console=read-only", "--console-hosts=proxy.test", "--cors=https://app.test")
    with Cluster(Binary.of(SERVER), flags=flags) as cluster, nginx_before(cluster.members[0].client_url) as proxy:
        read_only_pages_change_nothing(cluster.members[0], proxy)
