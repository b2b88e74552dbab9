// Converts the zoo.cfg of one ZooKeeper server to a file for the server's --config-file
// (docs/guides/zookeeper.md). It reads files only through the given function.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/config/command_line.h"

namespace conclave::server::zoocfg {

struct ConversionOptions {
  std::string path;
  std::optional<int64_t> myid = {};  // default: the file myid in dataDir
  std::string advertise_host = {};   // replaces the host in the server's own line
};

struct Conversion {
  std::string yaml;
  // One for each line that has no counterpart or needs a check: "zoo.cfg:12: KEY ...". They repeat
  // no password.
  std::vector<std::string> notes = {};
};

// The server accepts every result, if the files that it names exist. Fails with InvalidArgument,
// which names the line, or with an error of `read_file`.
absl::StatusOr<Conversion> ConvertZooCfg(const ConversionOptions& options,
                                         const FileReader& read_file);

}  // namespace conclave::server::zoocfg
