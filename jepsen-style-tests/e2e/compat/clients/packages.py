"""The commands that run the clients of other languages. What they need is in jetcd/pom.xml and etcd3/package.json."""

import pathlib

from e2e.support.packages import class_path, node_modules

HERE = pathlib.Path(__file__).resolve().parent


def jetcd() -> list[str]:
    """The command that runs jetcd/Smoke.java."""
    # One pass of the compiler is enough for a program that lives some seconds.
    return ["java", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-cp", class_path(HERE / "jetcd/pom.xml"), f"{HERE}/jetcd/Smoke.java"]


def etcd3() -> list[str]:
    """The command that runs etcd3/smoke.js."""
    modules = node_modules(HERE / "etcd3/package.json")
    return ["env", f"NODE_PATH={modules}", "node", f"{HERE}/etcd3/smoke.js"]
