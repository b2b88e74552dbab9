# What `cmake --install` puts beside conclavectl: the manual, its manual page and the scripts that make shells complete its command lines.
# The program prints the last two, so they know what it knows. Component: tools.

# The checkout's layout keeps the links whole, and the paths that messages and alerts cite. Only one Debian package can own these files.
install(FILES README.md CHANGELOG.md CONTRIBUTING.md TYPE DOC COMPONENT tools)
install(DIRECTORY docs TYPE DOC COMPONENT tools)
# The users' pages link to these. The test packaging_help finds one that is missing.
foreach(linked IN ITEMS
    client/c client/examples client/include kvstore/proto/config_check.proto kvstore/proto/rollout.proto packaging/THIRD-PARTY-NOTICES
    packaging/helm/examples packaging/helm/rules raft/core/golden raft/example raft/include)
  cmake_path(GET linked PARENT_PATH parent)
  if(IS_DIRECTORY "${PROJECT_SOURCE_DIR}/${linked}")
    install(DIRECTORY ${linked} DESTINATION "${CMAKE_INSTALL_DOCDIR}/${parent}" COMPONENT tools PATTERN build EXCLUDE)
  else()
    install(FILES ${linked} DESTINATION "${CMAKE_INSTALL_DOCDIR}/${parent}" COMPONENT tools)
  endif()
endforeach()

if(NOT TARGET conclavectl)
  return()
endif()

set(documents "${PROJECT_BINARY_DIR}/packaging/conclavectl")
file(MAKE_DIRECTORY "${documents}")
set(ctl "$<TARGET_FILE:conclavectl>")
add_custom_command(
  OUTPUT "${documents}/conclavectl.1.gz" "${documents}/conclavectl.bash" "${documents}/_conclavectl" "${documents}/conclavectl.fish"
  COMMAND ${ctl} __manual > conclavectl.1
  COMMAND gzip -9nf conclavectl.1
  COMMAND ${ctl} completion bash > conclavectl.bash
  COMMAND ${ctl} completion zsh > _conclavectl
  COMMAND ${ctl} completion fish > conclavectl.fish
  DEPENDS conclavectl
  WORKING_DIRECTORY "${documents}"
  COMMENT "Writing the manual page and the completion scripts of conclavectl"
  VERBATIM)
add_custom_target(conclavectl_documents ALL DEPENDS "${documents}/conclavectl.1.gz")
add_dependencies(installable conclavectl_documents)

install(FILES "${documents}/conclavectl.1.gz" DESTINATION share/man/man1 COMPONENT tools)
install(FILES "${documents}/conclavectl.bash" DESTINATION share/bash-completion/completions RENAME conclavectl COMPONENT tools)
install(FILES "${documents}/conclavectl.fish" DESTINATION share/fish/vendor_completions.d COMPONENT tools)
# Debian's zsh looks into one folder below /usr, and into another below /usr/local.
install(CODE "
  set(folder site-functions)
  if(CMAKE_INSTALL_PREFIX STREQUAL \"/usr\")
    set(folder vendor-completions)
  endif()
  file(INSTALL \"${documents}/_conclavectl\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/share/zsh/\${folder}\")"
  COMPONENT tools)
