"""The commands with which .ci/lint checks C, Go and Java."""

import shutil

C_FLAGS = ["-std=gnu99", "-I.", "-Iclient/c", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow"]


def kind_of(path: str) -> str | None:
    """Returns "c", "go", "java" or None. The Java programs of the tests are left out, because they need Maven's packages."""
    if path.endswith(".java"):
        return "java" if path.startswith("client/") else None
    return "c" if path.endswith(".c") else "go" if path.endswith(".go") else None


def c_command(paths: list[str]) -> list[str]:
    """Checks the sources and the C header as C99, with the compiler's warnings. The header is also checked as C++."""
    return ["clang-tidy-16", "--quiet", "--checks=clang-diagnostic-*", "--header-filter=client/c/", *paths, "--", *C_FLAGS]


def go_commands(paths: list[str]) -> list[list[str]]:
    """Checks each file as a program of its own."""
    return [["gofmt", "-d", *paths], *(["go", "vet", path] for path in paths)]


def java_command(paths: list[str]) -> list[str]:
    """Compiles with all warnings."""
    return ["env", "-u", "JAVA_TOOL_OPTIONS", "javac", "-Xlint:all", "-d", "build/lint/java", *paths]


def missing_kinds() -> list[str]:
    """Returns the languages whose tools are absent. Only tier 3 installs them."""
    return [kind for kind, tool in (("go", "go"), ("java", "javac")) if not shutil.which(tool)]
