"""`conclavectl undelete` against a real server.

python3 -m e2e ctl_undelete [unittest's arguments]
"""

import subprocess
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.ctl import LONG_TTL_S, run_ctl
from e2e.support.joining import Nodes
from e2e.support.settings import SERVER

BAD_ARGUMENTS = 128
REQUEST_BYTES_MAX = 3 << 19


class UndeleteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.endpoint = self.enterContext(Cluster(Binary.of(SERVER), 1)).endpoints[0]
        self.store = self.enterContext(rpc.Connection(self.endpoint))

    def put(self, pairs: dict[bytes, bytes], lease: int = 0) -> int:
        """Returns the revision of the last put."""
        return [self.store.call("KV.Put", key=key, value=value, lease=lease).header.revision for key, value in pairs.items()][-1]

    def delete_all(self) -> int:
        return self.store.call("KV.DeleteRange", key=b"\0", range_end=b"\0").header.revision

    def stored(self, field: str = "value") -> dict:
        return {pair.key: getattr(pair, field) for pair in self.store.call("KV.Range", key=b"\0", range_end=b"\0").kvs}

    def undelete(self, *arguments: object, status: int = 0) -> str:
        done = run_ctl("--endpoints", self.endpoint, "undelete", *arguments, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_restores_many_empty_binary_and_large_values(self) -> None:
        pairs = {b"k/%03d" % i: b"v" * i for i in range(450)} | {b"k/\xff\n\0": bytes(range(256))}
        pairs |= {b"k/large%d" % i: bytes([i]) * 900_000 for i in range(3)}
        revision = self.put(pairs | {b"l": b"outside"})
        self.delete_all()
        newer = {b"k/%03d+" % i: b"" for i in range(0, 450, 2)} | {b"k/300": b"newer"}
        self.put(newer)
        self.assertIn(f"Restored {len(pairs) - 1} of {len(pairs)} keys", self.undelete("k/", "--prefix", "--rev", revision))
        self.assertTrue(self.stored() == pairs | newer)

    def test_overwrites_only_on_request_and_a_dry_run_changes_nothing(self) -> None:
        revision = self.put({b"a": b"1", b"b": b"1", b"c": b"1", b"d": b"1"})
        self.delete_all()
        self.put({b"b": b"2", b"c": b"1"})
        self.assertEqual(
            self.undelete("a", "d", "--rev", revision, "--overwrite", "--dry-run"),
            f'restore "a"\noverwrite "b"\nWould restore 2 of 3 keys from revision {revision} (1 unchanged, 0 skipped)\n',
        )
        self.assertEqual(self.stored(), {b"b": b"2", b"c": b"1"})
        self.assertIn('skip "b": it exists', self.undelete("a", "d", "--rev", revision))
        self.assertEqual(self.stored(), {b"a": b"1", b"b": b"2", b"c": b"1"})
        for flags in ((), ("--dry-run",)):
            self.assertIn("nothing to restore", self.undelete("a", "d", "--rev", revision, *flags, status=1))
        self.undelete("b", "--rev", revision, "--overwrite")
        self.assertEqual(self.stored(), {b"a": b"1", b"b": b"1", b"c": b"1"})

    def test_keys_return_to_their_lease_unless_it_has_ended(self) -> None:
        for lease, key in ((1, b"live"), (2, b"revoked")):
            self.store.call("Lease.LeaseGrant", ID=lease, TTL=LONG_TTL_S)
            revision = self.put({key: b"1"}, lease)
        self.delete_all()
        self.store.call("Lease.LeaseRevoke", ID=2)
        self.assertIn('skip "revoked": its lease has ended', self.undelete("", "--prefix", "--rev", revision))
        self.assertEqual(self.stored("lease"), {b"live": 1})
        self.undelete("", "--prefix", "--rev", revision, "--no-lease")
        self.assertEqual(self.stored("lease"), {b"live": 1, b"revoked": 0})

    def test_skips_the_keys_of_locks_and_elections(self) -> None:
        now = b"1798128000000000000"
        locks = {
            26: [b"l/1a", b"l/read/1a", b"l/write/1a", b"l.semaphore.1a", b"election/e/26", b"l/read/" + now, b"l/write/" + now, b"l/waiters/" + now],
            -26: [b"l/-1a", b"l/ffffffffffffffe6"],
            27: [b"l/1a/step-down", b"l/hold-at-least"],
        }
        for lease, keys in locks.items():
            self.store.call("Lease.LeaseGrant", ID=lease, TTL=LONG_TTL_S)
            self.put(dict.fromkeys(keys, b""), lease)
        others = dict.fromkeys([b"1a", b"s/1b", b"s/x1a", b"s.1a", b"s/26", b"s/read/1", b"s/" + now], b"")
        self.put(others, 26)
        revision = self.put({b"s/0": b""})
        for flags in ((), ("--no-lease",)):
            self.delete_all()
            self.assertIn('skip "l/1a": it belongs to a lock', self.undelete("", "--prefix", "--rev", revision, *flags))
            self.assertEqual(self.stored(), others | {b"s/0": b""})

    def test_stops_before_it_gets_its_revision_compacted(self) -> None:
        for size, count, flags in ((50_000, 140, ()), (700_000, 10, ("--overwrite",))):
            with Nodes(1, size=1, flags=["--quota-backend-bytes=10000000"]) as nodes:
                (node,) = nodes.form()
                self.endpoint, self.store = node.client_url, self.enterContext(rpc.Connection(node.client_address))
                arguments = ("k", "--prefix", "--rev", self.put({b"k%d" % i: bytes(size) for i in range(count)}), *flags)
                self.delete_all()
                self.assertIn("raise --quota-backend-bytes", self.undelete(*arguments, status=1))
                self.put({b"other": b"1"})
                node.terminate(HANG_LIMIT_S)
                node.set_flag("--quota-backend-bytes", 20_000_000)
                nodes.start([node])
                node.wait_ready()
                self.assertRegex(self.undelete(*arguments), f"of {count} keys .* 0 skipped")

    def test_no_put_fails_after_a_delete_whose_events_exceed_the_quota(self) -> None:
        (node,) = self.enterContext(Nodes(1, size=1, flags=["--quota-backend-bytes=2000000"])).form()
        self.endpoint, self.store = node.client_url, self.enterContext(rpc.Connection(node.client_address))
        for batch in range(200):
            last = self.store.call("KV.Txn", success=[{"request_put": {"key": b"%d/%d" % (batch, i)}} for i in range(100)])
        self.delete_all()
        self.put({b"other%d" % i: b"" for i in range(50)})

        def attempt() -> subprocess.CompletedProcess | None:
            """The events count against undelete until the member has found the delete in the background. No other error is retried."""
            done = run_ctl("--endpoints", self.endpoint, "undelete", "7/", "--prefix", "--rev", last.header.revision, check=False)
            return None if "database space exceeded; 0 keys were restored" in done.stderr else done

        done = wait_until(attempt, HANG_LIMIT_S, "undelete is no longer rejected for space")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Restored 100 of 100", done.stdout + done.stderr)

    def test_a_value_that_fits_only_a_put_needs_overwrite(self) -> None:
        key = b"k" * 1000  # a transaction has it twice
        pairs = {b"a": b"1", key: b"v" * (REQUEST_BYTES_MAX - 1500), b"z": b"1"}
        revision = self.put(pairs)
        self.delete_all()
        self.assertIn("too large for a transaction", self.undelete("a", "--from-key", "--rev", revision, status=1))
        self.assertEqual(list(self.stored()), [b"a", b"z"])
        self.undelete("a", "--from-key", "--rev", revision, "--overwrite")
        self.assertTrue(self.stored() == pairs)

    def test_explains_a_wrong_revision(self) -> None:
        revision = self.put({b"a": b"1"})
        deletion = self.delete_all()
        self.assertIn("needs --rev", self.undelete("a", status=BAD_ARGUMENTS))
        self.assertIn("pass a revision before the deletion", self.undelete("a", "--rev", deletion, status=1))
        self.assertIn("future revision", self.undelete("a", "--rev", deletion + 1, status=1))
        self.store.call("KV.Compact", revision=deletion)
        self.assertRegex(self.undelete("a", "--rev", revision, status=1), "compacted.*--from")

    def test_names_the_key_that_the_user_may_not_write(self) -> None:
        revision = self.put({b"a": b"1", b"b": b"2", b"c": b"3"})
        self.delete_all()
        for command in (
            "user add root:secret",
            "user grant-role root root",
            "user add app:secret",
            "role add app",
            "user grant-role app app",
            "role grant-permission app read a z",
            "role grant-permission app write a",
            "auth enable",
        ):
            run_ctl("--endpoints", self.endpoint, *command.split())
        said = self.undelete("a", "z", "--rev", revision, "--user", "app:secret", status=1)
        self.assertRegex(said, 'cannot restore "b": .*permission denied.*; 1 keys before it were restored')

    def test_copies_a_namespace_from_another_member(self) -> None:
        source = self.enterContext(Cluster(Binary.of(SERVER), 1)).endpoints[0]
        for key in ("team/a", "team/b", "z"):
            run_ctl("--endpoints", source, "put", key, "1")
        self.put({b"team/b": b"2"})
        self.assertIn('restore "a"\n', self.undelete("", "--prefix", "--from", source, "--namespace", "team/"))
        self.assertEqual(self.stored(), {b"team/a": b"1", b"team/b": b"2"})
