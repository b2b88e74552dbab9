"""Users and permissions in real processes: changes through every member while members are killed, a member that gets its
state by snapshot, the client library, thousands of wrong passwords, tokens that outlive their members, and passwords
that must be written nowhere.

    python3 -m e2e auth [--timing]

--timing also checks how long a client waits behind the wrong passwords of another address, and needs an idle machine.
"""

import mmap
import os
import random
import statistics
import struct
import subprocess
import tempfile
import time

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.cluster import member_id
from e2e.api.auth.changes import Changes
from e2e.api.auth.flood import Flood
from e2e.support import rpc
from e2e.support.caller import SECRET, Caller, add_users, keys, password_of
from e2e.support.driver import LONG_TTL, Driver
from e2e.support.rpc import message_of
from e2e.support.settings import BIN, DRIVER, SERVER, TIMING

DENIED = "etcdserver: permission denied"
STALE = "etcdserver: revision of auth store is old"
LOG_ENTRIES = 200
INCREMENTS = 10  # by each thread of the driver, between two kills
SEED = 1
OTHER_ADDRESS = "127.0.0.2"
SIGN_INS = 5
IDENTICAL_LOGINS = 100


def leader_of(cluster: Cluster) -> Member:
    """Cluster.leader() asks as nobody."""
    by_id = {member_id(member.peer_url): member for member in cluster.members}

    def leader() -> Member | None:
        with Caller(next(filter(Member.is_running, cluster.members)), "root") as root:
            return by_id.get(root.call("Maintenance.Status").leader)

    return wait_until(leader, HANG_LIMIT_S, "a leader")


def through_every_member(cluster: Cluster) -> None:
    """A token of one member is known to all, and they judge alike, at once after a change."""
    with Caller(cluster.members[0], "ada") as first:
        first.sign_in()
        token = first.token
    for member in cluster.members:
        with Caller(member, token=token) as ada, Caller(member) as nobody:
            assert ada.refusal("KV.Put", key=b"app/a", value=b"1") == "", f"{member.name} refuses ada"
            assert ada.refusal("KV.Range", key=b"app/a") == ""
            assert ada.refusal("KV.Put", key=b"b", value=b"1") == DENIED, f"{member.name} lets ada write everywhere"
            assert nobody.refusal("KV.Range", key=b"app/a") == "etcdserver: user name is empty"
    for i, member in enumerate(cluster.members * 5):
        with Caller(member, "root") as root, Caller(cluster.members[(i + 1) % cluster.size], token=token) as ada:
            root.call("Auth.RoleGrantPermission", name="dev", perm=keys("now/"))
            assert ada.refusal("KV.Put", key=b"now/a") == "", "a permission is there late"
            root.call("Auth.RoleRevokePermission", role="dev", key=b"now/", range_end=b"now0")
            assert ada.refusal("KV.Put", key=b"now/a") == DENIED, "a permission is withdrawn late"
            assert ada.refusal("KV.Range", key=b"now/a") == DENIED, "a permission is withdrawn late"
    print(f"{cluster.size} members judge alike, and each change at once", flush=True)


def kills(cluster: Cluster) -> None:
    """Members are killed while permissions change; what was withdrawn before stays withdrawn."""
    looks = 0
    chance = random.Random(SEED)

    def look(member: Member, withdrawn: list[bytes]) -> int:
        member.wait_healthy()
        with Caller(member, "ada") as ada:
            chosen = withdrawn[-5:] + chance.sample(withdrawn, min(5, len(withdrawn)))
            for key in chosen:
                for method in ("KV.Range", "KV.Put"):
                    said = ada.refusal(method, key=key)
                    assert said == DENIED, f"{member.name} forgot that {key!r} was withdrawn: {said or 'served'}"
            assert ada.refusal("KV.Put", key=b"app/a") == "", f"{member.name} forgot what ada may do"
        return len(chosen)

    with Changes(cluster.members, "dev") as changes:
        for killed in [leader_of(cluster), cluster.members[0], cluster.members[1], cluster.members[2], None]:
            changes.wait_for_more(5)
            withdrawn = list(changes.withdrawn)
            if killed is None:
                cluster.kill()
            else:
                killed.kill()
                changes.wait_for_more(2)
            cluster.start()
            for member in cluster.members if killed is None else [killed]:
                looks += look(member, withdrawn)
    print(f"{len(changes.withdrawn)} permissions withdrawn while members were killed: {looks} looks, none came back", flush=True)


def by_snapshot(cluster: Cluster) -> None:
    """A member that was away while users changed and the log was let go."""
    late = next(member for member in cluster.members if member is not leader_of(cluster))
    late.kill()
    with Caller(leader_of(cluster), "root") as root:
        root.call("Auth.UserAdd", name="eve", password=password_of("eve"))
        root.call("Auth.UserGrantRole", user="eve", role="dev")
        root.call("Auth.UserRevokeRole", name="ada", role="dev")
        for future in [root.later("KV.Put", key=b"fill", value=b"%d" % i) for i in range(10 * LOG_ENTRIES)]:
            future.result()
    late.start()
    late.wait_healthy()
    if cluster.binary.kind == "conclave":
        wait_until(lambda: late.metric("conclave_snapshots_installed_total") > 0, HANG_LIMIT_S, "a snapshot to be installed")
    with Caller(late, "ada") as ada, Caller(late, "eve") as eve, Caller(late, "root") as root:
        assert ada.refusal("KV.Range", key=b"app/a") == DENIED, "the snapshot brought old permissions"
        assert eve.refusal("KV.Range", key=b"app/a") == "", "the snapshot brought no new user"
        assert list(root.call("Auth.UserList").users) == ["ada", "eve", "root"]
        root.call("Auth.UserGrantRole", user="ada", role="dev")
    print("a snapshot brings the users of its time", flush=True)


def client_library(program: str, cluster: Cluster) -> None:
    """Members forget their tokens when they are killed: the library signs in anew, and its calls, its lease and its watches
    go on."""
    with Caller(cluster.members[0], "root") as root:
        root.call("Auth.RoleGrantPermission", name="dev", perm=keys("calls/"))
    user = f"ada:{password_of('ada')}@"
    with Driver(program, cluster, "lead", "calls/leader", LONG_TTL, user=user) as leader:
        leader.line("leads")
        with (
            Driver(program, cluster, "lead", "calls/leader", LONG_TTL, user=user) as candidate,
            Driver(program, cluster, "increment", "calls/number", user=user) as counter,
        ):
            for member in cluster.members:
                counter.progress(INCREMENTS)
                member.kill()
                member.start()
                member.wait_healthy()
            counter.progress(INCREMENTS)
            done = counter.finish("sum")
            leader.say("holds")
            assert leader.line("holds")[1] == "1", "the leadership is lost"
            leader.say("release")
            candidate.line("leads")
    print(f"the client library signs in anew: {done} through {cluster.size} kills; the leadership stays, and moves when it is released", flush=True)
    # etcd keeps no results of requests, so a write whose answer is lost may be made twice there.
    assert cluster.binary.kind != "conclave" or done["sum"] == done["increments"], "the sum is wrong"


def identical_logins(member: Member) -> None:
    """More simultaneous logins than an address may queue all succeed if they are identical."""
    with Caller(member) as nobody:
        for login in [nobody.later("Auth.Authenticate", name="ada", password=password_of("ada")) for _ in range(IDENTICAL_LOGINS)]:
            assert rpc.response_type("Auth.Authenticate").FromString(login.result()).token
    print(f"{IDENTICAL_LOGINS} identical logins at once all got a token", flush=True)


def sign_in_from_elsewhere(member: Member) -> float:
    """Signs in from another address, by curl, which gRPC cannot; returns how many seconds it took."""
    message = message_of("Auth.Authenticate", name="ada", password=password_of("ada")).SerializeToString()
    begun = time.monotonic()
    answer = subprocess.run(
        [
            "curl",
            "-sS",
            "--http2-prior-knowledge",
            "--interface",
            OTHER_ADDRESS,
            "--data-binary",
            "@-",
            "--max-time",
            str(HANG_LIMIT_S),
            "-H",
            "content-type: application/grpc",
            "-H",
            "te: trailers",
            f"{member.client_url}/etcdserverpb.Auth/Authenticate",
        ],
        input=struct.pack(">BI", 0, len(message)) + message,
        stdout=subprocess.PIPE,
        check=True,
    ).stdout
    took = time.monotonic() - begun
    assert rpc.response_type("Auth.Authenticate").FromString(answer[5:]).token, "no token from the other address"
    return took


def wrong_passwords(cluster: Cluster, timing: bool) -> None:
    """Who tries thousands of passwords keeps neither another address from signing in nor puts waiting."""
    member = leader_of(cluster)

    with Caller(member, "eve") as eve:
        eve.sign_in()
        token = eve.token
    quiet = time_puts(member, token)
    with Flood(member) as flood:
        flood.wait_for(compared=3, refused=2000)
        waits, turns = [], []
        for _ in range(SIGN_INS):
            before = flood.compared
            waits.append(sign_in_from_elsewhere(member))
            turns.append(flood.compared - before)
        busy = time_puts(member, token)
    print(
        f"beside {flood.compared + flood.refused} wrong passwords, {flood.compared} of them compared: another address signed in "
        f"within {max(waits):.2f} s, after {turns} others; puts took {statistics.median(busy):.1f} ms, {max(busy):.0f} at most "
        f"(before: {statistics.median(quiet):.1f}, {max(quiet):.0f})",
        flush=True,
    )
    # It waits for the one that is being compared, not for the sixteen behind it; the rest is how fast curl starts.
    assert not timing or min(turns) < 10, "the other address had to wait for its turn"


def time_puts(member: Member, token: str) -> list[float]:
    """How many milliseconds each of some puts took."""
    took = []
    with Caller(member, token=token) as eve:
        for _ in range(100):
            begun = time.monotonic()
            eve.call("KV.Put", key=b"app/a", value=b"1")
            took.append(1000 * (time.monotonic() - begun))
    return took


def files_with(directory: str, text: str) -> list[str]:
    """The files below the directory that hold the text."""
    found = []
    for parent, _, names in os.walk(directory):
        for name in names:
            path = os.path.join(parent, name)
            if os.path.getsize(path) == 0:
                continue
            with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
                if content.find(text.encode()) >= 0:
                    found.append(os.path.relpath(path, directory))
    return found


def no_password_is_written(wal: str, cluster: Cluster) -> None:
    """Neither logs nor Raft logs nor stores hold a password; hashes they must."""
    for member in cluster.members:
        member.terminate()  # which writes out what the store has in memory
    assert not files_with(cluster.directory, SECRET), f"passwords are in {files_with(cluster.directory, SECRET)}"
    hashes = files_with(cluster.directory, "$2")
    if cluster.binary.kind == "conclave":
        for member in cluster.members:
            assert any(name.startswith(f"{member.name}/member/db") for name in hashes), "looked for in the wrong place"
            said = subprocess.run([wal, "--entries", os.path.join(member.data_dir, "member", "wal")], check=True, stdout=subprocess.PIPE).stdout
            assert said and SECRET.encode() not in said
    print(f"no password in any file; hashes are in {len(hashes)}", flush=True)


def signed_tokens(binary: Binary) -> None:
    """JSON Web Tokens: good at every member with the key, also after all of them were killed, until something changes."""
    with tempfile.TemporaryDirectory(prefix="conclave-test-keys-") as directory:
        private, public = (os.path.join(directory, name) for name in ("private.pem", "public.pem"))
        for command in (
            ["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", private],
            ["pkey", "-in", private, "-pubout", "-out", public],
        ):
            subprocess.run(["openssl", *command], check=True, stderr=subprocess.DEVNULL)
        flag = f"--auth-token=jwt,sign-method=RS256,priv-key={private},pub-key={public},ttl=10m"
        with Cluster(binary, 3, flags=(flag,)) as cluster:
            add_users(cluster)
            with Caller(cluster.members[0], "ada") as ada:
                ada.sign_in()
                token = ada.token
            for _ in range(2):
                for member in cluster.members:
                    with Caller(member, token=token) as ada:
                        assert ada.refusal("KV.Put", key=b"app/a") == "", f"{member.name} does not know the token"
                        assert ada.refusal("KV.Put", key=b"b") == DENIED
                cluster.kill()
                cluster.start()
            with Caller(cluster.members[1], "root") as root:
                root.call("Auth.RoleAdd", name="another")
                assert root.refusal("KV.Range", key=b"a") == STALE
            with Caller(cluster.members[2], token=token) as ada:
                assert ada.refusal("KV.Put", key=b"app/a") == ada.refusal("KV.Range", key=b"app/a") == STALE
                assert ada.refusal("Cluster.MemberList") == ada.refusal("Lease.LeaseGrant", TTL=100) == ""
            with Caller(cluster.members[0], "ada") as ada:
                assert ada.refusal("KV.Put", key=b"app/a") == "", "a new token does not help"
            with Caller(cluster.members[0], token=token[:-6] + "AAAAAA") as forger:
                assert forger.refusal("KV.Range", key=b"app/a") == "etcdserver: invalid auth token"
            with Caller(cluster.members[0], "root") as root, Caller(cluster.members[0], token=token) as ada:
                root.call("Auth.UserDelete", name="ada")
                assert ada.refusal("Lease.LeaseGrant", TTL=100) == STALE, "a token outlives its user"
    print("signed tokens outlive their members, and a change makes them stale", flush=True)


def main() -> int:
    binary = Binary.of(SERVER)
    began = time.monotonic()
    with Cluster(binary, 3, flags=(f"--snapshot-count={LOG_ENTRIES}", "--snapshot-catchup-entries=50")) as cluster:
        add_users(cluster)
        through_every_member(cluster)
        kills(cluster)
        by_snapshot(cluster)
        client_library(DRIVER, cluster)
        identical_logins(leader_of(cluster))
        wrong_passwords(cluster, TIMING)
        no_password_is_written(f"{BIN}/conclave-wal", cluster)
    signed_tokens(binary)
    print(f"all well, {time.monotonic() - began:.0f} s")
    return 0
