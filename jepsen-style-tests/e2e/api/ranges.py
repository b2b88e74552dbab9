"""Large ranges of a real member, and what they cost it in memory.

stream  RangeStream over --mebibytes of data, by a client that reads at once, one that reads slowly, one that stops and
        one that leaves: the member's memory grows by less than 32 MiB, and all of it is given back.
lists   --clients list --keys keys of 256 bytes for --seconds, all at once and over again: the member's memory stays
        within --range-memory-bytes, and with --timing puts beside it keep half their rate in the median round.

    python3 -m e2e ranges --mebibytes 1024 --keys 1000000
"""

import argparse
import json
import statistics
import subprocess
import threading
import time

import grpc

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e.support import http2, rpc
from e2e.support.memory import EVERYTHING, MIB, WINDOW, PeakMemory, load, restart
from e2e.support.settings import BENCH, SERVER, TIMING

STREAM_GROWTH_MAX = 32 * MIB
ALLOCATOR_SLACK = 32 * MIB
TIMED_ROUNDS = 7  # even without lists, the rate of puts differs by up to a factor of two between rounds
FLAGS = ("--quota-backend-bytes=-1",)


def reserved(member: Member) -> int:
    return member.metric("conclave_range_memory_bytes")


# ---- One stream. ----


def read_all(member: Member, keys: int) -> str:
    began = time.monotonic()
    count, size, chunks, last = 0, 0, 0, b""
    with rpc.Connection(member.client_address) as connection, PeakMemory(member) as memory:
        for chunk in connection.chunks("KV.RangeStream", **EVERYTHING):
            part = chunk.range_response
            assert not last or (part.kvs[0].key if part.kvs else b"~") > last, "a key comes again"
            assert part.HasField("header") == (part.count != 0), "a header amid the stream"
            last = part.kvs[-1].key if part.kvs else last
            count, chunks, size = count + len(part.kvs), chunks + 1, size + chunk.ByteSize()
        assert count == keys == part.count and not part.more, f"{count} of {keys} keys, and count {part.count}"
    assert memory.growth < STREAM_GROWTH_MAX, f"read at once: {memory}"
    took = time.monotonic() - began
    return f"read at once: {size / MIB:.0f} MiB in {chunks} chunks, {size / MIB / took:.0f} MiB/s; {memory}"


def read_slowly(member: Member, seconds: float) -> str:
    ends = time.monotonic() + seconds
    size = 0
    with rpc.Connection(member.client_address) as connection, PeakMemory(member) as memory:
        stream = connection.chunks("KV.RangeStream", **EVERYTHING)
        for chunk in stream:
            size += chunk.ByteSize()
            time.sleep(0.2)
            if time.monotonic() > ends:
                break
        stream.cancel()
        wait_until(lambda: reserved(member) == 0, HANG_LIMIT_S, "a cancelled stream has given its memory back")
    assert memory.growth < STREAM_GROWTH_MAX, f"read slowly: {memory}"
    return f"read slowly: {size / MIB:.0f} MiB in {seconds:.0f} s; {memory}"


def stop_reading(member: Member, seconds: float) -> str:
    with rpc.Connection(member.client_address) as connection, PeakMemory(member) as memory:
        stream = connection.chunks("KV.RangeStream", **EVERYTHING)
        next(iter(stream))
        time.sleep(seconds)
        held = reserved(member)
        assert held > 0, "a stream that has stopped holds nothing"
        stream.cancel()
        wait_until(lambda: reserved(member) == 0, HANG_LIMIT_S, "a cancelled stream has given its memory back")
    assert memory.growth < STREAM_GROWTH_MAX, f"stopped: {memory}"
    return f"stopped for {seconds:.0f} s: {held / MIB:.0f} MiB reserved; {memory}"


def stream(options: argparse.Namespace) -> None:
    value_bytes = 8 << 10
    keys = options.mebibytes * MIB // value_bytes
    with Cluster(Binary.of(SERVER), 1, options.keep, FLAGS) as cluster:
        member = cluster.members[0]
        load(member, keys, value_bytes)
        restart(member)
        print(read_all(member, keys), flush=True)
        print(read_slowly(member, options.seconds), flush=True)
        print(stop_reading(member, options.seconds + 3), flush=True)


# ---- Many lists. ----


class Lister:
    """A client that lists everything again and again and keeps nothing of it, which no library could."""

    def __init__(self, address: str, ended: threading.Event):
        self._address = address
        self._ended = ended
        self.lists = self.refused = self.bytes = 0
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        with http2.RawConnection(self._address) as connection:
            settings = b"\0\4" + WINDOW.to_bytes(4, "big")
            connection.send(http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0, settings) +
                            http2.frame(http2.WINDOW_UPDATE, 0, 0, (WINDOW - 65535).to_bytes(4, "big")))
            frames = connection.read_frames(HANG_LIMIT_S)
            number = 1
            while not self._ended.is_set():
                self._list(connection, frames, number)
                number += 2

    def _list(self, connection: http2.RawConnection, frames, number: int) -> None:
        headers = http2.header_block(
            (name, "/etcdserverpb.KV/Range" if name == ":path" else value) for name, value in http2.GRPC_HEADERS)
        request = rpc.request_of("KV.Range", **EVERYTHING).SerializeToString()
        connection.send(http2.frame(http2.HEADERS, http2.END_HEADERS, number, headers) +
                        http2.frame(http2.DATA, http2.END_STREAM, number, http2.message(request)))
        size = 0
        for kind, flags, _, payload in frames:
            if self._ended.is_set():
                return
            if kind == http2.DATA:
                size += len(payload)
                self.bytes += len(payload)
            if flags & http2.END_STREAM and kind in (http2.DATA, http2.HEADERS):
                break
        connection.send(http2.frame(http2.WINDOW_UPDATE, 0, 0, size.to_bytes(4, "big")) if size else b"")
        if size:
            self.lists += 1
        else:
            self.refused += 1

    def join(self) -> None:
        self._thread.join()


def put_rate(options: argparse.Namespace, member: Member) -> float:
    report = subprocess.run(
        [BENCH, f"--endpoints={member.client_address}", "--op=put", "--outstanding=64", "--connections=4",
         "--value-size=256", f"--duration={options.seconds}", "--warm-up=1", f"--timeout={HANG_LIMIT_S}", "--json"],
        check=True, capture_output=True, text=True).stdout
    return json.loads(report)["ops_per_s"]


def share_of_puts_kept(options: argparse.Namespace, member: Member, budget: int) -> float:
    """Measures puts without lists and then beside them, checks the member's memory, and returns the ratio of the rates."""
    quiet = put_rate(options, member)
    ended = threading.Event()
    with PeakMemory(member) as memory:
        listers = [Lister(member.client_address, ended) for _ in range(options.clients)]
        try:
            busy = put_rate(options, member)
            wait_until(lambda: sum(lister.bytes for lister in listers) >= budget, HANG_LIMIT_S,
                       "the lists have read as much as the budget")
            refused = member.metric("conclave_ranges_refused_total")
        finally:
            ended.set()
            for lister in listers:
                lister.join()
    wait_until(lambda: reserved(member) == 0, HANG_LIMIT_S, "the lists have given their memory back")
    size = sum(lister.bytes for lister in listers)
    print(f"{options.clients} clients list {options.keys} keys: {sum(each.lists for each in listers)} lists whole, "
          f"{size / MIB:.0f} MiB, {refused} refused; puts {busy:.0f}/s beside it, {quiet:.0f}/s without; {memory}",
          flush=True)
    assert memory.growth < budget + ALLOCATOR_SLACK, f"lists: {memory}"
    return busy / quiet


def lists(options: argparse.Namespace) -> None:
    budget = options.range_memory_mebibytes * MIB
    flags = (*FLAGS, f"--range-memory-bytes={budget}")
    shares = []
    for _ in range(TIMED_ROUNDS if TIMING else 1):
        with Cluster(Binary.of(SERVER), 1, options.keep, flags) as cluster:
            member = cluster.members[0]
            load(member, options.keys, 256)
            restart(member)
            shares.append(share_of_puts_kept(options, member, budget))
    kept = statistics.median(shares)
    assert not TIMING or kept >= options.puts_kept, f"puts fell to {kept:.2f} of their rate, in the median of {len(shares)} rounds"


TOPICS = {"stream": stream, "lists": lists}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--topic", action="append", choices=TOPICS, help="only this one; may be repeated")
    parser.add_argument("--mebibytes", type=int, default=200, help="of the stream (default 200)")
    parser.add_argument("--keys", type=int, default=100_000, help="that are listed (default 100000)")
    parser.add_argument("--clients", type=int, default=50, help="that list them (default 50)")
    parser.add_argument("--seconds", type=int, default=5, help="of slow reading, and of puts with and without lists (default 5)")
    parser.add_argument("--range-memory-mebibytes", type=int, default=256, help="the member's budget (default 256)")
    parser.add_argument("--puts-kept", type=float, default=0.5, help="of the rate of puts, beside lists (default 0.5)")
    parser.add_argument("--keep", action="store_true", help="keep the cluster's directory")


def main(options: argparse.Namespace) -> int:
    for topic in options.topic or TOPICS:
        try:
            TOPICS[topic](options)
        except (AssertionError, grpc.RpcError) as failure:
            print(f"{topic}: NOT WELL: {failure}", flush=True)
            return 1
    return 0
