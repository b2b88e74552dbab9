#!/usr/bin/python3
"""Watchers, observers and caches of the client library in a real process: through a restore of the cluster, and on a server
that allows few streams, as a proxy does.

    following.py --server build/dev/bin/conclave --ctl build/dev/bin/conclavectl --driver build/dev/bin/conclave-client-driver
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.client.services.recipes import Driver


def run_ctl(options: argparse.Namespace, cluster: Cluster, *arguments: str) -> None:
    limits = [f"--command-timeout={HANG_LIMIT_S}s", f"--dial-timeout={HANG_LIMIT_S}s"]
    subprocess.run([options.ctl, "--endpoints", cluster.endpoints[0], *limits, *arguments], check=True, capture_output=True)


def wait_for_view(driver: Driver, wanted: str) -> None:
    """Blocks until the watcher, the cache, the observer and the watcher from a revision show these four words."""
    views = []

    def shown() -> bool:
        driver.say("show")
        views.append(" ".join(driver.line("sees")[1:]))
        return views[-1] == wanted
    try:
        wait_until(shown, HANG_LIMIT_S, wanted)
    finally:
        print(f"the client sees: {views[-1]}", flush=True)


def restore(options: argparse.Namespace, new_token: bool) -> None:
    """The cluster loses its newest writes. With a new token it has another ID and a higher revision than the lost one."""
    with Cluster(Binary.of(options.server), steady=True) as cluster:
        member = cluster.members[0]
        backup = os.path.join(cluster.directory, "backup")
        run_ctl(options, cluster, "put", "mode", "saved")
        run_ctl(options, cluster, "snapshot", "save", backup)
        with Driver(options.driver, cluster, "follow") as driver:
            wait_for_view(driver, "saved saved none saved")
            run_ctl(options, cluster, "put", "mode", "lost")
            run_ctl(options, cluster, "put", "leader/1", "lost")
            wait_for_view(driver, "lost lost lost lost")

            member.kill()
            shutil.rmtree(member.data_dir)
            if new_token:
                member.cluster_flags = [flag + "-new" if "cluster-token" in flag else flag for flag in member.cluster_flags]
            identity = [flag for flag in member.cluster_flags if flag.startswith(("--initial-cluster=", "--initial-cluster-token="))]
            run_ctl(options, cluster, "snapshot", "restore", backup, f"--name={member.name}", f"--data-dir={member.data_dir}",
                    f"--initial-advertise-peer-urls={member.peer_url}", *identity)
            driver.signal(signal.SIGSTOP)
            member.start()
            member.wait_healthy()
            for _ in range(5 if new_token else 0):
                run_ctl(options, cluster, "put", "other", "value")
            driver.signal(signal.SIGCONT)
            wait_for_view(driver, "saved saved none OUT_OF_RANGE")
            run_ctl(options, cluster, "put", "mode", "new")
            run_ctl(options, cluster, "put", "leader/2", "new")
            wait_for_view(driver, "new new new OUT_OF_RANGE")


def few_streams(options: argparse.Namespace) -> None:
    """200 watchers and 50 sessions fit in the 8 streams that the server allows."""
    with Cluster(Binary.of(options.server), flags=("--max-concurrent-streams=8",), steady=True) as cluster, \
            Driver(options.driver, cluster, "crowd") as driver:
        assert driver.line("crowd")[1:] == ["heard", "200", "renewed", "50"]
    print("200 watchers and 50 sessions work on 8 streams", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description="Watchers, observers and caches in a real process.")
    for program in ("server", "ctl", "driver"):
        parser.add_argument(f"--{program}", required=True)
    options = parser.parse_args()
    restore(options, new_token=False)
    restore(options, new_token=True)
    few_streams(options)


if __name__ == "__main__":
    main()
