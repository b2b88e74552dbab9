"""The backup agent on a real volume that fills up, is unmounted, and is replaced by an empty one. It needs a mount namespace."""

import os
import subprocess
from pathlib import Path

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until

from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, timelines
from e2e.support.sandbox import run_with_own_mounts
from e2e.support.settings import SERVER


def mount(volume: str) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "archive", volume], check=True)


def exercise(cluster: Cluster, store: rpc.Connection, volume: str) -> None:
    def expect_keys(count: int) -> None:
        assert f" {count} keys" in backup("restore", volume, f"--output={cluster.directory}/{count}.db")

    with Agent(volume, cluster.endpoints, "--snapshot-every=1s") as agent:
        wait_until(lambda: agent.log().count("verified the snapshot") >= 3, HANG_LIMIT_S, "three snapshots")
        agent.stop()
    space = os.statvfs(volume)
    Path(volume, "other").write_bytes(bytes(space.f_bavail * space.f_frsize))
    assert os.statvfs(volume).f_bavail == 0
    assert "choose a --temp-dir" in backup("verify", volume, f"--temp-dir={volume}", status=1)
    store.call("KV.Put", key=b"while full", value=b"v")
    with Agent(volume, cluster.endpoints, "--keep=1s", "--interval=1s") as agent:
        agent.wait_above("archived_revision", 1)
        Path(volume, "other").unlink()
        wait_until(lambda: "pruned" in agent.log() and len(timelines(volume)[0]["snapshots"]) == 1, HANG_LIMIT_S, "pruning")
        expect_keys(1)
        backup("verify", volume)

        subprocess.run(["umount", "--lazy", volume], check=True)
        store.call("KV.Put", key=b"while unmounted", value=b"v")
        wait_until(lambda: "is no longer mounted" in agent.log(), HANG_LIMIT_S, "the error")
        assert agent.metrics()["archived_revision"] == 2
        mount(volume)
        wait_until(lambda: any(each["restorable"] and each["last_revision"] == 3 for each in timelines(volume)), HANG_LIMIT_S, "a new snapshot")
        expect_keys(2)


def mount_and_exercise() -> None:
    with Cluster(Binary.of(SERVER)) as cluster, rpc.Connection(cluster.endpoints[0]) as store:
        volume = f"{cluster.directory}/volume"
        os.mkdir(volume)
        mount(volume)
        try:
            exercise(cluster, store, volume)
        finally:
            subprocess.run(["umount", "--lazy", volume], check=False)


def main() -> int:
    return run_with_own_mounts("backup_volume", __name__, mount_and_exercise)
