"""The commands that run the clients of other languages. What they need is in jetcd/pom.xml and etcd3/package.json."""

import pathlib

from e2e.support.packages import class_path, fetched

HERE = pathlib.Path(__file__).resolve().parent


def jetcd() -> list[str]:
    """The command that runs jetcd/Smoke.java."""
    # One pass of the compiler is enough for a program that lives some seconds.
    return ["java", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-cp", class_path(HERE / "jetcd/pom.xml"), f"{HERE}/jetcd/Smoke.java"]


def etcd3() -> list[str]:
    """The command that runs etcd3/smoke.js."""
    modules = fetched(HERE / "etcd3/package.json", ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"]) / "node_modules"
    return ["env", f"NODE_PATH={modules}", "node", f"{HERE}/etcd3/smoke.js"]
