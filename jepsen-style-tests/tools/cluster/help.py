"""The parts of --help that conclave-chaos and conclave-cluster share. Their launcher answers --version."""

import argparse

MANUAL_NOTE = "The manual is in share/doc/conclave/docs below the prefix, such as /usr."


class HelpParser(argparse.ArgumentParser):
    """A parser whose help can begin with a description and examples, before the usage."""

    introduction = ""

    def format_help(self) -> str:
        if not self.introduction:
            return super().format_help()
        return f"{self.introduction}\n{super().format_help()}\n`{self.prog} --version` prints the version.\n{MANUAL_NOTE}\n"
