"""Runs the container of a Pod object with bubblewrap: its command, variables, volumes, user and read-only root file system."""

import base64
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import time

from e2e.compat.kubernetes.control_plane import ControlPlane
from e2e.support.sandbox import resolver_settings
from e2e.support.settings import BIN

PROGRAMS = ("conclave", "conclavectl", "conclave-snapshot", "conclave-backup")


@dataclasses.dataclass(frozen=True)
class Image:
    """The root file system of every container."""

    root: pathlib.Path
    mounts: dict[str, str] = dataclasses.field(default_factory=dict)  # by the path in the container

    @staticmethod
    def of_build(root: pathlib.Path) -> "Image":
        """Returns an image that consists of this machine's /usr and the programs under test."""
        root.mkdir()
        for name in ("bin", "lib", "lib64"):
            (root / name).symlink_to(f"usr/{name}")
        return Image(root, {"/usr": "/usr"} | {f"/opt/bin/{name}": os.path.realpath(f"{BIN}/{name}") for name in PROGRAMS})


def volume_folder(folder: pathlib.Path, claim: dict) -> pathlib.Path:
    """Returns the folder with the content of a PersistentVolumeClaim."""
    return folder / "volumes" / claim["metadata"]["uid"]


class Container:
    """One run of a pod's only container, as PID 1. The constructor raises ApiError if a Secret, ConfigMap or claim is missing."""

    def __init__(self, plane: ControlPlane, image: Image, folder: pathlib.Path, pod: dict, network: str, address: str, log: pathlib.Path):
        self._plane, self._folder, self._pod = plane, folder, pod
        (self._spec,) = pod["spec"]["containers"]
        self._files = pathlib.Path(tempfile.mkdtemp(prefix="container-", dir=folder))
        security = pod["spec"]["securityContext"]
        variables = self._variables()
        words = [re.sub(r"\$\((\w+)\)", lambda match: variables.get(match[1], match[0]), word)
                 for word in self._spec["command"] + self._spec.get("args", [])]
        mounts = [(source, path, True) for path, source in (image.mounts | self._name_files(address)).items()] + self._volume_mounts()
        options = ["--ro-bind", str(image.root), "/"]
        for source, path, read_only in mounts:
            _create_mount_point(image.root / path.lstrip("/"), os.path.isdir(source))
            options += ["--ro-bind" if read_only else "--bind", str(source), path]
        for path in ("proc", "dev"):
            _create_mount_point(image.root / path, True)
        reader, writer = os.pipe()
        with open(log, "ab") as output:
            self.process = subprocess.Popen(
                ["/usr/bin/nsenter", f"--net=/run/netns/{network}", "/usr/bin/bwrap", *options, "--proc", "/proc", "--dev", "/dev", "--chdir", "/",
                 "--unshare-pid", "--as-pid-1", "--unshare-uts", "--hostname", pod["metadata"]["name"][:63], "--info-fd", str(writer),
                 "setpriv", f"--reuid={security['runAsUser']}", f"--regid={security['runAsGroup']}", f"--groups={security['fsGroup']}",
                 "--bounding-set=-all", "--inh-caps=-all", "--no-new-privs", *words],
                env=variables, pass_fds=[writer], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        os.close(writer)
        with open(reader, encoding="utf-8") as info:
            self._pid = json.load(info)["child-pid"]

    def send(self, signal_number: int) -> None:
        if self.process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, signal_number)

    def stop(self, grace_s: float) -> bool:
        """Sends SIGTERM once. Returns false if the container is still running after the grace period.

        The kernel discards a signal to PID 1 until the program catches or blocks it, so this waits for a program that is still being loaded.
        """
        deadline = time.monotonic() + grace_s
        while self.process.poll() is None and not self._receives(signal.SIGTERM) and time.monotonic() < deadline:
            time.sleep(0.02)
        self.send(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(deadline - time.monotonic())
        return self.process.poll() is not None

    def _receives(self, signal_number: int) -> bool:
        try:
            status = pathlib.Path(f"/proc/{self._pid}/status").read_text()
        except OSError:
            return False
        return any(int(mask, 16) >> (signal_number - 1) & 1 for mask in re.findall(r"^Sig(?:Blk|Cgt):\s*(\w+)", status, re.MULTILINE))

    def _get(self, kind: str, name: str) -> dict:
        return self._plane.request("GET", f"/api/v1/namespaces/{self._pod['metadata']['namespace']}/{kind}/{name}")

    def _secret(self, name: str) -> dict[str, bytes]:
        return {key: base64.b64decode(value) for key, value in self._get("secrets", name)["data"].items()}

    def _variables(self) -> dict[str, str]:
        variables = {"PATH": "/opt/bin:/usr/local/bin:/usr/bin", "HOME": "/var/lib/conclave"}
        for source in self._spec.get("envFrom", []):
            variables |= {key: value.decode() for key, value in self._secret(source["secretRef"]["name"]).items()}
        for variable in self._spec.get("env", []):
            match variable:
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = self._pod["metadata"]["name"]
                case {"valueFrom": {"configMapKeyRef": {"name": name, "key": key}}}:
                    value = self._get("configmaps", name)["data"][key]
                case _:
                    value = variable["value"]
            variables[variable["name"]] = value
        return variables

    def _name_files(self, address: str) -> dict[str, str]:
        name, namespace, subdomain = self._pod["metadata"]["name"], self._pod["metadata"]["namespace"], self._pod["spec"].get("subdomain")
        full_name = f"{name}.{subdomain}.{namespace}.svc.cluster.local" if subdomain else ""
        (self._files / "hosts").write_text(f"127.0.0.1 localhost\n{address} {full_name} {name}\n")
        (self._files / "resolv.conf").write_text(resolver_settings(namespace))
        return {f"/etc/{file}": str(self._files / file) for file in ("hosts", "resolv.conf")}

    def _volume_mounts(self) -> list[tuple[pathlib.Path, str, bool]]:
        volumes = {volume["name"]: volume for volume in self._pod["spec"].get("volumes", [])}
        return [(self._prepare(volumes[mount["name"]]), mount["mountPath"], mount.get("readOnly", False))
                for mount in self._spec.get("volumeMounts", [])]

    def _prepare(self, volume: dict) -> pathlib.Path:
        """Returns the folder of a volume, with the layout, owner and modes that a kubelet gives it."""
        group = self._pod["spec"]["securityContext"]["fsGroup"]
        folder = self._files / volume["name"]
        if "persistentVolumeClaim" in volume:
            folder = volume_folder(self._folder, self._get("persistentvolumeclaims", volume["persistentVolumeClaim"]["claimName"]))
            (folder / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, group)
        folder.chmod(0o2775)
        if "secret" in volume:
            (folder / "..data").mkdir()
            for key, value in self._secret(volume["secret"]["secretName"]).items():
                (folder / "..data" / key).write_bytes(value)
                (folder / "..data" / key).chmod(volume["secret"]["defaultMode"])
                (folder / key).symlink_to(f"..data/{key}")
        return folder


def _create_mount_point(path: pathlib.Path, is_folder: bool) -> None:
    (path if is_folder else path.parent).mkdir(parents=True, exist_ok=True)
    if not is_folder:
        path.touch()
