# cmake -DGZIP=gzip -DSITE=folder -DOUTPUT=x.cc -DFILES="a.html b.js" -P embed.cmake: writes the source that holds these files,
# plain and compressed, for console_files.h.
function(append_array identifier path)
  file(READ "${path}" bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(REGEX REPLACE "(................................................................)" "\\1\"\n    \"" bytes "${bytes}")
  set(arrays "${arrays}constexpr char ${identifier}[] =\n    \"${bytes}\";\n" PARENT_SCOPE)
endfunction()

set(arrays "")
set(table "")
separate_arguments(FILES)
foreach(name IN LISTS FILES)
  # Without name and time, so that the same file gives the same bytes.
  execute_process(COMMAND "${GZIP}" -9 -n -c "${SITE}/${name}" OUTPUT_FILE "${OUTPUT}.gz" COMMAND_ERROR_IS_FATAL ANY)
  string(MAKE_C_IDENTIFIER "${name}" plain)
  append_array(${plain} "${SITE}/${name}")
  append_array(${plain}_gz "${OUTPUT}.gz")
  file(REMOVE "${OUTPUT}.gz")
  file(SHA256 "${SITE}/${name}" hash)
  string(SUBSTRING "${hash}" 0 32 hash)
  string(APPEND table
    "    {\"${name}\", \"${hash}\", {${plain}, sizeof(${plain}) - 1}, {${plain}_gz, sizeof(${plain}_gz) - 1}},\n")
endforeach()
file(WRITE "${OUTPUT}" "// Made by embed.cmake.
#include \"server/console/console_files.h\"

namespace conclave::server {
namespace {

${arrays}
constexpr ConsoleFile kFiles[] = {
${table}};

}  // namespace

std::span<const ConsoleFile> ConsoleFiles() { return kFiles; }

}  // namespace conclave::server
")
