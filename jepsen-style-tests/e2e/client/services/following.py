"""Watchers, observers and caches of the client library in a real process: through a restore of the cluster, and on a server
that allows few streams, as a proxy does.

    python3 -m e2e services_following
"""

import os
import shutil
import signal
import subprocess

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.ctl import restore_flags
from e2e.support.driver import Driver
from e2e.support.settings import CTL, DRIVER, SERVER


def run_ctl(cluster: Cluster, *arguments: str) -> None:
    limits = [f"--command-timeout={HANG_LIMIT_S}s", f"--dial-timeout={HANG_LIMIT_S}s"]
    subprocess.run([CTL, "--endpoints", cluster.endpoints[0], *limits, *arguments], check=True, capture_output=True)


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


def restore(new_token: bool) -> None:
    """The cluster loses its newest writes. With a new token it has another ID and a higher revision than the lost one."""
    with Cluster(Binary.of(SERVER), steady=True) as cluster:
        member = cluster.members[0]
        backup = os.path.join(cluster.directory, "backup")
        run_ctl(cluster, "put", "mode", "saved")
        run_ctl(cluster, "snapshot", "save", backup)
        with Driver(DRIVER, cluster, "follow") as driver:
            wait_for_view(driver, "saved saved none saved")
            run_ctl(cluster, "put", "mode", "lost")
            run_ctl(cluster, "put", "leader/1", "lost")
            wait_for_view(driver, "lost lost lost lost")

            member.kill()
            shutil.rmtree(member.data_dir)
            if new_token:
                member.cluster_flags = [flag + "-new" if "cluster-token" in flag else flag for flag in member.cluster_flags]
            run_ctl(cluster, "snapshot", "restore", backup, *restore_flags(member))
            driver.signal(signal.SIGSTOP)
            member.start()
            member.wait_healthy()
            for _ in range(5 if new_token else 0):
                run_ctl(cluster, "put", "other", "value")
            driver.signal(signal.SIGCONT)
            wait_for_view(driver, "saved saved none OUT_OF_RANGE")
            run_ctl(cluster, "put", "mode", "new")
            run_ctl(cluster, "put", "leader/2", "new")
            wait_for_view(driver, "new new new OUT_OF_RANGE")


def few_streams() -> None:
    """200 watchers and 50 sessions fit in the 8 streams that the server allows."""
    with Cluster(Binary.of(SERVER), flags=("--max-concurrent-streams=8",), steady=True) as cluster, Driver(DRIVER, cluster, "crowd") as driver:
        assert driver.line("crowd")[1:] == ["heard", "200", "renewed", "50"]
    print("200 watchers and 50 sessions work on 8 streams", flush=True)


def main() -> None:
    restore(new_token=False)
    restore(new_token=True)
    few_streams()
