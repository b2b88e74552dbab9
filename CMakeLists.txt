# The minimum is the CMake of Debian 12, on which a build needs no other source of packages.
cmake_minimum_required(VERSION 3.25...4.4)

# The Helm chart holds the version of the whole project.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS packaging/helm/Chart.yaml)
file(STRINGS packaging/helm/Chart.yaml version REGEX "^version:")
string(REGEX MATCH "[0-9.]+" version "${version}")
# The presets name a compiler that is used if it is installed, unless the user has chosen one.
if(CONCLAVE_PREFERRED_COMPILER AND NOT CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX})
  find_program(CMAKE_CXX_COMPILER NAMES ${CONCLAVE_PREFERRED_COMPILER} c++ g++ clang++)
endif()
project(conclave VERSION ${version} LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
if(NOT PROJECT_IS_TOP_LEVEL)
  include(subproject)
  return()
endif()
include(compiler)
include(dependencies)
include(targets)
include(tests)
include(precompiled)

enable_testing()
include(GoogleTest)

set(source_folders base raft kvstore server client jepsen-style-tests)
conclave_watch_source_marks(${source_folders})
foreach(source_folder IN LISTS source_folders)
  add_subdirectory(${source_folder})
endforeach()

include(client_library)
include(testing_library)
include(install)
include(raft_library)
include(install_tools)
include(install_testing)
include(packages)
add_subdirectory(packaging)
include(optimisation)
conclave_reuse_precompiled_headers()
