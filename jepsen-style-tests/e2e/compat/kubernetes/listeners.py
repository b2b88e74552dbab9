"""Starts a member and the backup agent with the chart's listen flags, and connects to each port over IPv4 and IPv6.

The test has a private network with only the loopback interface. It needs helm, but neither root nor Kubernetes.

    python3 -m e2e helm_listeners
"""

import contextlib
import ctypes
import errno
import os
import platform
import shutil
import socket
import struct
import subprocess
import sys
import tempfile

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY, SKIPPED
from e2e.compat.kubernetes.values import rendered_pods
from e2e.support.manual import CLEAN_ENVIRONMENT
from e2e.support.settings import CTL, SERVER

# All processes end with the PID namespace.
ISOLATED = ["unshare", "--user", "--map-root-user", "--net", "--pid", "--fork", "--kill-child"]
INSIDE = "CONCLAVE_TEST_PRIVATE_NETWORK"
MEMBER_PORTS = (2379, 2380, 2381, 2181)
AGENT_PORT = 2382


def remove_ipv6() -> None:
    """Makes socket(AF_INET6) fail in this process, as in a kernel that was booted with ipv6.disable=1."""
    load, jump_if_equal, give = 0x20, 0x15, 0x06
    socket_call = {"x86_64": 41, "aarch64": 198}[platform.machine()]
    steps = [
        (load, 0, 0, 0),
        (jump_if_equal, 0, 3, socket_call),
        (load, 0, 0, 16),
        (jump_if_equal, 0, 1, socket.AF_INET6),
        (give, 0, 0, 0x50000 | errno.EAFNOSUPPORT),
        (give, 0, 0, 0x7FFF0000),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    set_seccomp, mode_filter = 22, 2
    assert ctypes.CDLL(None).prctl(set_seccomp, ctypes.c_ulong(mode_filter), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


def listen_flags(pod: dict) -> list[str]:
    return [flag for flag in pod["spec"]["containers"][0]["args"] if flag.startswith("--listen-")]


def accepts(host: str, port: int) -> bool:
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection((host, port), HANG_LIMIT_S):
        return True
    return False


def check_ports(pods: dict[str, dict], has_ipv6: bool) -> None:
    member = [SERVER, "--data-dir=data", "--join=127.0.0.1", "--cluster-size=1", "--join-insecure", *listen_flags(pods["member"])]
    agent = [CTL, "backup", "run", "--to=archive", "--endpoints=127.0.0.1:2379", *listen_flags(pods["backup"])]
    with tempfile.TemporaryDirectory(prefix="conclave-test-listeners-") as folder, contextlib.ExitStack() as stack:
        for command, ports in ((member, MEMBER_PORTS), (agent, (AGENT_PORT,))):
            process = stack.enter_context(
                subprocess.Popen(command, cwd=folder, env=CLEAN_ENVIRONMENT | {"no_proxy": "*"}, preexec_fn=None if has_ipv6 else remove_ipv6)
            )
            stack.callback(process.kill)
            wait_until(lambda p=process, last=ports[-1]: p.poll() is not None or accepts("127.0.0.1", last), HANG_LIMIT_S, "the last port")
            assert process.poll() is None, command
            for port in ports:
                wait_until(lambda port=port: accepts("127.0.0.1", port), HANG_LIMIT_S, f"port {port}")
                assert accepts("::1", port) == has_ipv6, port


def main() -> int:
    os.environ["PATH"] = f"{REPOSITORY}/build/kubernetes/bin:{os.environ['PATH']}:/usr/sbin"
    if INSIDE not in os.environ:
        if not shutil.which("helm") or not os.path.exists("/proc/net/if_inet6") or subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
            print("SKIPPED: helm_listeners: needs helm, IPv6 and the right to create namespaces")
            return SKIPPED
        return subprocess.run([*ISOLATED, sys.executable, *sys.orig_argv[1:]], env=os.environ | {INSIDE: "1"}, check=False).returncode
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for own in ("extraArgs={--cert-file=/tls/a.crt}", "extraEnv[0].name=ETCD_LISTEN_CLIENT_URLS"):
        assert listen_flags(rendered_pods(own)["member"]) == ["--listen-metrics-urls=http://[::]:2381"], own
    pods = rendered_pods("zookeeper.enabled=true,tls.enabled=false")
    assert listen_flags(pods["replica"]) == listen_flags(pods["member"])
    for has_ipv6 in (True, False):
        check_ports(pods, has_ipv6)
        print(f"all ports accept connections {'with' if has_ipv6 else 'without'} IPv6", flush=True)
    return 0
