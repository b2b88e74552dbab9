add_subdirectory(core)
add_subdirectory(wal)
add_subdirectory(transport)
