"""Spring Boot, for the tests in which it reads rendered files."""

import pathlib

from e2e.support import packages


def class_path() -> str:
    """Returns the class path of Spring Boot 3.3, which Maven fetches once. Raises packages.UnavailableError."""
    return packages.class_path(pathlib.Path(__file__).with_name("pom.xml"))
