# Debian packages, one for each component of cmake/install.cmake: `cpack -G DEB` in the build folder, once the target
# `installable` is built. What they hold besides and their maintainer scripts are in packaging/debian.

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME conclave)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_COMPONENTS_ALL server tools)
set(CPACK_STRIP_FILES OFF)  # stack traces and core dumps need the symbols
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)

# Who made the packages, as for Debian's own tools.
set(CPACK_PACKAGE_CONTACT "Conclave <conclave@localhost>")
if(DEFINED ENV{DEBEMAIL})
  set(CPACK_PACKAGE_CONTACT "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PRE_BUILD_SCRIPTS "${PROJECT_SOURCE_DIR}/packaging/debian/stage.cmake")
set(scripts "${PROJECT_SOURCE_DIR}/packaging/debian")

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME conclave-server)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "systemd | systemd-standalone-sysusers | systemd-sysusers")
set(CPACK_DEBIAN_SERVER_PACKAGE_SUGGESTS "conclave-tools, etcd-client")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA "${scripts}/postinst;${scripts}/prerm;${scripts}/postrm;${scripts}/conffiles")
set(CPACK_COMPONENT_SERVER_DESCRIPTION
"Raft consensus and coordination service, server
Conclave is a strongly consistent key-value store with transactions, watches
and leases, served over the gRPC API of etcd v3. Programs use it to elect
leaders, to hold locks and to share configuration.
.
This package contains the server and runs it as a systemd service.")

set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME conclave-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION net)
set(CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS "${CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS}")
set(CPACK_DEBIAN_TOOLS_PACKAGE_CONTROL_EXTRA "${scripts}/tools/postinst;${scripts}/tools/prerm;${scripts}/tools/postrm;${scripts}/tools/conffiles")
set(CPACK_COMPONENT_TOOLS_DESCRIPTION
"Raft consensus and coordination service, tools
Conclave is a strongly consistent key-value store with transactions, watches
and leases, served over the gRPC API of etcd v3.
.
This package contains conclavectl (command-line client), conclave-backup
(continuous backup), conclave-snapshot (snapshot restore), conclave-bench (load
generator), conclave-wal (prints a member's write-ahead log) and the manual.")

if(TARGET conclave-chaos-clients AND CONCLAVE_PYTHON)
  list(APPEND CPACK_COMPONENTS_ALL testing)
  set(CPACK_DEBIAN_TESTING_PACKAGE_NAME conclave-testing)
  set(CPACK_DEBIAN_TESTING_PACKAGE_SECTION devel)
  set(CPACK_DEBIAN_TESTING_PACKAGE_DEPENDS "openssl, python3, python3-yaml, util-linux")
  set(CPACK_DEBIAN_TESTING_PACKAGE_RECOMMENDS "conclave-server | etcd-server, conclave-tools, python3-kazoo")
  set(CPACK_COMPONENT_TESTING_DESCRIPTION
"Raft consensus and coordination service, fault injection
Conclave is a strongly consistent key-value store with transactions, watches
and leases, served over the gRPC API of etcd v3.
.
This package contains conclave-chaos, which injects faults into a Conclave or
etcd cluster and its clients and checks their consistency guarantees, and
conclave-cluster, which starts clusters for tests.")
endif()

if(TARGET conclave_shared)
  list(APPEND CPACK_COMPONENTS_ALL library development)
  set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libconclave${CONCLAVE_SOVERSION})
  set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
  set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA "${scripts}/triggers")
  set(CPACK_COMPONENT_LIBRARY_DESCRIPTION
"C++ client for Conclave and etcd, shared library
The library gives C++ programs keys, transactions, watches, sessions,
elections and locks on a Conclave or etcd v3 cluster.")
  set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libconclave-dev)
  set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
  set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "libconclave${CONCLAVE_SOVERSION} (= ${PROJECT_VERSION}), libabsl-dev, libgrpc++-dev, libprotobuf-dev, libfmt-dev, libssl-dev, libpcre2-dev, libre2-dev, libyaml-dev, libyaml-cpp-dev, libleveldb-dev, nlohmann-json3-dev")
  set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION
"C++ client for Conclave and etcd, development files
The library gives C++ programs keys, transactions, watches, sessions,
elections and locks on a Conclave or etcd v3 cluster.
.
This package contains the headers, the static library, an in-process store for
unit tests, the Raft library, and the CMake and pkg-config files.")
endif()

include(CPack)
