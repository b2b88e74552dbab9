"""Certificates, files and clients that work with etcd, tested against one member. connections.py calls these checks."""

import os
import pathlib
import re
import subprocess

from cluster import HANG_LIMIT_S, Binary, Cluster, Pair, Tls
from cluster.ports import reserve_ports
from cluster.waiting import ETCDCTL_HANG_LIMITS, wait_until


def run(*command: str, stdin: bytes = b"") -> tuple[int, str]:
    """Returns the exit status, and stdout followed by stderr."""
    environment = {name: value for name, value in os.environ.items() if name != "GRPC_VERBOSITY"}
    done = subprocess.run(command, input=stdin, capture_output=True, timeout=HANG_LIMIT_S, env=environment, check=False)
    return done.returncode, (done.stdout + done.stderr).decode(errors="replace")


def output_of(*command: str, stdin: bytes = b"") -> str:
    status, output = run(*command, stdin=stdin)
    assert status == 0, f"{command}: {output}"
    return output


def issue(directory: str, name: str, subject: str, issuer: Pair | None, is_ca: bool = False) -> Pair:
    pair = Pair(f"{directory}/{name}.crt", f"{directory}/{name}.key")
    output_of(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-days",
        "2",
        "-subj",
        subject,
        "-keyout",
        pair.key,
        "-out",
        pair.cert,
        *(("-CA", issuer.cert, "-CAkey", issuer.key) if issuer else ()),
        *(() if is_ca else ("-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1")),
    )
    return pair


def saved_on_windows(path: str) -> str:
    """Returns a copy with a byte-order mark, CRLF and a key label that OpenSSL does not know."""
    text = pathlib.Path(path).read_text(encoding="ascii").replace("PRIVATE KEY", "ECDSA PRIVATE KEY")
    pathlib.Path(f"{path}.win").write_bytes(text.replace("\n", "\r\n").encode("utf-8-sig"))
    return f"{path}.win"


def flags_of(ca_file: str, pair: Pair) -> list[str]:
    return ["--cacert", ca_file, "--cert", pair.cert, "--key", pair.key]


def tools_trust_an_intermediate(ctl: str, bench: str, address: str, intermediate: str, client: Pair) -> None:
    files = flags_of(saved_on_windows(intermediate), Pair(saved_on_windows(client.cert), saved_on_windows(client.key)))
    # top waits one second for each member, whatever the timeouts are.
    top = (ctl, "--endpoints", f"https://{address}", *files, *ETCDCTL_HANG_LIMITS, "top")
    wait_until(lambda: re.search(r"^m0 +\S+ +\d", run(*top)[1], re.MULTILINE), HANG_LIMIT_S, "top to show the member's figures")
    output_of(bench, "--endpoints", address, *files, "--ops", "10")


def rejections_name_the_cause(ctl: str, url: str, tls: Tls, untrusted: Pair) -> None:
    for flags, cause in (
        (["--cacert", tls.authority], "a client certificate, and none is configured"),
        (flags_of(tls.authority, untrusted), "rejected the client certificate"),
    ):
        # The command retries until its timeout, so the timeout grows until an attempt has finished within it.
        for seconds in (0.5, 2, 8, 32):
            status, output = run(ctl, "--endpoints", url, *flags, f"--command-timeout={seconds}s", "get", "k")
            assert status != 0 and len(output.splitlines()) == 1, output
            if cause in output:
                break
        assert cause in output, output


def http_ports_serve_no_grpc(ctl: str, urls: list[str], tls: Tls) -> None:
    files = flags_of(tls.authority, tls.client)
    for url in urls:
        assert "true" in output_of("curl", "-sSf", *files, f"{url}/health")
        assert "revision" in output_of("curl", "-sSf", *files, "-d", '{"key":"aw=="}', f"{url}/v3/kv/range")
        status, output = run(ctl, "--endpoints", url, *files, "--command-timeout=1s", "put", "k", "v")
        assert status != 0, f"{url} serves gRPC: {output}"
    assert run("curl", "-sSf", "--cacert", tls.authority, f"{urls[1]}/health")[0] != 0, "served without a certificate"


def both_protocols_get_http2(url: str, tls: Tls) -> None:
    """curl offers h2 and http/1.1, as proxies do."""
    curl = ["curl", "-sS", "-i", "--http2", *flags_of(tls.authority, tls.client)]
    call = output_of(*curl, "-H", "content-type: application/grpc", "--data-binary", "@-", f"{url}/etcdserverpb.KV/Range", stdin=b"\0\0\0\0\3\n\1k")
    assert "grpc-status: 0" in call, call
    for request, expected in (
        ([f"{url}/health"], '"health":"true"'),
        ([f"{url}/metrics"], "etcd_server_has_leader 1"),
        (["-d", '{"key":"aw=="}', f"{url}/v3/kv/range"], "revision"),
    ):
        page = output_of(*curl, *request)
        assert page.startswith("HTTP/2 200") and expected in page, page


def last_common_name_is_the_user(ctl: str, url: str, tls: Tls, root_then_app: Pair) -> None:
    def command(pair: Pair, line: str) -> list[str]:
        return [ctl, "--endpoints", url, *flags_of(tls.authority, pair), *ETCDCTL_HANG_LIMITS, *line.split()]

    for line in ("user add root:pw", "user add app:pw", "role add app", "role grant-permission app readwrite own", "user grant-role app app", "auth enable"):
        output_of(*command(tls.client, line))
    output_of(*command(root_then_app, "put own 1"))
    assert "permission denied" in run(*command(root_then_app, "put other 1"))[1]


def missing_peer_client_certificate_stops_the_start(server: str, tls: Tls, directory: str) -> None:
    peer = "https://127.0.0.1:0"
    status, output = run(
        server,
        f"--data-dir={directory}/data",
        "--listen-client-urls=http://127.0.0.1:0",
        "--advertise-client-urls=http://127.0.0.1:1",
        f"--listen-peer-urls={peer}",
        f"--peer-cert-file={tls.own.cert}",
        f"--peer-key-file={tls.own.key}",
        f"--peer-client-cert-file={directory}/absent.crt",
        f"--peer-client-key-file={directory}/absent.key",
    )
    assert status != 0 and "--peer-client-cert-file" in output and "absent.crt" in output, output


def check_interoperation(server: str, ctl: str, bench: str, directory: str) -> None:
    root = issue(directory, "root", "/CN=root", None, is_ca=True)
    intermediate = issue(directory, "intermediate", "/CN=intermediate", root, is_ca=True)
    bundle = pathlib.Path(directory, "bundle.crt")
    bundle.write_bytes(pathlib.Path(root.cert).read_bytes() + pathlib.Path(intermediate.cert).read_bytes())
    tls = Tls(str(bundle), issue(directory, "server", "/CN=server", intermediate), issue(directory, "client", "/CN=client", intermediate), peers=False)
    ports = reserve_ports(2)
    http_urls = [f"http://127.0.0.1:{ports[0].number}", f"https://127.0.0.1:{ports[1].number}"]
    flags = ("--bcrypt-cost=4", "--listen-client-http-urls=" + ",".join(http_urls))
    with Cluster(Binary.of(server), flags=flags, tls=tls) as cluster:
        member = cluster.members[0]
        assert "without a client certificate" in pathlib.Path(member.log_path).read_text(encoding="utf-8")
        tools_trust_an_intermediate(ctl, bench, member.client_address, intermediate.cert, tls.client)
        rejections_name_the_cause(ctl, member.client_url, tls, issue(directory, "untrusted", "/CN=untrusted", None))
        http_ports_serve_no_grpc(ctl, http_urls, tls)
        both_protocols_get_http2(member.client_url, tls)
        last_common_name_is_the_user(ctl, member.client_url, tls, issue(directory, "app", "/CN=root/CN=app", intermediate))
        assert member.terminate() == 0
    for port in ports:
        port.release()
    missing_peer_client_certificate_stops_the_start(server, tls, directory)
    print("certificates, files and clients that work with etcd work here", flush=True)
