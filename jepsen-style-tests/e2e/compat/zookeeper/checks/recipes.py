"""kazoo's locks, queues and groups."""

import concurrent.futures
import threading
import time

from kazoo.client import KazooClient

from cluster import HANG_LIMIT_S
from e2e.compat.zookeeper.checks.case import Case, check, equal, eventually


@check
def lock_excludes(t: Case) -> None:
    inside, seen = [], []

    def work(client: KazooClient) -> None:
        for _ in range(5):
            lock = client.Lock(t.a)
            lock.acquire(timeout=HANG_LIMIT_S)
            inside.append(1)
            time.sleep(0.005)
            seen.append(len(inside))
            inside.pop()
            lock.release()

    threads = [threading.Thread(target=work, args=(t.client(),), daemon=True) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(HANG_LIMIT_S)
    equal(seen, [1] * 15)


@check
def lock_passes_on_when_its_holder_leaves(t: Case) -> None:
    holder = t.client()
    holder.Lock(t.a).acquire()
    lock = t.client().Lock(t.a)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        acquired = pool.submit(lock.acquire, timeout=HANG_LIMIT_S)
        eventually(lambda: t.stat(t.a).numChildren == 2, "the second client to wait for the lock")
        assert not acquired.done()
        holder.stop()
        assert acquired.result()


@check
def queue_keeps_its_order(t: Case) -> None:
    queue = t.zk.LockingQueue(t.a)
    queue.put_all([b"1", b"2", b"3"])
    for value in (b"1", b"2", b"3"):
        equal((queue.get(HANG_LIMIT_S), queue.consume()), (value, True))


@check
def children_watch_follows_a_group(t: Case) -> None:
    lists, member = [], t.client()
    t.client().ChildrenWatch(t.p, lambda names: lists.append(sorted(names)))
    member.create(t.a, ephemeral=True)
    eventually(lambda: lists[-1] == ["a"], "the member to join")
    member.stop()
    eventually(lambda: lists[-1] == [], "the member to leave")
