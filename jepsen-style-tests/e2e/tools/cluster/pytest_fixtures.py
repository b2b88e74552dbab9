"""Runs pytest_cases.py with the plugin pytest-conclave, and checks that no cluster is left behind."""

import argparse
import pathlib
import shutil
import subprocess
import sys
import tempfile

from e2e import REPOSITORY
from e2e.support.ctl import tool_environment
from e2e.support.settings import BIN

PACKAGE = REPOSITORY / "jepsen-style-tests/tools/pytest-conclave"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--pip", action="store_true", help="install the plugin into a new venv, with pytest from PyPI")


def main(options: argparse.Namespace) -> None:
    environment = tool_environment()
    environment |= {"PATH": f"{BIN}:{environment['PATH']}", "PYTHONPATH": "", "ETCDCTL_USER": "of:another-cluster"}
    with tempfile.TemporaryDirectory() as folder:
        if options.pip:
            subprocess.run([sys.executable, "-m", "venv", f"{folder}/venv"], check=True)
            subprocess.run([f"{folder}/venv/bin/pip", "install", "--quiet", PACKAGE], check=True)
            command = [f"{folder}/venv/bin/pytest"]
        else:
            environment |= {"PYTHONPATH": str(PACKAGE), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
            command = [sys.executable, "-B", "-m", "pytest", "-p", "pytest_conclave"]
        cases = shutil.copy(pathlib.Path(__file__).with_name("pytest_cases.py"), folder)
        subprocess.run([*command, "-v", "--tb=short", "--strict-markers", f"--basetemp={folder}/tmp", cases], cwd=folder, env=environment, check=True)
        assert not pathlib.Path(folder, "cluster").resolve().exists(), "a cluster outlived pytest"
