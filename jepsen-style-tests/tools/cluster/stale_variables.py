"""Keeps the settings for another cluster away from the clients of a new one."""

import os

# A production cluster exports these, and a plain one does not replace them.
OF_PRODUCTION = (
    "ETCDCTL_CACERT",
    "ETCDCTL_CERT",
    "ETCDCTL_KEY",
    "CONCLAVE_ROOT_PASSWORD",
    "CONCLAVE_METRICS_URLS",
    "CONCLAVE_ZOOKEEPER",
    "CONCLAVE_ZOOKEEPER_KEYSTORE",
)
# These conflict with the certificate that a production cluster exports.
IDENTITIES = ("ETCDCTL_USER", "ETCDCTL_PASSWORD", "ETCDCTL_CERTS_DIR", "CONCLAVE_CONTEXT")


def remove_stale_variables(identities: bool = False) -> list[str]:
    """Removes the variables of an earlier production cluster, and optionally IDENTITIES, from this process. Returns their names."""
    names = [*(OF_PRODUCTION if "CONCLAVE_METRICS_URLS" in os.environ else ()), *(IDENTITIES if identities else ())]
    return [name for name in names if os.environ.pop(name, None) is not None]
