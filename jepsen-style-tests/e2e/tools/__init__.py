"""The tools that users install, tested with real processes. Their unit tests are beside their sources."""
