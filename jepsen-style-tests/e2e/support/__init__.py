"""The modules that several suites, or the benchmarks, share. No suite imports from another one."""
