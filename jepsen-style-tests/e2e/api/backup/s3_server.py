"""`conclavectl backup` against MinIO on loopback, which checks every signature: a snapshot of several parts, a listing of several
pages, a prefix that needs encoding, pruning, verification and a restore.

`scripts/install-deps --full` installs MinIO into build/minio.
"""

import argparse
import contextlib
import os
import secrets
import subprocess
import sys
from collections.abc import Iterator

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.ports import reserve_ports
from e2e import REPOSITORY, SKIPPED
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, backup_environment, restore_member, timelines
from e2e.support.settings import SERVER

URL = "s3://bucket/prod é+1=2&(x)"


def put_with_curl(settings: dict[str, str], path: str) -> bool:
    """Sends an empty PUT to each URL of curl's pattern, and returns true if all succeed."""
    command = [
        "curl",
        "--disable",
        "--silent",
        "--fail",
        "--fail-early",
        "--request",
        "PUT",
        "--aws-sigv4",
        "aws:amz:us-east-1:s3",
        "--header",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        "--header",
        "Content-Length: 0",
        "--config",
        "-",
        f"{settings['AWS_ENDPOINT_URL']}/{path}",
    ]
    user = f'user = "{settings["AWS_ACCESS_KEY_ID"]}:{settings["AWS_SECRET_ACCESS_KEY"]}"'
    return subprocess.run(command, input=user, text=True, capture_output=True, env=backup_environment(), check=False).returncode == 0


@contextlib.contextmanager
def minio(program: str, directory: str) -> Iterator[dict[str, str]]:
    """Runs the server with one bucket, and yields the variables that reach it."""
    (port,) = reserve_ports(1)
    settings = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{port.number}", "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": secrets.token_hex()}
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": directory,
        "MINIO_ROOT_USER": "tester",
        "MINIO_ROOT_PASSWORD": settings["AWS_SECRET_ACCESS_KEY"],
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
        "MINIO_CALLHOME_ENABLE": "off",
    }
    command = ["setpriv", "--pdeathsig", "KILL", "--", program, "server", "--quiet", f"--address=127.0.0.1:{port.number}", f"{directory}/minio"]
    with subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as server:
        try:
            wait_until(lambda: put_with_curl(settings, "bucket"), HANG_LIMIT_S, "MinIO to create a bucket", every_s=0.3)
            yield settings
        finally:
            server.kill()
            port.release()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--minio", default=str(REPOSITORY / "build/minio/bin/minio"), metavar="PROGRAM")


def main(options: argparse.Namespace) -> int:
    if not os.path.exists(options.minio):
        print(f"SKIPPED: backup to S3: {options.minio} is missing; run scripts/install-deps --full", file=sys.stderr)
        return SKIPPED
    values = {b"key%02d" % number: os.urandom(1 << 20) for number in range(24)}
    with Cluster(Binary.of(SERVER)) as cluster, minio(options.minio, cluster.directory) as settings:
        # These sort before the archive's objects, which are therefore on the second page.
        assert put_with_curl(settings, "bucket/prod%20%C3%A9%2B1%3D2%26%28x%29/timeline-0-other[1-1000]")
        with (
            rpc.Connection(cluster.endpoints[0]) as store,
            Agent(URL, cluster.endpoints, "--interval=1s", "--snapshot-every=2s", "--keep=1s", environment=settings) as agent,
        ):
            agent.catch_up()
            for key, value in values.items():
                store.call("KV.Put", key=key, value=value)
            wait_until(lambda: timelines(URL, settings)[0]["revisions"][0]["first"] == 1 + len(values), 2 * HANG_LIMIT_S, "pruning", every_s=1)
            values[b"last"] = b"write"
            store.call("KV.Put", key=b"last", value=b"write")
            agent.catch_up()
            metrics = agent.metrics()
            agent.stop()
            assert "pruned" in agent.log() and not any(value for name, value in metrics.items() if "failures" in name), metrics
        print(backup("verify", URL, environment=settings), end="")
        print(restore_member(cluster.members[0], URL, environment=settings), end="")
        with rpc.Connection(cluster.endpoints[0]) as store:
            assert {kv.key: kv.value for kv in store.call("KV.Range", key=b"\0", range_end=b"\0").kvs} == values
        assert "SignatureDoesNotMatch" in backup("list", URL, status=1, environment=settings | {"AWS_SECRET_ACCESS_KEY": "wrong"})
        assert "NoSuchBucket" in backup("list", "s3://absent", status=1, environment=settings)
    return 0
