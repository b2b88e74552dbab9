# Writes the source that defines the functions of base/version.h. An unchanged file is not touched.
#
#   cmake -DSOURCE_DIR=<checkout> -DVERSION=<version> -DOUTPUT=<file> -P write_version.cmake

set(commit "$Format:%H$")  # `git archive` replaces this (.gitattributes)
set(changes "")
# Without the test, git would report on another repository that contains an unpacked archive.
if(EXISTS "${SOURCE_DIR}/.git")
  set(git git -C "${SOURCE_DIR}" --no-optional-locks)
  execute_process(COMMAND ${git} rev-parse HEAD OUTPUT_VARIABLE head OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET RESULT_VARIABLE status)
  if(status EQUAL 0)
    set(commit "${head}")
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE changes ERROR_QUIET)
  endif()
endif()

if(commit MATCHES "^[0-9a-f]+$")
  string(SUBSTRING "${commit}" 0 8 commit)
else()
  set(commit unknown)
endif()
if(NOT changes STREQUAL "")
  string(APPEND commit -dirty)
endif()

file(CONFIGURE OUTPUT "${OUTPUT}" @ONLY CONTENT [[
#include "base/version.h"

// The size is fixed and the array is not constant, so that the commit changes no other byte of a program's code or data.
// The test records leave out these bytes (.ci/inputs.py).
char conclave_commit_mark[32] = "conclave-commit:@commit@";

std::string_view conclave::ConclaveVersion() { return "@VERSION@"; }
std::string_view conclave::ConclaveCommit() { return conclave_commit_mark + 16; }
]])
