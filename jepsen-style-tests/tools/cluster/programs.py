"""Finds the programs of Conclave that a cluster with faults needs."""

import os
import shutil

_MODULES = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(os.path.dirname(os.path.dirname(_MODULES)), "build", "release", "bin")


def find_beside(program: str, name: str) -> str:
    """The file `name` that belongs to the same build or installation as `program`, or as this module, else that of this
    checkout's release build or the one on PATH; raises FileNotFoundError when there is none."""
    folder = os.path.dirname(os.path.abspath(program))
    installed = os.path.join(os.path.dirname(folder), "lib", "conclave")
    for place in (folder, installed, os.path.dirname(_MODULES), BUILD):
        if os.path.isfile(os.path.join(place, name)):
            return os.path.join(place, name)
    found = shutil.which(name)
    if found is None:
        raise FileNotFoundError(f"no {name} beside {program}, in {BUILD} or on PATH")
    return found
