"""Builds the files of a release. scripts/release runs this package, and the tests of the image and the tarball import it."""
