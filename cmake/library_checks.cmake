# Checks how the installed libraries were built.
include(CheckCXXSourceCompiles)

# conclave_check_abseil(<variable>): returns the definitions that code needs to use this Abseil's mutex, as the headers of gRPC and
# Protobuf do. A release build of a current Abseil lacks Mutex::Dtor, which the header calls unless NDEBUG is defined.
function(conclave_check_abseil variable)
  set(${variable} "" PARENT_SCOPE)
  get_target_property(installed absl::status IMPORTED)
  if(installed AND TARGET absl::synchronization AND NOT absl_VERSION MATCHES "^202[0-3]")
    set(CMAKE_REQUIRED_LIBRARIES absl::synchronization)
    check_cxx_source_compiles("#include <absl/synchronization/mutex.h>\nint main() { absl::Mutex mutex; }" CONCLAVE_ABSEIL_HAS_DEBUG_CODE)
    if(NOT CONCLAVE_ABSEIL_HAS_DEBUG_CODE)
      set(${variable} NDEBUG PARENT_SCOPE)
    endif()
  endif()
endfunction()

# conclave_check_leveldb(): fails unless LevelDB is release 1.23 with RTTI.
function(conclave_check_leveldb)
  if(NOT leveldb_VERSION MATCHES "^1\\.23(\\.|$)")
    message(FATAL_ERROR "cannot use LevelDB ${leveldb_VERSION} in ${leveldb_DIR}: the storage engine depends on the files and the "
      "compactions of 1.23. Install that release, or run scripts/install-deps --conda")
  endif()
  # The package lists libraries that only a static LevelDB needs, and whose development files may be missing.
  get_target_property(type leveldb::leveldb TYPE)
  if(type STREQUAL SHARED_LIBRARY)
    set_target_properties(leveldb::leveldb PROPERTIES INTERFACE_LINK_LIBRARIES Threads::Threads)
  endif()
  set(CMAKE_REQUIRED_LIBRARIES leveldb::leveldb)
  check_cxx_source_compiles("#include <leveldb/env.h>\n#include <typeinfo>\nint main() { return *typeid(leveldb::Env).name(); }"
    CONCLAVE_LEVELDB_HAS_RTTI)
  if(NOT CONCLAVE_LEVELDB_HAS_RTTI)
    unset(CONCLAVE_LEVELDB_HAS_RTTI CACHE)
    message(FATAL_ERROR "cannot use LevelDB in ${leveldb_DIR}: a program that needs its RTTI does not link. Build LevelDB without "
      "-fno-rtti, or run scripts/install-deps --conda")
  endif()
endfunction()
