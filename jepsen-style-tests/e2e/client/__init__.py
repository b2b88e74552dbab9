"""The client library and conclavectl against real servers."""
