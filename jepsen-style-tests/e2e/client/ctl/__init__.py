"""The commands of conclavectl."""
