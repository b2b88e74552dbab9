"""TLS in real processes: who is let in, etcd's tools, members that are killed, certificates that are replaced under load,
and a cluster that moves from http to https.

    python3 -m e2e tls [--replacements 100]
"""

import argparse
import dataclasses
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Member, Pair, Tls, wait_until
from cluster.ports import reserve_ports
from cluster.waiting import ETCDCTL_HANG_LIMITS
from e2e.api.tls.interoperation import check_interoperation
from e2e.support import rpc
from e2e.support.settings import BENCH, CTL, SERVER

KILLS = 3


def knock(port: int, authority: str, shown: Pair | None) -> int:
    """Connects with a certificate and asks for a page; returns the port it came from."""
    context = ssl.create_default_context(cafile=authority)
    context.set_ciphers("DEFAULT@SECLEVEL=0")  # or weak ones could not be shown
    if shown is not None:
        context.load_cert_chain(shown.cert, shown.key)
    with socket.create_connection(("127.0.0.1", port), timeout=HANG_LIMIT_S) as plain:
        own_port = plain.getsockname()[1]
        try:
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
                secure.sendall(b"GET /health HTTP/1.1\r\nHost: a\r\n\r\n")
                secure.recv(100)
        except OSError:  # refused
            pass
        return own_port


def who_is_refused(binary: Binary, directory: str) -> None:
    """Every listener refuses bad certificates, and says why in the log."""
    authority = Authority(os.path.join(directory, "refusing"))
    tls = Tls(authority.cert, authority.issue("own"), authority.issue("client"))
    revoked = authority.issue("revoked")
    bad = {
        "it has expired": authority.issue(from_days=-9, to_days=-1),
        "it is not yet valid": authority.issue(from_days=1),
        "it is revoked": revoked,
        "it is weak": authority.issue(rsa_bits=1024),
        "its key usage does not allow this purpose": authority.issue(usage="serverAuth"),
        "not signed by a trusted CA": Authority(os.path.join(directory, "other")).issue(),
        "no certificate": None,
    }
    of_another_host = authority.issue(sans="IP:10.9.8.7")
    crl = authority.revoke(revoked)
    metrics = reserve_ports(1)[0]
    flags = (
        f"--client-crl-file={crl}",
        f"--peer-crl-file={crl}",
        "--client-cert-allowed-hostname=127.0.0.1",
        f"--listen-metrics-urls=https://127.0.0.1:{metrics.number}",
    )
    with Cluster(binary, flags=flags, tls=tls) as cluster:
        member = cluster.members[0]

        def refusal(name: str, own_port: int) -> str:
            """The complete line about a connection from this port; empty if there is none yet."""
            begin = f"rejected {name} connection from 127.0.0.1:{own_port}: "
            with open(member.log_path, encoding="utf-8") as log:
                return next((line for line in log if begin in line and line.endswith("\n")), "")

        def expect_refusal(name: str, shown: Pair | None, reason: str) -> None:
            own_port = knock(listeners[name], authority.cert, shown)
            line = wait_until(lambda: refusal(name, own_port), HANG_LIMIT_S, f"{name} listener: {reason}")
            assert reason in line, f"wanted {reason}: {line}"

        listeners = {"client": member.client_port, "peer": member.peer_port, "metrics": metrics.number}
        for name, port in listeners.items():
            for reason, shown in bad.items():
                expect_refusal(name, shown, reason)
            expect_refusal(name, of_another_host, "none of its names matches the remote" if name == "peer" else "another name")
            assert not refusal(name, knock(port, authority.cert, tls.client)), f"{name} listener refuses a good one"
    metrics.release()
    print(f"{len(listeners)} listeners refuse {len(bad) + 1} bad certificates each", flush=True)


def tools(ctl: str, cluster: Cluster, tls: Tls) -> None:
    """etcdctl, curl and our own client."""
    files = ["--cacert", tls.authority, "--cert", tls.client.cert, "--key", tls.client.key]
    urls = ",".join(member.client_url for member in cluster.members)

    def run(*command: str) -> str:
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=HANG_LIMIT_S, env=os.environ | {"ETCDCTL_API": "3"}).stdout

    for tool, other in (("etcdctl", ctl), (ctl, "etcdctl")):
        run(tool, "--endpoints", urls, *files, *ETCDCTL_HANG_LIMITS, "put", "by", tool)
        assert tool in run(other, "--endpoints", urls, *files, *ETCDCTL_HANG_LIMITS, "get", "by")
    assert "true" in run("curl", "-sS", *files, f"{cluster.members[0].client_url}/health")
    assert "true" in run("curl", "-sS", "--http1.1", "--tls-max", "1.2", *files, f"{cluster.members[0].client_url}/health")
    without = subprocess.run(
        ["etcdctl", "--endpoints", urls, "--cacert", tls.authority, "--command-timeout=2s", "get", "by"],
        check=False,
        capture_output=True,
        env=os.environ | {"ETCDCTL_API": "3"},
    )
    assert without.returncode != 0, "served without a certificate"
    print("etcdctl, conclavectl and curl are served", flush=True)


def put(member: Member, key: bytes) -> None:
    with rpc.Connection(member.client_address, member.client_tls) as connection:
        connection.call_until_served("KV.Put", key=key, value=b"v")


def kill_leaders(cluster: Cluster) -> None:
    for number in range(KILLS):
        leader = cluster.leader()
        leader.kill()
        others = [member for member in cluster.members if member is not leader]
        wait_until(lambda killed=leader: cluster.leader() is not killed, HANG_LIMIT_S, "another leader")
        for member in others:
            put(member, b"killed/%d" % number)
        leader.start()
        leader.wait_healthy()
    print(f"{KILLS} leaders killed: the others go on, and they come back", flush=True)


def replace(cluster: Cluster, authority: Authority, tls: Tls, times: int) -> None:
    """The members' certificate changes again and again, while calls are made over old connections and new ones."""
    done = threading.Event()
    failures: list[str] = []
    calls = [0, 0]

    def over_old_connection(member: Member) -> None:
        with rpc.Connection(member.client_address, tls) as connection:
            while not done.is_set():
                connection.call("KV.Put", key=b"old", value=b"v")
                calls[0] += 1

    def over_new_connections(member: Member) -> None:
        while not done.is_set():
            with rpc.Connection(member.client_address, tls) as connection:
                connection.call("KV.Put", key=b"new", value=b"v")
            calls[1] += 1

    def guarded(work, member: Member) -> None:
        try:
            work(member)
        except Exception as error:  # pylint: disable=broad-except
            failures.append(f"{member.name}: {error}")

    threads = [threading.Thread(target=guarded, args=(work, member)) for work in (over_old_connection, over_new_connections) for member in cluster.members]
    for thread in threads:
        thread.start()
    try:
        for _ in range(times):
            pair = authority.issue("renewed")
            os.replace(pair.cert, tls.own.cert)
            os.replace(pair.key, tls.own.key)
            if failures:
                break
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert not failures, failures[0]
    print(f"certificates replaced {times} times: none of {calls[0]} calls over old connections and {calls[1]} over new ones failed", flush=True)


def replace_authority(ctl: str, cluster: Cluster, tls: Tls, directory: str) -> None:
    """Everybody moves to another authority, as static-clusters.md says, while a client of the C++ library watches."""
    newer = Authority(os.path.join(directory, "newer"), "newer")

    def install(file: str, *sources: str) -> None:
        text = b"".join(pathlib.Path(source).read_bytes() for source in sources)
        pathlib.Path(f"{file}.new").write_bytes(text)
        os.replace(f"{file}.new", file)

    seen = pathlib.Path(directory, "seen")

    def sees(key: str) -> bool:
        put(cluster.members[0], key.encode())
        return key in seen.read_text()

    urls = ",".join(member.client_url for member in cluster.members)
    with (
        seen.open("w") as output,
        subprocess.Popen(
            [
                ctl,
                "--endpoints",
                urls,
                "--cacert",
                tls.authority,
                "--cert",
                tls.client.cert,
                "--key",
                tls.client.key,
                *ETCDCTL_HANG_LIMITS,
                "watch",
                "--prefix",
                "moved/",
            ],
            stdout=output,
        ) as watch,
    ):
        try:
            wait_until(lambda: sees("moved/from"), HANG_LIMIT_S, "the first event")
            install(tls.authority, tls.authority, newer.cert)
            for used in (tls.own, tls.client):
                pair = newer.issue()
                install(used.cert, pair.cert)
                install(used.key, pair.key)
            install(tls.authority, newer.cert)
            for member in cluster.members:  # no connection outlives this
                assert member.terminate() == 0
                member.start()
                member.wait_healthy()
            wait_until(lambda: sees("moved/to"), HANG_LIMIT_S, "an event after the authority was replaced")
        finally:
            watch.terminate()
    print("the authority is another one, and a watch of the C++ client goes on", flush=True)


def from_http_to_https(binary: Binary, tls: Tls) -> None:
    """One member after the other gets an https URL for its peers; the cluster serves all the time."""
    with Cluster(binary, size=3, tls=dataclasses.replace(tls, clients=False, peers=False)) as cluster:
        for member in cluster.members:
            with rpc.Connection(member.client_address) as connection:
                own = next(m for m in connection.call("Cluster.MemberList").members if m.name == member.name)
                member.peer_scheme = "https"
                connection.call("Cluster.MemberUpdate", ID=own.ID, peerURLs=[member.peer_url])
            assert member.terminate() == 0
            for other in cluster.members:
                if other is not member:
                    put(other, b"while " + member.name.encode())
            member.start()
            member.wait_healthy()
            put(member, b"after " + member.name.encode())
        with rpc.Connection(cluster.members[0].client_address) as connection:
            assert all(m.peerURLs[0].startswith("https://") for m in connection.call("Cluster.MemberList").members)
    print("three members moved from http to https one after the other", flush=True)


def signed_by_members(binary: Binary, tls: Tls) -> None:
    """--peer-auto-tls needs no files; those that it makes are used again."""
    with Cluster(binary, size=3, tls=dataclasses.replace(tls, clients=False, signed_by_members=True)) as cluster:
        for member in cluster.members:
            put(member, b"signed")
        cluster.kill()
        cluster.start()
        put(cluster.members[0], b"again")
    print("members that sign their own certificates find each other", flush=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--replacements", type=int, default=100)


def main(options: argparse.Namespace) -> None:
    binary = Binary.of(SERVER)
    with tempfile.TemporaryDirectory(prefix="conclave-test-tls-") as directory:
        check_interoperation(SERVER, CTL, BENCH, directory)
        who_is_refused(binary, directory)
        authority = Authority(os.path.join(directory, "good"))
        tls = Tls(authority.cert, authority.issue("own"), authority.issue("client"))
        with Cluster(binary, size=3, tls=tls) as cluster:
            kill_leaders(cluster)
        with Cluster(binary, size=3, tls=tls, steady=True) as cluster:  # an election would fail calls
            tools(CTL, cluster, tls)
            replace(cluster, authority, tls, options.replacements)
            replace_authority(CTL, cluster, tls, directory)
        from_http_to_https(binary, tls)
        signed_by_members(binary, tls)
