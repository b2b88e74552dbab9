"""Checks which callers each port admits under each security setting, with authentication disabled and enabled.

python3 -m e2e tls_ports_full
"""

import contextlib
import http.client
import pathlib
import re
import socket
import ssl
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from typing import Any, NamedTuple

import grpc

from cluster import HANG_LIMIT_S, Authority, Pair, wait_until
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support import rpc
from e2e.support.ctl import Started, run_ctl, tool_environment
from e2e.support.http_json import exchange
from e2e.support.settings import SERVER
from e2e.support.zookeeper.wire import Op, Wire, digest, four_letters, read_body

# root and ann have certificates of the client CA, and only root is a user. "foreign" has the name root from another CA.
NONE: frozenset[str] = frozenset()
ROOT = frozenset({"root"})
SIGNED = ROOT | {"ann"}
ALL = SIGNED | {"anonymous", "foreign"}
NOT_FOREIGN = ALL - {"foreign"}


class Setting(NamedTuple):
    """The flags, and the callers that are admitted. A pair is for authentication disabled and enabled."""

    flags: str
    pages: frozenset[str]  # health checks, metrics and the console's login page
    api: tuple[frozenset[str], frozenset[str]]
    zookeeper: tuple[frozenset[str], frozenset[str]]
    peer: frozenset[str]


TLS = "--cert-file={cert} --key-file={key} --peer-cert-file={cert} --peer-key-file={key}"
WITH_CA = TLS + " --trusted-ca-file={ca} --peer-trusted-ca-file={ca}"
MUTUAL = WITH_CA + " --client-cert-auth --peer-client-cert-auth"
CERTS_DIR = "--certs-dir={member}"
OPTIONAL = CERTS_DIR + " --client-cert-auth=false"
SETTINGS = (
    Setting("", ALL, (ALL, NONE), (ALL, NONE), ALL),
    Setting("--zookeeper-require-auth=true", ALL, (ALL, NONE), (NONE, NONE), ALL),
    Setting("--zookeeper-require-auth=false", ALL, (ALL, NONE), (ALL, ALL), ALL),
    Setting("--auto-tls --peer-auto-tls", ALL, (ALL, NONE), (ALL, NONE), ALL),
    Setting(TLS, ALL, (ALL, NONE), (ALL, NONE), ALL),
    Setting(WITH_CA, SIGNED, (SIGNED, NONE), (SIGNED, SIGNED), SIGNED),
    Setting(WITH_CA + " --client-cert-auth=false", SIGNED, (SIGNED, NONE), (SIGNED, SIGNED), SIGNED),
    Setting(MUTUAL, SIGNED, (SIGNED, ROOT), (SIGNED, SIGNED), SIGNED),
    Setting(MUTUAL + " --client-crl-file={crl} --peer-crl-file={crl}", ROOT, (ROOT, ROOT), (ROOT, ROOT), ROOT),
    Setting(MUTUAL + " --client-cert-allowed-cn=root --peer-cert-allowed-cn=root", ROOT, (ROOT, ROOT), (ROOT, ROOT), ROOT),
    Setting(MUTUAL + " --client-cert-allowed-hostname=localhost --peer-cert-allowed-hostname=localhost", ROOT, (ROOT, ROOT), (ROOT, ROOT), ROOT),
    Setting(CERTS_DIR, SIGNED, (SIGNED, ROOT), (SIGNED, SIGNED), NONE),
    Setting(CERTS_DIR + " --zookeeper-require-auth=false", SIGNED, (SIGNED, ROOT), (SIGNED, SIGNED), NONE),
    Setting(OPTIONAL, NOT_FOREIGN, (SIGNED, ROOT), (SIGNED, SIGNED), NONE),
    Setting(OPTIONAL + " --client-cert-allowed-cn=root", ROOT | {"anonymous"}, (ROOT, ROOT), (ROOT, ROOT), NONE),
    Setting(OPTIONAL + " --zookeeper-super-digest=" + digest("super", "secret"), NOT_FOREIGN, (SIGNED, ROOT), (SIGNED, SIGNED), NONE),
    Setting(OPTIONAL + " --zookeeper-require-auth=false", NOT_FOREIGN, (SIGNED, ROOT), (NOT_FOREIGN, NOT_FOREIGN), NONE),
)
LISTENERS = ("client", "client-http", "metrics", "peer", "zookeeper")


class Caller:
    """Connects with one certificate or none. Without a CA it uses no TLS. A request returns false or raises if it is rejected."""

    def __init__(self, ca: str | None, pair: Pair | None):
        self._ca, self._pair = ca, pair

    def _context(self) -> ssl.SSLContext | None:
        if self._ca is None:
            return None
        context = ssl.create_default_context(cafile=self._ca)
        if self._pair:
            context.load_cert_chain(self._pair.cert, self._pair.key)
        return context

    def call(self, port: int, method: str, **fields: Any) -> bool:
        address, options = f"{HOST}:{port}", [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
        if self._ca is None:
            channel = grpc.insecure_channel(address, options)
        else:
            files = [self._ca, self._pair.key, self._pair.cert] if self._pair else [self._ca]
            channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(*(pathlib.Path(f).read_bytes() for f in files)), options)
        with channel:
            request = rpc.request_of(method, **fields).SerializeToString()
            channel.unary_unary(f"/etcdserverpb.{method.replace('.', '/')}")(request, timeout=HANG_LIMIT_S)
        return True

    def fetch(self, port: int, path: str, body: dict[str, Any] | None = None) -> bool:
        connection = (
            http.client.HTTPSConnection(HOST, port, timeout=HANG_LIMIT_S, context=self._context())
            if self._ca
            else http.client.HTTPConnection(HOST, port, timeout=HANG_LIMIT_S)
        )
        status, text = exchange(connection, path, body)
        return status == 200 or "FLAG_NOT_FOUND" in text  # an admitted caller learns that no flags are published

    def is_serving(self, port: int) -> bool:
        return four_letters((HOST, port), "isro", self._context()) == "rw"

    def read_node(self, port: int) -> bool:
        wire = Wire((HOST, port), self._context())
        try:
            wire.send(Op.GET_DATA, read_body("/"))
            return wire.receive().err == 0
        finally:
            wire.drop()

    def shake_hands(self, port: int) -> bool:
        with socket.create_connection((HOST, port), HANG_LIMIT_S) as connection:
            if context := self._context():
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                context.maximum_version = ssl.TLSVersion.TLSv1_2  # in 1.3 the client finishes before the server has decided
                context.wrap_socket(connection).close()
        return True


def succeeds(request: Callable[..., bool], *arguments: Any, **fields: Any) -> bool:
    try:
        return request(*arguments, **fields)
    except (ConnectionError, ssl.SSLError, grpc.RpcError):
        return False


class PortsTest(unittest.TestCase):
    def make_certificates(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        authority, certs = Authority(f"{self.folder}/ca"), f"{self.folder}/certs"
        root, ann = authority.issue("root"), authority.issue("ann", sans=f"IP:{HOST}")
        self.pairs = {"anonymous": None, "root": root, "ann": ann, "foreign": Authority(f"{self.folder}/other").issue("root")}
        run_ctl("cert", "init", "--dir", certs)
        run_ctl("cert", "client", "ann", "--dir", certs)
        self.files = {"cert": root.cert, "key": root.key, "ca": authority.cert, "crl": authority.revoke(ann), "member": f"{certs}/member"}

    def start(self, stack: contextlib.ExitStack, flags: str, listeners: list[str]) -> None:
        """Starts a member, and sets `ports` and `callers`."""
        data = stack.enter_context(tempfile.TemporaryDirectory())
        self.ports = {}
        for name, port in zip(listeners, reserve_ports(len(listeners)), strict=True):
            stack.callback(port.release)
            self.ports[name] = port.number
        ca, pairs = self.files["ca"] if TLS in flags else None, self.pairs
        if "--auto-tls" in flags:
            ca = f"{data}/fixtures/client/cert.pem"
        if CERTS_DIR in flags:
            clients = f"{self.folder}/certs/clients"
            ca, pairs = f"{clients}/ann/ca.crt", pairs | {name: Pair(f"{clients}/{name}/tls.crt", f"{clients}/{name}/tls.key") for name in SIGNED}
        self.callers = {name: Caller(ca, pair) for name, pair in pairs.items()}
        urls = {name: f"{'https' if ca else 'http'}://{HOST}:{port}" for name, port in self.ports.items()}
        server = Started(
            [
                "setpriv",
                "--pdeathsig",
                "KILL",
                "--",
                SERVER,
                f"--data-dir={data}",
                f"--advertise-client-urls={urls['client']}",
                f"--initial-advertise-peer-urls={urls['peer']}",
                f"--initial-cluster=default={urls['peer']}",
                *(f"--listen-{name}-urls={url}" for name, url in urls.items()),
                *(flag.format(**self.files) for flag in flags.split()),
            ],
            tool_environment(),
        )
        stack.callback(server.close)
        server.expect("listening for ZooKeeper clients")
        wait_until(lambda: succeeds(self.callers["root"].is_serving, self.ports["zookeeper"]), HANG_LIMIT_S, "the member to serve")

    def check(self, setting: Setting, authenticating: bool) -> None:
        def expect(wanted: frozenset[str], request: Callable[..., bool], listener: str, *arguments: Any, **fields: Any) -> None:
            admitted = {name for name, caller in self.callers.items() if succeeds(request, caller, self.ports[listener], *arguments, **fields)}
            with self.subTest(authenticating=authenticating, listener=listener, request=arguments):
                self.assertEqual(admitted, wanted)

        web = "client-http" if "client-http" in self.ports else "client"
        expect(setting.api[authenticating], Caller.call, "client", "KV.Range", key=b"k")
        # Over HTTP, a certificate does not authenticate a user.
        over_http = NONE if authenticating else setting.api[False]
        for path, body in (("/v3/kv/range", {"key": "aw=="}), ("/ofrep/v1/evaluate/flags", {"context": {}})):
            expect(over_http, Caller.fetch, web, path, body)
            expect(NONE, Caller.fetch, "metrics", path, body)
        for path in ("/livez", "/metrics", "/console/"):
            expect(setting.pages, Caller.fetch, web, path)
        expect(setting.pages, Caller.fetch, "metrics", "/metrics")
        expect(setting.zookeeper[authenticating], Caller.read_node, "zookeeper")
        expect(setting.peer, Caller.shake_hands, "peer")

    def check_all(self, settings: list[Setting]) -> None:
        self.make_certificates()
        for setting in settings:
            for listeners in (list(LISTENERS), [name for name in LISTENERS if name != "client-http"]):
                with self.subTest(flags=setting.flags), contextlib.ExitStack() as stack:
                    self.start(stack, setting.flags, listeners)
                    self.check(setting, authenticating=False)
                    root, port = self.callers["root"], self.ports["client"]
                    root.call(port, "Auth.UserAdd", name="root", options={"no_password": True})
                    root.call(port, "Auth.UserGrantRole", user="root", role="root")
                    root.call(port, "Auth.AuthEnable")
                    self.check(setting, authenticating=True)

    def test_optional_certificates(self) -> None:
        self.check_all([setting for setting in SETTINGS if setting.flags == OPTIONAL])

    def test_every_setting(self) -> None:
        self.check_all(list(SETTINGS))

    def test_the_table_covers_every_listener(self) -> None:
        usage = subprocess.run([SERVER, "--help"], text=True, capture_output=True, timeout=HANG_LIMIT_S, check=True).stdout
        self.assertEqual(set(re.findall(r"--listen-([a-z-]+)-urls", usage)), set(LISTENERS))
