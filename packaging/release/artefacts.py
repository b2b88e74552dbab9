"""Builds each artefact of a release. A builder writes its files into an empty folder, and raises ReleaseError or OSError."""

import dataclasses
import functools
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Callable

from release import image, wheels
from release.checkout import Checkout
from release.commands import SOURCE, ReleaseError, run
from release.tarball import build_tarball

DATA_FOLDER = "released"


@dataclasses.dataclass
class Inputs:
    """The checkout, and the intermediate results that several artefacts share."""

    checkout: Checkout
    scratch: pathlib.Path

    @functools.cached_property
    def _compiled(self) -> bool:
        # The output is not captured, because a first build takes many minutes.
        commands = (["--preset", "release", "--log-level=WARNING"], ["--build", "--preset", "release", "--target", "installable"])
        return all(subprocess.run(["cmake", *words], cwd=SOURCE, check=False).returncode == 0 for words in commands)

    @property
    def build(self) -> pathlib.Path:
        """Returns the folder of the release build, which the first call brings up to date."""
        if not self._compiled:
            raise ReleaseError("the build failed; its errors are above")
        return SOURCE / "build/release"

    @functools.cached_property
    def packages(self) -> list[pathlib.Path]:
        """Returns the Debian packages, which the first call builds."""
        return image.build_packages(self.build, self.scratch / "packages")


def debian(inputs: Inputs, output: pathlib.Path) -> None:
    for package in inputs.packages:
        shutil.copy(package, output)


def tarball(inputs: Inputs, output: pathlib.Path) -> None:
    build_tarball(inputs.build, inputs.checkout, output)


def image_archive(inputs: Inputs, output: pathlib.Path) -> None:
    """Writes an archive for `docker load`, with the name and the tag that the chart uses by default."""
    if os.geteuid() != 0:
        raise ReleaseError("mmdebstrap and buildah need root")
    version = inputs.checkout.version
    archive = output / f"conclave-image-{version}-{run('dpkg', '--print-architecture')}.tar"
    image.build_image(inputs.scratch, inputs.packages[0].parent)
    image.buildah(inputs.scratch, "push", image.IMAGE, f"docker-archive:{archive}:conclave:{version}")
    run("gzip", "--no-name", archive)


def chart(_inputs: Inputs, output: pathlib.Path) -> None:
    run("helm", "package", "packaging/helm", "--destination", output)


def wheel(inputs: Inputs, output: pathlib.Path) -> None:
    wheels.build_pure_wheel(inputs.checkout, output)


def platform_wheel(inputs: Inputs, output: pathlib.Path) -> None:
    wheels.build_platform_wheel(inputs.build, inputs.checkout, output)


def pytest_wheel(inputs: Inputs, output: pathlib.Path) -> None:
    wheels.build_pure_wheel(inputs.checkout, output, "pytest_conclave", "jepsen-style-tests/tools/pytest-conclave")


def data(inputs: Inputs, output: pathlib.Path) -> None:
    """Records the data for the compatibility tests, and checks that this release opens it."""
    test = (sys.executable, "jepsen-style-tests/e2e", f"--bin={inputs.build}/bin")
    folder, commit = f"--folder={output / DATA_FOLDER}", inputs.checkout.commit
    run(*test, "released_record", f"--release={commit}", folder)
    run(*test, "released", f"--release={commit}", folder)
    run(*test, "released_managed", f"--record={commit}", folder)


@dataclasses.dataclass(frozen=True)
class Artefact:
    summary: str
    tools: str  # needed on PATH
    builder: Callable[[Inputs, pathlib.Path], None]

    def build(self, inputs: Inputs, output: pathlib.Path) -> None:
        if missing := [tool for tool in self.tools.split() if not shutil.which(tool)]:
            raise ReleaseError(f"cannot find {', '.join(missing)}; scripts/install-deps --release installs the tools")
        self.builder(inputs, output)


ARTEFACTS = {
    "tarball": Artefact("the server and the tools with their libraries", "cmake dpkg patchelf", tarball),
    "debian": Artefact("the Debian packages", "cmake cpack dpkg", debian),
    "image": Artefact("the container image, for `docker load`; needs root", "cmake cpack dpkg buildah mmdebstrap", image_archive),
    "chart": Artefact("the Helm chart; needs helm on PATH, or micromamba to install it", "helm", chart),
    "wheel": Artefact("the Python package; downloads its build backend from PyPI", "", wheel),
    "platform-wheel": Artefact("the same package with conclavectl and its libraries", "cmake dpkg patchelf", platform_wheel),
    "pytest-wheel": Artefact("the pytest fixtures; downloads their build backend from PyPI", "", pytest_wheel),
    "data": Artefact("data directories and a backup, for the compatibility tests of later releases", "cmake protoc", data),
}
