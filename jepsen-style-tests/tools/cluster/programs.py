"""Finds the programs of Conclave that a cluster with faults needs."""

import os
import shutil
import sys

_MODULES = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.path.join(os.path.dirname(os.path.dirname(_MODULES)), "build", "release", "bin")


def _places_beside(program: str) -> tuple[str, ...]:
    folder = os.path.dirname(os.path.abspath(program))
    return folder, os.path.join(os.path.dirname(folder), "lib", "conclave")


def find_own(name: str) -> str | None:
    """Returns the file `name` of the running tool's build or installation, if it has one. The server may be of another release."""
    paths = (os.path.join(place, name) for place in (*_places_beside(os.path.realpath(sys.argv[0])), os.path.dirname(_MODULES)))
    return next((path for path in paths if os.path.isfile(path)), None)


def find_beside(program: str, name: str) -> str:
    """The file `name` that belongs to the same build or installation as `program`, or as this module, else that of this
    checkout's release build or the one on PATH; raises FileNotFoundError when there is none."""
    for place in (*_places_beside(program), os.path.dirname(_MODULES), BUILD):
        if os.path.isfile(os.path.join(place, name)):
            return os.path.join(place, name)
    found = shutil.which(name)
    if found is None:
        raise FileNotFoundError(f"no {name} beside {program}, in {BUILD} or on PATH")
    return found
