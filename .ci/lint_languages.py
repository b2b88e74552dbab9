"""The commands with which .ci/lint checks C, Go and Java."""

import os
import shutil
import subprocess

C_FLAGS = ["-std=gnu99", "-I.", "-Iclient/c", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow"]
NEWEST_ETCD = os.path.abspath(os.path.join(__file__, "../../jepsen-style-tests/e2e/compat/differential/newest_etcd.py"))


def kind_of(path: str) -> str | None:
    """Returns "c", "go", "java" or None. The Java programs of the tests are left out, because they need Maven's packages."""
    if path.endswith(".java"):
        return "java" if path.startswith("client/") else None
    return "c" if path.endswith(".c") else "go" if path.endswith(".go") else None


def c_command(paths: list[str]) -> list[str]:
    """Checks the sources and the C header as C99, with the compiler's warnings. The header is also checked as C++."""
    return ["clang-tidy-16", "--quiet", "--checks=clang-diagnostic-*", "--header-filter=client/c/", *paths, "--", *C_FLAGS]


def is_in_go_module(path: str) -> bool:
    """Returns true if the file's folder has a go.mod. Checking such a file downloads and compiles the module's dependencies."""
    return os.path.exists(os.path.join(os.path.dirname(path), "go.mod"))


def go_commands(paths: list[str]) -> list[list[str]]:
    """Checks a module as a whole, with a Go that is recent enough for etcd's client, and each other file as a program of its own."""
    commands = [["gofmt", "-d", *paths], *(["go", "vet", path] for path in paths if not is_in_go_module(path))]
    if modules := sorted({os.path.dirname(path) for path in paths if is_in_go_module(path)}):
        go = subprocess.run([NEWEST_ETCD, "go"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip() or "go"
        commands += [["env", "-u", "GOROOT", "-C", module or ".", go, "vet", "."] for module in modules]
    return commands


def java_command(paths: list[str]) -> list[str]:
    """Compiles with all warnings."""
    return ["env", "-u", "JAVA_TOOL_OPTIONS", "javac", "-Xlint:all", "-d", "build/lint/java", *paths]


def missing_kinds() -> list[str]:
    """Returns the languages whose tools are absent. Only tier 3 installs them."""
    return [kind for kind, tool in (("go", "go"), ("java", "javac")) if not shutil.which(tool)]
