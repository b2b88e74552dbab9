"""Unchanged client libraries keep their watches and locks: etcd's Go client in etcdctl, python-etcd3 and etcd3gw.

python3 -m e2e streams
"""

import base64
import contextlib
import os
import queue
import signal
import subprocess
import sys
import threading
import time
import unittest

import etcd3gw
from cluster import HANG_LIMIT_S, wait_until

from e2e.support import http2
from e2e.support.ctl import tool_environment
from e2e.support.joining import Nodes

ETCDCTL = os.environ.get("ETCDCTL", "etcdctl")
REDIRECTED = "asking its clients to use another member"
WATCHERS = "etcd_debugging_mvcc_watcher_total"


# It has a process of its own, because its watch thread never ends.
PYTHON_ETCD3 = """
import sys, etcd3
client = etcd3.client(*sys.argv[1].split(":"))
client.lease(600).refresh()  # on the connection of the watch
for event in client.watch("config/key")[0]:
    print(event.value.decode(), flush=True)
"""


class StreamsTest(unittest.TestCase):
    def gateway_client(self, node):
        host, port = node.client_address.split(":")
        client = etcd3gw.Etcd3Client(host, int(port), api_path="/v3/")
        self.addCleanup(client.session.close)
        return client

    def etcdctl(self, nodes, *words):
        endpoints = ",".join(node.client_address for node in nodes)
        return self.start(ETCDCTL, f"--endpoints={endpoints}", *words)

    def start(self, *command):
        """Starts a client. Returns its process, and a queue of the lines that it prints."""
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=tool_environment()))
        self.addCleanup(process.kill)
        lines = queue.Queue()

        def read():
            with contextlib.suppress(ValueError):  # the pipe is closed at the end of the test
                for line in process.stdout:
                    lines.put(line.strip())

        threading.Thread(target=read, daemon=True).start()
        return process, lines

    def watch_with_each_library(self, node):
        """Watches `config/key`. Returns the processes of the gRPC clients, and a queue of values for each library."""
        before = node.metric(WATCHERS)
        # `etcdctl watch` would require a leader, and so ask for an error when there is none.
        go, go_values = self.etcdctl([node], "elect", "--listen", "config")
        python, python_values = self.start(sys.executable, "-c", PYTHON_ETCD3, node.client_address)
        values = {"Go": go_values, "python-etcd3": python_values, "etcd3gw": queue.Queue()}
        watcher = etcd3gw.watch.Watcher(self.gateway_client(node), "config/key", lambda event: values["etcd3gw"].put(event["kv"]["value"].decode()))
        self.addCleanup(watcher.stop)
        node.wait(lambda: node.metric(WATCHERS) == before + 3, "the watches")
        return [go, python], values

    def assert_all_receive(self, values, value):
        for library, received in values.items():
            with self.subTest(library):
                while received.get(timeout=HANG_LIMIT_S) != value:
                    pass

    def put(self, node, value):
        request = {name: base64.b64encode(text.encode()).decode() for name, text in (("key", "config/key"), ("value", value))}
        node.wait(lambda: node.request("/v3/kv/put", request)[0] == 200, "a put")

    def test_a_pause_of_all_links_closes_nothing(self):
        nodes = self.enterContext(Nodes(3, links=True))
        first, second, third = nodes.form()
        _, values = self.watch_with_each_library(first)
        for pair in ((first, second), (first, third), (second, third)):
            nodes.faults.cut(*pair)
        first.wait(lambda: first.metric("etcd_server_has_leader") == 0, "the loss of the leader")
        time.sleep(3)
        nodes.faults.heal()
        self.put(first, "after")
        self.assert_all_receive(values, "after")
        for node in nodes:
            self.assertNotIn(REDIRECTED, node.log())

    def test_watches_outlast_a_long_loss_of_the_quorum(self):
        nodes = self.enterContext(Nodes(3))
        alone, *others = nodes.form()
        _, values = self.watch_with_each_library(alone)
        for node in others:
            node.kill()
        alone.wait(lambda: alone.log().count(REDIRECTED) >= 2, "two requests to reconnect")
        nodes.start(others)
        self.put(alone, "after")
        self.assert_all_receive(values, "after")

    def test_no_lock_stays_blocked_behind_a_cut_off_member(self):
        nodes = self.enterContext(Nodes(3, links=True))
        nodes.form()
        client = self.gateway_client(nodes[0])
        holder = client.lease(ttl=600)
        waiters = []
        # Each client chooses its member at random, so this continues until two watch on the last one.
        while nodes[2].metric(WATCHERS) < 2:
            name = f"lock{len(waiters)}"
            client.put(f"{name}/{holder.id:x}", "", lease=holder)
            waiters.append(self.etcdctl(nodes, "lock", "--ttl=600", name)[1])
            wait_until(lambda: sum(node.metric(WATCHERS) for node in nodes) >= len(waiters), HANG_LIMIT_S, "the waiter's watch")
            self.assertLess(len(waiters), 100)
        for node in nodes[:2]:
            nodes.faults.cut(nodes[2], node)
        nodes[0].wait(lambda: nodes[0].request("/v3/lease/revoke", {"ID": str(holder.id)})[0] in (200, 404), "the release of the locks")
        for index, lines in enumerate(waiters):
            self.assertRegex(lines.get(timeout=2 * HANG_LIMIT_S), f"^lock{index}/")

    def test_a_watch_that_is_evicted_resumes(self):
        nodes = self.enterContext(Nodes(1, size=1, flags=[f"--range-memory-bytes={8 << 20}"]))
        (node,) = nodes.form()
        client = self.gateway_client(node)
        watchers = [self.etcdctl([node], "watch", "config") for _ in range(12)]
        node.wait(lambda: node.metric(WATCHERS) == len(watchers), "the watches")
        for process, _ in watchers:
            process.send_signal(signal.SIGSTOP)
        values = [str(digit) * 1_000_000 for digit in range(3)]
        for value in values:
            client.put("config", value)
        node.wait(lambda: node.metric("conclave_response_memory_evictions_total") > 0, "the eviction of a watch")
        for process, lines in watchers:
            process.send_signal(signal.SIGCONT)
            received = [lines.get(timeout=HANG_LIMIT_S) for _ in range(3 * len(values))]
            self.assertTrue(received[2::3] == values)  # after the event's type and key

    def test_unread_lists_of_others_end_no_paused_watch(self):
        nodes = self.enterContext(Nodes(1, size=1, flags=[f"--range-memory-bytes={32 << 20}"]))
        (node,) = nodes.form()
        client = self.gateway_client(node)
        for index in range(100):
            client.put(f"big/{index}", "x" * 100_000)
        processes, values = self.watch_with_each_library(node)
        for process in processes:
            process.send_signal(signal.SIGSTOP)
        for _ in range(100):  # more than the clients' flow-control windows
            client.put("config/key", "y" * 50_000)
        head = http2.header_block({**dict(http2.GRPC_HEADERS), ":path": "/etcdserverpb.KV/Range"}.items())
        request = http2.message(b"\x0a\x04big/\x12\x04big0")  # a RangeRequest for the prefix
        for _ in range(20):
            raw = self.enterContext(http2.RawConnection(node.client_address))
            raw.open_http2()
            raw.send(http2.frame(http2.HEADERS, http2.END_HEADERS, 1, head) + http2.frame(http2.DATA, http2.END_STREAM, 1, request))
        node.wait(lambda: node.metric("conclave_response_memory_evictions_total") > 0, "the eviction of a list")
        for process in processes:
            process.send_signal(signal.SIGCONT)
        self.put(node, "after")
        self.assert_all_receive(values, "after")
