"""Runs the settings of production.md and the example of membership.md unchanged, so that each node finds its own address, name and ports.

The test has a private network, with a namespace for each machine.

    python3 -m e2e forming_defaults
"""

import re
import subprocess
import tempfile

from cluster import HANG_LIMIT_S
from e2e import SKIPPED
from e2e.support.manual import CLEAN_ENVIRONMENT, blocks
from e2e.support.settings import BIN

# All processes end with the PID namespace.
ISOLATED = ["unshare", "--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
# The fourth machine is not in --join, and no DNS knows its name.
FOUR_MACHINES = """
mount -t tmpfs none /run
ip link add lan type bridge
ip address add 10.0.0.100/24 dev lan
ip link set lan up
start() {
  nsenter --net=/run/netns/m$1 unshare --uts sh -c "hostname m$1 && exec env $settings ETCD_DATA_DIR=m$1 conclave" &
  pids[$1]=$!
}
ready() { for n; do until curl -fs http://10.0.0.$n:2381/readyz; do sleep 0.25; done; done; }
for n in 1 2 3 4; do
  ip netns add m$n
  ip link add port$n type veth peer name eth0 netns m$n
  ip link set port$n master lan up
  ip -n m$n address add 10.0.0.$n/24 dev eth0
  ip -n m$n link set eth0 up
  ip -n m$n link set lo up
done
for n in 3 2 1; do start $n; done
ready 1 2 3
start 4
until curl -s http://10.0.0.4:2381/readyz | grep -q 'is a spare'; do sleep 0.25; done
"""
RENUMBERED = """
kill -9 "${pids[@]}"; wait
ip -n m3 address flush dev eth0
ip -n m3 address add 10.0.0.13/24 dev eth0
settings=${settings/10.0.0.3/10.0.0.13}
for n in 1 2 3; do start $n; done
ready 1 2 13
until ETCDCTL_ENDPOINTS=https://10.0.0.1:2379 conclavectl member list | grep -qF 10.0.0.13:2380; do sleep 0.25; done
"""
# The pipe keeps the first process of a PID namespace from getting past its flags.
STOPPED_WHILE_STARTING = """
mkfifo settings
unshare --pid --fork conclave --config-file settings &
until server=$(cat /proc/$!/task/$!/children) && [ -n "$server" ]; do sleep 0.05; done
while kill -TERM $server; do sleep 0.05; done
wait $! || echo "status $?"
"""


def run_isolated(script: str) -> str:
    environment = CLEAN_ENVIRONMENT | {"PATH": f"{BIN}:{CLEAN_ENVIRONMENT['PATH']}:/usr/sbin", "no_proxy": "*"}
    with tempfile.TemporaryDirectory(prefix="conclave-test-defaults-") as directory:
        done = subprocess.run(
            [*ISOLATED, "bash", "-ec", f"ip link set lo up\n{script}"],
            cwd=directory,
            env=environment,
            text=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def main() -> int:
    if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
        print("SKIPPED: forming_defaults: this machine does not allow namespaces")
        return SKIPPED
    settings = " ".join(re.findall(r"^ETCD_.*", blocks("production.md", "3. Start the members")[0], re.MULTILINE))
    output = run_isolated(
        "\n".join(
            [
                *blocks("production.md", "1. Create the certificates"),
                f"settings='{settings.replace('/etc/conclave', 'certs')}'",
                FOUR_MACHINES,
                *blocks("production.md", "Connect as the administrator"),
                "conclavectl cluster status",
                RENUMBERED,
            ]
        )
    )
    assert re.search(r"^m4 .*spare +https://10.0.0.4:2380", output, re.MULTILINE), output
    assert re.search(r"Authentication: +enabled", output), output
    assert re.findall(r" voter +(\S+)", output) == [f"https://10.0.0.{n}:2380" for n in (1, 2, 3)], output

    output = run_isolated(blocks("membership.md", "Try it on one machine")[0])
    assert re.findall(r"^(\S+) +\w+ +voter", output, re.MULTILINE) == [f"127.0.0.1{n}" for n in (1, 2, 3)], output
    print(output, end="")
    assert run_isolated(STOPPED_WHILE_STARTING) == "status 143\n"
    return 0
