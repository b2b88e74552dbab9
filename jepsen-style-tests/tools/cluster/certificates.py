"""An authority that issues certificates for tests by the program openssl, good ones and bad ones."""

import dataclasses
import datetime
import itertools
import os
import subprocess

SETTINGS = """
[ca]
default_ca = tests
[tests]
database = {0}/index.txt
new_certs_dir = {0}
rand_serial = yes
default_md = sha256
policy = names
unique_subject = no
copy_extensions = copy
default_crl_days = 30
x509_extensions = identifiers
[identifiers]
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
[names]
commonName = optional
organizationName = optional
"""


@dataclasses.dataclass(frozen=True)
class Pair:
    """The files of a certificate and of its key, in PEM."""

    cert: str
    key: str


def _time(days: float) -> str:
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)).strftime("%Y%m%d%H%M%SZ")


class Authority:
    """Issues into a directory of its own."""

    def __init__(self, directory: str, name: str = "authority"):
        os.makedirs(directory)
        self.directory = directory
        self.cert = os.path.join(directory, "ca.crt")
        self._key = os.path.join(directory, "ca.key")
        self._settings = os.path.join(directory, "ca.conf")
        self._numbers = itertools.count()
        with open(self._settings, "w", encoding="utf-8") as settings:
            settings.write(SETTINGS.format(directory))
        open(os.path.join(directory, "index.txt"), "w", encoding="utf-8").close()
        self._openssl(
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "1000",
            "-subj",
            f"/CN={name}",
            "-addext",
            "keyUsage=critical,keyCertSign,cRLSign",  # Python 3.13 and later reject a CA without it
            "-keyout",
            self._key,
            "-out",
            self.cert,
        )

    @staticmethod
    def _openssl(*arguments: str) -> None:
        done = subprocess.run(["openssl", *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"openssl {arguments[0]}: {done.stderr}"

    def issue(
        self,
        name: str = "m",
        sans: str = "IP:127.0.0.1,DNS:localhost",
        usage: str = "serverAuth,clientAuth",
        from_days: float = -1,
        to_days: float = 30,
        rsa_bits: int = 0,
    ) -> Pair:
        """A new pair, with the common name `name` unless that is empty; with `rsa_bits` not of an elliptic curve."""
        stem = os.path.join(self.directory, f"{name or 'client'}-{next(self._numbers)}")
        kind = ["rsa:" + str(rsa_bits)] if rsa_bits else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        subject = f"/CN={name}" if name else "/O=conclave"
        self._openssl(
            "req",
            "-new",
            "-newkey",
            *kind,
            "-nodes",
            "-subj",
            subject,
            "-addext",
            f"subjectAltName={sans}",
            "-addext",
            f"extendedKeyUsage={usage}",
            "-keyout",
            f"{stem}.key",
            "-out",
            f"{stem}.csr",
        )
        self._openssl(
            "ca",
            "-batch",
            "-notext",
            "-config",
            self._settings,
            "-cert",
            self.cert,
            "-keyfile",
            self._key,
            "-startdate",
            _time(from_days),
            "-enddate",
            _time(to_days),
            "-in",
            f"{stem}.csr",
            "-out",
            f"{stem}.crt",
        )
        return Pair(f"{stem}.crt", f"{stem}.key")

    def revoke(self, *pairs: Pair) -> str:
        """The file of a list, in DER, of all that were ever revoked, these included."""
        common = ("-config", self._settings, "-cert", self.cert, "-keyfile", self._key)
        for pair in pairs:
            self._openssl("ca", *common, "-revoke", pair.cert)
        pem, der = (os.path.join(self.directory, f"revoked.{form}") for form in ("pem", "der"))
        self._openssl("ca", *common, "-gencrl", "-out", pem)
        self._openssl("crl", "-in", pem, "-outform", "DER", "-out", der)
        return der


@dataclasses.dataclass(frozen=True)
class Tls:
    """How a cluster uses TLS. `own` is the pair of its members, `client` that of whoever asks them."""

    authority: str
    own: Pair
    client: Pair
    clients: bool = True  # else their URLs are http
    peers: bool = True
    signed_by_members: bool = False  # each its own, instead of `own`

    def flags(self) -> list[str]:
        """All flags about it; those of URLs that are http are ignored, but for dialling."""
        if self.signed_by_members:
            return ["--auto-tls", "--peer-auto-tls"]
        return [
            f"--{side}{name}={value}"
            for side in ("", "peer-")
            for name, value in (("cert-file", self.own.cert), ("key-file", self.own.key), ("trusted-ca-file", self.authority), ("client-cert-auth", "true"))
        ]
