"""Builds the images of the test node. Conclave's comes from the Debian packages, through the code of scripts/release."""

import pathlib
import tempfile

import yaml

from e2e import REPOSITORY
from e2e.support import released_servers
from e2e.support.settings import BUILD
from release.image import IMAGE, build_image, build_packages, buildah
from release.libraries import DEBIAN_LIBRARIES, loaded_by

CHART = REPOSITORY / "packaging/helm"
TOOLS = REPOSITORY / "build/kubernetes/bin"
REGISTRY = "registry.example"
VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
OLD_COMMIT, OLD_VERSION = "49524694", "0.4.0"
GCC_RUNTIME = ("libstdc++.so.6", "libgcc_s.so.1")


def build_images(output: pathlib.Path) -> None:
    """Writes one archive for each image that the folder lacks. The images of OLD_VERSION have that release's server, and today's tools."""
    old_server = released_servers.find(OLD_COMMIT)
    control_plane = [TOOLS / f"kube-{name}" for name in ("apiserver", "controller-manager", "scheduler")]
    images: dict[str, tuple[str, list, str]] = {  # the base, the files for /usr/bin, and a setting
        "pause:3.10.1": ("scratch", ["/bin/busybox"], '--entrypoint=["/usr/bin/busybox","sleep","2147483647"]'),
        "control-plane:local": ("localhost/base", control_plane, ""),
        f"conclave:{VERSION}": (IMAGE, [], ""),
        f"conclave:{OLD_VERSION}": (IMAGE, [old_server], ""),
        f"etcd:{VERSION}": (IMAGE, [], "--user=0"),
        f"etcd:{OLD_VERSION}": (IMAGE, [old_server], "--user=0"),
    }
    missing = {name: path for name in images if not (path := output / f"{name.replace(':', '-')}.image").exists()}
    if not missing:
        return
    output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=output) as temporary:
        folder = pathlib.Path(temporary)
        build_packages(pathlib.Path(BUILD), folder / "packages", "server", "tools")
        build_image(folder, folder / "packages")
        for name, path in missing.items():
            base, files, setting = images[name]
            container = buildah(folder, "from", "--pull-never", base)
            if files:
                buildah(folder, "copy", container, *files, "/usr/bin/")
            if old_server in files:
                # The default compiler has built it, whose runtime may be newer than Debian's.
                for library, file in loaded_by([pathlib.Path(old_server)]).items():
                    if library in GCC_RUNTIME:
                        buildah(folder, "copy", container, file, DEBIAN_LIBRARIES / library)
            if setting:
                buildah(folder, "config", setting, container)
            buildah(folder, "commit", "--rm", container, f"docker-archive:{folder}/new:{REGISTRY}/{name}")
            (folder / "new").rename(path)
