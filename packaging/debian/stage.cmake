# CPack runs this when the files of all packages lie in their folders, one for each component, and before it packs them. It
# adds what only Debian's packages have.

set(package_server conclave-server)
set(package_tools conclave-tools)
set(package_testing conclave-testing)
set(package_library ${CPACK_DEBIAN_LIBRARY_PACKAGE_NAME})
set(package_development libconclave-dev)

string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
set(changelog "conclave (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * Packages made by the build of Conclave itself.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")

file(READ "${CMAKE_CURRENT_LIST_DIR}/copyright" copyright)
file(READ "${CMAKE_CURRENT_LIST_DIR}/../THIRD-PARTY-NOTICES" notices)

foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  set(root "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/${component}")
  set(documents "${root}/usr/share/doc/${package_${component}}")
  file(MAKE_DIRECTORY "${documents}")
  file(WRITE "${documents}/copyright" "${copyright}\n${notices}")
  file(WRITE "${documents}/changelog" "${changelog}")
  execute_process(COMMAND gzip -9nf "${documents}/changelog" COMMAND_ERROR_IS_FATAL ANY)
endforeach()

set(settings "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/server/etc/default")
file(MAKE_DIRECTORY "${settings}")
file(COPY_FILE "${CMAKE_CURRENT_LIST_DIR}/conclave.default" "${settings}/conclave")

set(settings "${CPACK_TEMPORARY_INSTALL_DIRECTORY}/tools/etc/default")
file(MAKE_DIRECTORY "${settings}")
file(COPY_FILE "${CMAKE_CURRENT_LIST_DIR}/tools/conclave-backup.default" "${settings}/conclave-backup")
