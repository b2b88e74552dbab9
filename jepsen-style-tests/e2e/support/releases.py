"""Lists the releases and their archives. The list is explicit, so that a lost archive fails a test instead of removing it."""

import argparse
import pathlib
import tarfile

from e2e import REPOSITORY

FOLDER = REPOSITORY / "jepsen-style-tests/e2e/compat/released"
DATA = "data.tar.xz"  # see data.py there
MANAGED = "managed.tar.xz"  # see managed.py
RAFT = "raft.tar.xz"  # see raft_program.cc of the release
# By commit, the oldest first.
ARCHIVES = {
    "52b0e14": (DATA,),
    "437198c": (DATA,),
    "0a9ce963": (DATA, MANAGED),
    "49524694": (DATA, MANAGED, RAFT),
    "e0efcbb0": (DATA, MANAGED, RAFT),
}
LATEST = list(ARCHIVES)[-1]


def having(archive: str) -> list[str]:
    """Returns the releases that must have the archive. Fails if a release's folder or archive is not in the list."""
    listed = [release for release, archives in ARCHIVES.items() if archive in archives]
    folders = {path.name for path in FOLDER.glob("[0-9a-f]*") if path.is_dir()}
    stored = {path.parent.name for path in FOLDER.glob(f"*/{archive}")}
    unlisted = (folders - set(ARCHIVES)) | (stored - set(listed))
    assert not unlisted, f"no test opens {archive} of {', '.join(sorted(unlisted))}; add it to ARCHIVES in {__file__}"
    return listed


def add_folder_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--folder",
        type=lambda text: pathlib.Path(text).resolve(),
        default=FOLDER,
        help="holds a folder of archives for each release (default: the one in the repository)",
    )


def unpack(release: str, archive: str, directory: str, folder: pathlib.Path = FOLDER) -> None:
    """Extracts an archive into the directory. Raises FileNotFoundError if the archive is missing."""
    with tarfile.open(folder / release / archive) as packed:
        packed.extractall(directory)


def pack(release: str, archive: str, directory: str, folder: pathlib.Path) -> None:
    """Writes the directory as a new archive. Raises FileExistsError if the release already has it."""
    for reserve in pathlib.Path(directory).glob("*/member/wal/reserve"):
        reserve.write_bytes(bytes(reserve.stat().st_size))  # random filler that is never read, and would not compress
    path = folder / release / archive
    path.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(path, "x:xz", preset=2) as packed:
        packed.add(directory, arcname=".")
    print(f"{path}: {path.stat().st_size} bytes")
