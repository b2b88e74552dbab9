"""The history of an election under faults, and its checker."""
