// The console's files as they are in server/console/site, and compressed when the program was
// built (embed.cmake). Immutable, any lane.
#pragma once

#include <span>
#include <string_view>

namespace conclave::server {

struct ConsoleFile {
  std::string_view name;  // "console.js"
  std::string_view hash;  // of its content, in hex
  std::string_view plain;
  std::string_view gzip;
};

std::span<const ConsoleFile> ConsoleFiles();

}  // namespace conclave::server
