"""Clients of other languages, fetched by those languages' own tools into build/, once.

Each folder here lists the packages of one client in a pom.xml, package.json or requirements.txt.
"""

import hashlib
import os
import shutil
import subprocess

from e2e import REPOSITORY

HERE = os.path.dirname(os.path.abspath(__file__))
BUILD = REPOSITORY / "build"


class UnavailableError(Exception):
    """A client cannot be had here; says why."""


def _fetched(description: str, command: list[str]) -> str:
    """The directory with what the file `description` names; `command` fetches that into its working directory."""
    with open(os.path.join(HERE, description), "rb") as file:
        sum_of_it = hashlib.sha256(file.read()).hexdigest()[:8]
    directory = os.path.join(BUILD, f"client-{os.path.dirname(description)}-{sum_of_it}")
    if os.path.exists(directory):
        return directory
    unfinished = f"{directory}.new"
    shutil.rmtree(unfinished, ignore_errors=True)
    os.makedirs(unfinished)
    shutil.copy(os.path.join(HERE, description), unfinished)
    if subprocess.run(command, cwd=unfinished, stdin=subprocess.DEVNULL, check=False).returncode != 0:
        raise UnavailableError(f"{command[0]} cannot fetch what {description} names")
    os.replace(unfinished, directory)
    return directory


def jetcd() -> list[str]:
    """The command that runs jetcd/Smoke.java."""
    fetched = _fetched("jetcd/pom.xml", ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=jars"])
    # One pass of the compiler is enough for a program that lives some seconds.
    return ["java", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-cp", os.path.join(fetched, "jars", "*"),
            os.path.join(HERE, "jetcd", "Smoke.java")]


def etcd3() -> list[str]:
    """The command that runs etcd3/smoke.js."""
    fetched = _fetched("etcd3/package.json", ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"])
    return ["env", f"NODE_PATH={os.path.join(fetched, 'node_modules')}", "node", os.path.join(HERE, "etcd3", "smoke.js")]


def zookeeper_class_path() -> str:
    """Returns the class path of the ZooKeeper release in zookeeper/pom.xml."""
    return class_path("zookeeper")


def class_path(project: str) -> str:
    """Returns the class path of the dependencies in PROJECT/pom.xml. Raises UnavailableError."""
    fetched = _fetched(f"{project}/pom.xml", ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=jars"])
    return os.path.join(fetched, "jars", "*")


def kazoo_python() -> str:
    """Returns an interpreter that has the packages of kazoo/requirements.txt. Raises UnavailableError."""
    install = "/usr/bin/python3 -m venv venv && venv/bin/python -m pip install --quiet --requirement requirements.txt"
    return os.path.join(_fetched("kazoo/requirements.txt", ["sh", "-c", install]), "venv", "bin", "python")
