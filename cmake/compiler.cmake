# Language level, warnings, sanitizers and the compiler cache, for every target.

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
set(CONCLAVE_SANITIZE "" CACHE STRING "Sanitizers to build with, as in -fsanitize= (empty: none)")

option(CONCLAVE_OPTIMISE_TOOLS "Optimise all programs, not only the server's request path (cmake/optimisation.cmake)" ON)
option(CONCLAVE_COVERAGE "Count the runs of each line, for scripts/coverage. Needs Clang" OFF)
option(CONCLAVE_MOLD "Link with mold where it is installed" OFF)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and scanning disables unity builds
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")

# Our own CHECK is on in every build; -DNDEBUG would only hide assertions of the libraries' headers. Link-time optimisation
# saves up to 6 % of the instructions, but no time that could be measured.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -fno-omit-frame-pointer")
# Debian's hardening flags. A packager's own level of _FORTIFY_SOURCE takes precedence.
string(APPEND CMAKE_CXX_FLAGS_RELEASE " -fstack-protector-strong -Wformat-security")
if(NOT CMAKE_CXX_FLAGS MATCHES _FORTIFY_SOURCE)
  string(APPEND CMAKE_CXX_FLAGS_RELEASE " -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2")
endif()
add_link_options("$<$<CONFIG:Release>:LINKER:-z,relro,-z,now>")
# A sanitizer's report needs only line numbers, which take half the time of full symbols.
set(CMAKE_CXX_FLAGS_DEBUG "-Og -g1 -fno-omit-frame-pointer")
# For code that need not be fast, such as the sources of tests. _FORTIFY_SOURCE requires optimisation.
set(CONCLAVE_UNOPTIMISED_OPTIONS -O0 -U_FORTIFY_SOURCE)

# The development presets turn warnings into errors. A release must also build with compilers that have new warnings.
add_compile_options(-pthread -Wall -Wextra -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual)
if(CONCLAVE_SANITIZE)
  add_compile_options(-fsanitize=${CONCLAVE_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CONCLAVE_SANITIZE})
endif()
if(CONCLAVE_COVERAGE)
  # All processes of a program map one file of counters (%m%c), so the counts of a killed process remain.
  set(CONCLAVE_COUNTERS "-fprofile-instr-generate=${PROJECT_BINARY_DIR}/profiles/%m%c.profraw")
  set(counted $<NOT:$<BOOL:$<TARGET_PROPERTY:CONCLAVE_UNCOUNTED>>>)
  add_compile_options("$<${counted}:${CONCLAVE_COUNTERS};-fcoverage-mapping;-fprofile-update=atomic;-mllvm=-runtime-counter-relocation>")
  add_link_options("$<${counted}:${CONCLAVE_COUNTERS}>")
endif()

# GCC compiles faster if it collects no garbage below 1 GiB. The generated code is the same.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  add_compile_options(--param=ggc-min-heapsize=1048576)
  # Debian's Abseil includes <ciso646>, which has a #warning since GCC 15.
  add_compile_options(-Wno-cpp)
elseif(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 18)
  # Clang would give some templates other symbols than they have in libraries that GCC has compiled, such as Abseil. And it reports
  # the deprecated function that std::stable_sort of libstdc++ 12 calls.
  add_compile_options(-fclang-abi-compat=17 -Wno-deprecated-declarations)
  # ccache needs this option for precompiled headers.
  add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
endif()
# Ninja would start two more compilers than there are cores, however little memory there is.
cmake_host_system_information(RESULT machine QUERY NUMBER_OF_LOGICAL_CORES TOTAL_PHYSICAL_MEMORY)
list(POP_FRONT machine cores memory_mib)
math(EXPR compilers "(${memory_mib} + 512) / 2048")
if(compilers GREATER cores)
  set(compilers ${cores})
elseif(compilers LESS 1)
  set(compilers 1)
endif()
set(CONCLAVE_COMPILERS ${compilers} CACHE STRING "The most compilers that run at once. Each needs up to 2 GiB of memory")
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${CONCLAVE_COMPILERS})
set(CMAKE_JOB_POOL_COMPILE compilers)

find_program(MOLD_PROGRAM mold)
if(CONCLAVE_MOLD AND MOLD_PROGRAM)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold CONCLAVE_MOLD_WORKS)  # some versions cannot read the linker scripts of GCC 16
  if(CONCLAVE_MOLD_WORKS)
    add_link_options(-fuse-ld=mold)
  endif()
endif()

# Joined sources are included by their full paths. In __FILE__ those would make every checkout compile them again.
string(APPEND CMAKE_CXX_FLAGS " \"-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=\"")

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER "${PROJECT_SOURCE_DIR}/cmake/compile" "${PROJECT_SOURCE_DIR}" "${CCACHE_PROGRAM}")
endif()
