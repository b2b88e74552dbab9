"""Scenarios of conclave-chaos that test the server itself. They run only from a build folder."""
