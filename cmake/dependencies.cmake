# Finds the libraries, and names all missing ones at once. scripts/install-deps installs them.

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
set(missing "")
# Older releases of Protobuf have no CMake package, and CMake's own module does not know that newer ones need Abseil.
find_package(Protobuf CONFIG QUIET)
foreach(package IN ITEMS
    absl Protobuf gRPC fmt spdlog nlohmann_json yaml-cpp CLI11 OpenSSL ZLIB "CURL;7.88" pugixml GTest Snappy leveldb tomlplusplus)
  list(GET package 0 name)
  if(NOT ${name}_FOUND)
    find_package(${package} QUIET)
  endif()
  if(NOT ${name}_FOUND)
    string(REPLACE ";" ">=" package "${package}")
    list(APPEND missing ${package})
  endif()
endforeach()
# Link Kerberos by name. Its imported target would add the folder mit-krb5 and the working directory to the server's library path.
foreach(module IN ITEMS libnghttp2 jemalloc libxcrypt libxxhash libpcre2-8 yaml-0.1 krb5-gssapi>=1.18)
  string(REGEX REPLACE "^(lib)?([a-z0-9]+).*" "\\2" name ${module})
  pkg_check_modules(${name} QUIET IMPORTED_TARGET ${module})
  if(NOT ${name}_FOUND)
    list(APPEND missing ${module})
  endif()
endforeach()
if(gRPC_FOUND AND NOT TARGET re2::re2)  # the package of gRPC looks for it
  list(APPEND missing re2)
endif()
if(missing)
  list(JOIN missing ", " missing)
  message(FATAL_ERROR "cannot find these libraries: ${missing}. Install their development packages, or run scripts/install-deps --conda")
endif()

include(library_checks)
conclave_check_leveldb()
conclave_check_abseil(abseil_definitions)
add_compile_definitions(${abseil_definitions})
