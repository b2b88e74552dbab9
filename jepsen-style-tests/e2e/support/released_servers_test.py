"""Checks the cache of released programs and of downloaded tools, with a stub in place of CMake."""

import concurrent.futures
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from e2e.support import released_servers, releases, user_cache

OLDER = "0a9ce963"
# Logs each build, and writes a script for each target. Fails once if the file `fail` exists.
CMAKE = """#!/bin/sh
[ "$1" = --build ] || exit 0
echo "$*" >>"$STUB/builds"
if rm "$STUB/fail" 2>/dev/null; then exit 1; fi
mkdir -p build/release/bin
for word; do
  case $word in conclave*) echo '#!/bin/sh' >"build/release/bin/$word" && chmod +x "build/release/bin/$word" ;; esac
done
"""


class CacheTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "cmake").write_text(CMAKE)
        (self.folder / "cmake").chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.folder}:{os.environ['PATH']}", STUB=str(self.folder)))
        self.enterContext(mock.patch.object(user_cache, "FOLDER", self.folder / "cache"))
        self.enterContext(mock.patch.object(released_servers, "CACHE", self.folder / "cache/released"))
        self.enterContext(mock.patch.object(released_servers, "export", lambda _release, source: source.mkdir(exist_ok=True)))

    def builds(self):
        return (self.folder / "builds").read_text().splitlines()

    def programs_beside(self, release, with_tools=False):
        return set(os.listdir(os.path.dirname(released_servers.find(release, with_tools))))

    def test_concurrent_tests_build_the_latest_release_once(self):
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(list(pool.map(self.programs_beside, [releases.LATEST] * 4)), [{"conclave"}] * 4)
        self.assertEqual(self.programs_beside(releases.LATEST, with_tools=True), {"conclave", *released_servers.TOOLS})
        self.assertEqual(len(self.builds()), 1)

    def test_an_older_release_gets_its_tools_on_demand(self):
        self.assertEqual(self.programs_beside(OLDER), {"conclave"})
        self.assertEqual(self.programs_beside(OLDER, with_tools=True), {"conclave", *released_servers.TOOLS})
        self.assertEqual(self.programs_beside(OLDER), {"conclave"})
        self.assertEqual(["conclavectl" in build for build in self.builds()], [False, True])

    def test_a_failed_build_is_repeated(self):
        (self.folder / "fail").touch()
        with self.assertRaisesRegex(SystemExit, "cannot build the server of"):
            released_servers.find(OLDER)
        self.assertEqual(self.programs_beside(OLDER), {"conclave"})
        self.assertFalse((released_servers.CACHE / OLDER / "source").exists())

    def test_a_server_without_its_libraries_is_rebuilt(self):
        pathlib.Path(released_servers.find(OLDER)).write_text("#!/bin/sh\nexit 127\n")
        self.assertTrue(released_servers.starts(pathlib.Path(released_servers.find(OLDER))))
        self.assertEqual(len(self.builds()), 2)

    def test_an_interrupted_download_leaves_no_files(self):
        def fail(folder):
            (folder / "part").touch()
            raise OSError("the connection was reset")

        with self.assertRaises(OSError):
            user_cache.cached_tool("tool-1", fail)
        self.assertFalse(user_cache.tool_path("tool-1").exists())
        user_cache.cached_tool("tool-1", lambda folder: (folder / "whole").touch())
        self.assertEqual(os.listdir(user_cache.cached_tool("tool-1", fail)), ["whole"])
