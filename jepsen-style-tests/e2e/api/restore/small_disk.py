"""A restore onto a disk that is too small names a size, and then succeeds on a disk of that size. It needs a mount namespace."""

import os
import re
import shutil
import subprocess

from e2e.support import rpc
from e2e.support.backup_agent import Agent
from e2e.support.joining import Node, Nodes
from e2e.support.sandbox import run_with_own_mounts

DATA_MIB = 24


def make_sources(nodes: Nodes) -> list[str]:
    (node,) = nodes.form()
    archive, snapshot, directory = (f"{nodes.directory}/{name}" for name in ("archive", "backup.db", "source"))
    with Agent(archive, nodes.endpoints) as agent, rpc.Connection(node.client_address) as store:
        agent.catch_up()
        for number in range(DATA_MIB):
            store.call("KV.Put", key=b"%d" % number, value=bytes(1 << 20))  # compressed sources are far smaller than their data
        agent.catch_up()
        agent.stop()
    for file in (snapshot, f"{snapshot}.gz"):
        nodes.ctl("snapshot", "save", file)
    node.kill()
    os.rename(node.data_dir, directory)
    return [archive, snapshot, f"{snapshot}.gz", directory]


def start_on_disk(node: Node, mebibytes: int) -> None:
    subprocess.run(["mount", "-o", f"remount,size={mebibytes}m", node.data_dir], check=True)
    node.start()


def exercise(nodes: Nodes, source: str) -> None:
    node = nodes[0]
    node.set_flag("--bootstrap-from", source)
    logged = len(node.log())
    start_on_disk(node, 8)
    assert node.wait_exited() == 1
    sizes = re.findall(r"needs up to (\d+) MiB", node.log()[logged:])
    assert len(sizes) == 1 and int(sizes[0]) < 10 * DATA_MIB, node.log()[logged:]
    start_on_disk(node, int(sizes[0]))
    node.wait_ready()
    assert len(nodes.ctl("get", "", "--prefix", "--keys-only").split()) == DATA_MIB
    node.kill()
    shutil.rmtree(f"{node.data_dir}/member")
    print(f"ok: {os.path.basename(source)} needs up to {sizes[0]} MiB", flush=True)


def mount_and_exercise() -> None:
    with Nodes(1, size=1) as nodes:
        sources = make_sources(nodes)
        os.mkdir(nodes[0].data_dir)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "data", nodes[0].data_dir], check=True)
        try:
            for source in sources:
                exercise(nodes, source)
        finally:
            subprocess.run(["umount", "--lazy", nodes[0].data_dir], check=False)


def main() -> int:
    return run_with_own_mounts("restore_small_disk", __name__, mount_and_exercise)
