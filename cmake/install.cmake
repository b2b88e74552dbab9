# What `cmake --install` puts where, in four components: server, tools, library (the shared one) and development. docs/reference/packages.md
# tells how they are used, cmake/packages.cmake makes Debian packages of them.

# Where Debian's linker, pkg-config and CMake look, under /usr and /usr/local alike.
if(CMAKE_LIBRARY_ARCHITECTURE AND EXISTS /etc/debian_version)
  set(CMAKE_INSTALL_LIBDIR "lib/${CMAKE_LIBRARY_ARCHITECTURE}" CACHE STRING "Where libraries go, below the prefix")
endif()
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(abseil_check)

# ---- programs ----

install(TARGETS conclave RUNTIME COMPONENT server)
set(tools conclave-bench conclave-snapshot conclave-wal)
if(TARGET conclavectl)
  list(APPEND tools conclavectl conclave-backup)
endif()
install(TARGETS ${tools} RUNTIME COMPONENT tools)
set_property(TARGET conclave ${tools} APPEND PROPERTY LINK_OPTIONS LINKER:--as-needed)

# Builds all that is installed, and nothing else.
add_custom_target(installable DEPENDS conclave ${tools})
add_dependencies(system_tests installable)

# The unit names the program by its path, which is known when it is installed.
set(packaging "${PROJECT_SOURCE_DIR}/packaging")
function(conclave_install_service name component)
  install(CODE "
    set(CONCLAVE_BINDIR \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
    configure_file(\"${packaging}/${name}.service.in\" \"${PROJECT_BINARY_DIR}/packaging/${name}.service\" @ONLY)"
    COMPONENT ${component})
  install(FILES "${PROJECT_BINARY_DIR}/packaging/${name}.service" DESTINATION lib/systemd/system COMPONENT ${component})
  install(FILES "${packaging}/${name}.sysusers" DESTINATION lib/sysusers.d RENAME ${name}.conf COMPONENT ${component})
endfunction()
conclave_install_service(conclave server)
conclave_install_service(conclave-backup tools)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs/operations/monitoring" DESTINATION "${CMAKE_INSTALL_DATADIR}/conclave" COMPONENT server)
install(DIRECTORY "${packaging}/helm/rules/" DESTINATION "${CMAKE_INSTALL_DATADIR}/conclave/monitoring" COMPONENT server)

# No Debian package has this component. Each has the notices in its own copyright file.
install(FILES "${packaging}/THIRD-PARTY-NOTICES" TYPE DOC COMPONENT notices)

# ---- the libraries ----

add_dependencies(installable conclave_static conclave_shared conclave_testing_library)
set(config_dir "${CMAKE_INSTALL_LIBDIR}/cmake/conclave")
install(DIRECTORY "${PROJECT_SOURCE_DIR}/client/include/conclave" TYPE INCLUDE COMPONENT development
  FILES_MATCHING PATTERN "*.h" PATTERN abseil_check.h EXCLUDE)
conclave_write_abseil_check("${PROJECT_BINARY_DIR}/packaging/abseil_check.h")
install(FILES "${PROJECT_BINARY_DIR}/packaging/abseil_check.h" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/conclave" COMPONENT development)
install(FILES "${PROJECT_SOURCE_DIR}/client/c/conclave_lead.h" TYPE INCLUDE COMPONENT development)
install(FILES "${testing_library}" TYPE LIB COMPONENT development)
foreach(form IN ITEMS static shared)
  install(TARGETS conclave_${form} EXPORT conclave-${form}
    ARCHIVE COMPONENT development
    LIBRARY COMPONENT library NAMELINK_COMPONENT development
    INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  install(EXPORT conclave-${form} NAMESPACE conclave:: DESTINATION "${config_dir}" COMPONENT development)
endforeach()
configure_package_config_file("${packaging}/conclave-config.cmake.in" "${PROJECT_BINARY_DIR}/packaging/conclave-config.cmake"
  INSTALL_DESTINATION "${config_dir}" NO_SET_AND_CHECK_MACRO)
# Every release serves the programs of earlier ones, which ask for 0.1.
write_basic_package_version_file("${PROJECT_BINARY_DIR}/packaging/conclave-config-version.cmake" COMPATIBILITY SameMajorVersion)
install(FILES "${PROJECT_BINARY_DIR}/packaging/conclave-config.cmake" "${PROJECT_BINARY_DIR}/packaging/conclave-config-version.cmake"
  DESTINATION "${config_dir}" COMPONENT development)

# pkg-config names the libraries that ours links as Debian's files for it do.
set(private_requires "")
foreach(library IN LISTS libconclave_links)
  if(library MATCHES "^absl::(.+)$")
    list(APPEND private_requires absl_${CMAKE_MATCH_1})
  elseif(library MATCHES "^(gRPC|fmt)::(.+)$")
    list(APPEND private_requires ${CMAKE_MATCH_2})
  elseif(library MATCHES "^OpenSSL::(.+)$")
    string(TOLOWER "lib${CMAKE_MATCH_1}" name)
    list(APPEND private_requires ${name})
  elseif(library STREQUAL protobuf::libprotobuf)
    list(APPEND private_requires protobuf)
  elseif(library MATCHES "^(nlohmann_json|re2)::|^(yaml-cpp)$")
    list(APPEND private_requires ${CMAKE_MATCH_1}${CMAKE_MATCH_2})
  elseif(library STREQUAL yaml)
    list(APPEND private_requires yaml-0.1)
  elseif(library STREQUAL pcre2-8)
    list(APPEND private_requires libpcre2-8)
  elseif(NOT library STREQUAL Threads::Threads)
    message(FATAL_ERROR "conclave.pc: what does pkg-config call ${library}?")
  endif()
endforeach()
list(JOIN private_requires ", " CONCLAVE_PRIVATE_REQUIRES)
set(pkgconfig_dir "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
file(RELATIVE_PATH CONCLAVE_PREFIX_FROM_PKGCONFIG "/${pkgconfig_dir}" "/")
set(testing_requires ${CONCLAVE_TESTING_LINKS})
list(FILTER testing_requires INCLUDE REGEX "^absl::")
list(TRANSFORM testing_requires REPLACE "^absl::" "absl_")
list(JOIN testing_requires ", " CONCLAVE_TESTING_REQUIRES)
set(testing_libraries ${CONCLAVE_TESTING_LINKS})
list(FILTER testing_libraries EXCLUDE REGEX "^absl::")
list(TRANSFORM testing_libraries PREPEND "-l")
list(JOIN testing_libraries " " CONCLAVE_TESTING_LIBRARIES)
foreach(name IN ITEMS conclave conclave-testing)
  configure_file("${packaging}/${name}.pc.in" "${PROJECT_BINARY_DIR}/packaging/${name}.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/packaging/${name}.pc" DESTINATION "${pkgconfig_dir}" COMPONENT development)
endforeach()
