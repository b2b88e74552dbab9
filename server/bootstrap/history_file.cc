#include "server/bootstrap/history_file.h"

#include "base/coding.h"
#include "base/crc32c.h"

namespace conclave::server {

std::optional<peerpb::HistoryFile> ReadHistoryFile(FileSystem& fs, const std::string& folder) {
  const std::string bytes = ReadFile(fs, folder + "/history").value_or("");
  if (bytes.size() < sizeof(uint32_t)) return std::nullopt;
  const std::string content = bytes.substr(sizeof(uint32_t));
  peerpb::HistoryFile file;
  if (Crc32c(content) != LoadFixed32(bytes.data()) || !file.ParseFromString(content)) {
    return std::nullopt;
  }
  return file;
}

absl::Status WriteHistoryFile(FileSystem& fs, const std::string& folder,
                              const peerpb::HistoryFile& file) {
  const std::string content = file.SerializeAsString();
  std::string checksum;
  PutFixed32(checksum, Crc32c(content));
  return ReplaceFile(fs, folder + "/history", checksum + content);
}

}  // namespace conclave::server
