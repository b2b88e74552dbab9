"""Tests `conclavectl snapshot save`, `status` and `restore` with pipes, gzip, corrupt snapshots and files of other types.

python3 -m e2e backup_files
"""

import bz2
import fcntl
import gzip
import hashlib
import io
import json
import lzma
import os
import pty
import random
import shutil
import signal
import subprocess
import tarfile
import zipfile
from pathlib import Path

from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e.support import rpc
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

MIB = 1 << 20


class SnapshotTool(Tool):
    """Runs `conclavectl snapshot` with binary input and output, in a folder that is also its TMPDIR."""

    def snapshot(self, *arguments: str, piped: bytes = b"", stdout: int = subprocess.PIPE) -> "subprocess.CompletedProcess[bytes]":
        return subprocess.run(
            [self.program, "snapshot", *arguments],
            input=piped,
            stdout=stdout,
            stderr=subprocess.PIPE,
            cwd=self.folder,
            env=self.environment,
            timeout=HANG_LIMIT_S,
            check=False,
        )

    def must(self, *arguments: str, piped: bytes = b"") -> bytes:
        done = self.snapshot(*arguments, piped=piped)
        assert done.returncode == 0, (arguments, done.stderr)
        return done.stdout

    def names(self) -> set[str]:
        return set(os.listdir(self.folder))

    def restored_cluster_id(self, *arguments: str, piped: bytes = b"") -> str:
        self.must("restore", "--data-dir=restored", *arguments, piped=piped)
        identity = json.loads((self.folder / "restored/member/identity.json").read_bytes())
        shutil.rmtree(self.folder / "restored")
        return str(identity["cluster_id"])

    def must_reject(self, cause: str, name: str, piped: bytes = b"") -> None:
        """Checks that status and restore name the cause in one line, and leave no file behind."""
        before = self.names()
        for arguments in (("status", name), ("restore", name, "--data-dir=restored")):
            done = self.snapshot(*arguments, piped=piped)
            assert done.returncode == 1 and cause.encode() in done.stderr, (cause, done)
            assert done.stderr.count(b"\n") == 1 and not done.stdout and self.names() == before, (cause, done, self.names())


def flipped(content: bytes, offset: int) -> bytes:
    changed = bytearray(content)
    changed[offset] ^= 1
    return bytes(changed)


def every_output_gets_the_same_snapshot(tool: SnapshotTool, plain: bytes) -> None:
    assert hashlib.sha256(plain[:-32]).digest() == plain[-32:]
    assert tool.must("save", "saved.db.gz") == b"Snapshot saved at saved.db.gz\nServer version 3.6.0\n"
    assert gzip.decompress((tool.folder / "saved.db.gz").read_bytes()) == plain
    assert tool.must("save", "-") == plain
    fifo = tool.folder / "fifo"
    os.mkfifo(fifo)
    with subprocess.Popen(["timeout", str(HANG_LIMIT_S), "sha256sum", fifo], stdout=subprocess.PIPE, text=True) as reader:
        tool.must("save", "fifo")
        assert reader.communicate()[0].startswith(hashlib.sha256(plain).hexdigest())
    assert fifo.is_fifo() and tool.names() == {"saved.db", "saved.db.gz", "fifo"}, tool.names()


def two_saves_do_not_share_a_file(tool: SnapshotTool, plain: bytes) -> None:
    part = tool.folder / "same.db.part"
    with part.open("wb") as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        other.write(plain * 2)
        other.flush()
        done = tool.snapshot("save", "same.db")
        assert done.returncode == 5 and b"another save is writing it" in done.stderr, done
        assert part.read_bytes() == plain * 2
    tool.must("save", "same.db")  # replaces what a killed save has left
    assert (tool.folder / "same.db").read_bytes() == plain
    (tool.folder / "same.db").unlink()


def a_terminal_gets_no_snapshot(tool: SnapshotTool, _plain: bytes) -> None:
    master, terminal = pty.openpty()
    done = tool.snapshot("save", "-", stdout=terminal)
    assert done.returncode == 128 and b"to a terminal" in done.stderr, done
    os.close(master)
    os.close(terminal)


def every_input_gives_the_same_cluster(tool: SnapshotTool, plain: bytes) -> None:
    status = tool.must("status", "saved.db")
    cluster_id = tool.restored_cluster_id("saved.db")
    before = tool.names()
    concatenated = gzip.compress(plain[:5000]) + gzip.compress(plain[5000:])
    for name, piped in (("saved.db.gz", b""), ("-", plain), ("-", concatenated), ("/dev/stdin", plain)):
        assert tool.must("status", name, piped=piped) == status, name
        assert tool.restored_cluster_id(name, piped=piped) == cluster_id, name
    assert tool.names() == before, tool.names()


def corrupt_snapshots_are_rejected(tool: SnapshotTool, plain: bytes) -> None:
    packed = gzip.compress(plain)
    corrupt = flipped(plain, plain.index(b"a value to corrupt"))
    for cause, content in (
        ("expected sha256", corrupt),
        ("expected sha256", gzip.compress(corrupt)),
        ("expected sha256", flipped(plain, -1)),
        ("the file is truncated", plain[:8192]),
        ("checksum is truncated", plain[:-1]),
        ("just before its checksum", plain[:-32]),
        ("other data was appended", plain + b"Snapshot saved\n"),
        ("gzip data is truncated", packed[: len(packed) // 2]),
        ("gzip data is truncated", packed[:-1]),
        ("gzip data is corrupt", flipped(packed, -6)),
    ):
        (tool.folder / "input").write_bytes(content)
        tool.must_reject(cause, "input")
        tool.must_reject(cause, "-", content)
    tool.must("status", "-", "--skip-hash-check", piped=corrupt)


def other_files_are_named(tool: SnapshotTool, plain: bytes) -> None:
    zipped, tarred = io.BytesIO(), io.BytesIO()
    with zipfile.ZipFile(zipped, "w") as archive:
        archive.writestr("saved.db", plain)
    with tarfile.open(fileobj=tarred, mode="w") as tar:
        tar.add(tool.folder / "saved.db", "saved.db")
    empty_zstd_frame = bytes.fromhex("28b52ffd240001000099e9d851")
    for cause, content in (
        ("it is empty", b""),
        ("with zstd", empty_zstd_frame),
        ("with xz", lzma.compress(plain[:9000])),
        ("with bzip2", bz2.compress(plain[:9000])),
        ("a zip archive", zipped.getvalue()),
        ("a tar archive", tarred.getvalue()),
        ("a tar archive", gzip.compress(tarred.getvalue())),
        ("gzip twice", gzip.compress(gzip.compress(plain))),
        ("it is text", b"Error: context deadline exceeded\n"),
        ("bbolt header", bytes(8192)),
    ):
        (tool.folder / "input").write_bytes(content)
        tool.must_reject(cause, "input")
    tool.must_reject("standard input contains no snapshot of etcd or conclave: it is empty", "-")
    tool.must_reject("it is a directory", ".")


def a_database_without_a_checksum_is_named(tool: SnapshotTool, plain: bytes) -> None:
    database = plain[:-32] + bytes(4096)  # bbolt allocates more than it uses
    done = tool.snapshot("status", "-", piped=database)
    assert done.returncode == 0 and b"has no checksum, like a member/snap/db" in done.stderr, done
    done = tool.snapshot("restore", "-", "--data-dir=restored", piped=database)
    assert done.returncode == 1 and b"looks like a member/snap/db" in done.stderr, done
    tool.restored_cluster_id("-", "--skip-hash-check", piped=database)


def memory_does_not_grow_with_the_input(tool: SnapshotTool, plain: bytes) -> None:
    """Pads the database with free space, which has to be decompressed and hashed like the rest."""

    def peak_bytes(padding_mib: int) -> int:
        digest = hashlib.sha256()
        with gzip.open(tool.folder / "input", "wb", compresslevel=1) as file:
            for part in (plain[:-32], *[bytes(MIB)] * padding_mib):
                digest.update(part)
                file.write(part)
            file.write(digest.digest())
        with subprocess.Popen([tool.program, "snapshot", "status", "input"], cwd=tool.folder, env=tool.environment, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        assert status == 0
        return usage.ru_maxrss * 1024

    growth = peak_bytes(192) - peak_bytes(0)
    assert growth < 48 * MIB, f"memory grew by {growth // MIB} MiB"


def a_frozen_member_ends_a_save() -> None:
    with Cluster(Binary.of(SERVER), flags=("--snapshot-send-bytes-per-second=1048576",)) as cluster:
        member = cluster.members[0]
        with rpc.Connection(member.client_address) as connection:
            for key in range(24):
                connection.call("KV.Put", key=b"%d" % key, value=bytes(MIB))
        command = [CTL, f"--endpoints={member.client_address}", f"--dial-timeout={HANG_LIMIT_S}s", "snapshot"]
        with subprocess.Popen([*command, "save", "-", "--command-timeout=1s"], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as save:
            assert save.stdout is not None
            save.stdout.read(1)  # the pipe holds the save back until the member is frozen
            os.kill(member.pid, signal.SIGSTOP)
            try:
                errors = save.communicate(timeout=HANG_LIMIT_S)[1]
            finally:
                os.kill(member.pid, signal.SIGCONT)
        assert save.returncode == 5, errors
    print("ok: a_frozen_member_ends_a_save", flush=True)


def main() -> None:
    with Cluster(Binary.of(SERVER)) as cluster:
        member = cluster.members[0]
        with rpc.Connection(member.client_address) as connection:
            connection.call("KV.Put", key=b"small", value=b"a value to corrupt")
            connection.call("KV.Put", key=b"large", value=random.Random(1).randbytes(300_000))
        tool = SnapshotTool(CTL, cluster, Path(cluster.directory) / "files")
        tool.environment["TMPDIR"] = str(tool.folder)
        tool.folder.mkdir()
        tool.must("save", "saved.db")
        plain = (tool.folder / "saved.db").read_bytes()
        for test in (
            every_output_gets_the_same_snapshot,
            a_terminal_gets_no_snapshot,
            every_input_gives_the_same_cluster,
            corrupt_snapshots_are_rejected,
            other_files_are_named,
            a_database_without_a_checksum_is_named,
            two_saves_do_not_share_a_file,
            memory_does_not_grow_with_the_input,
        ):
            test(tool, plain)
            print(f"ok: {test.__name__}", flush=True)
    a_frozen_member_ends_a_save()
