#include "server/membership/startup/data_marks.h"

#include <array>
#include <string>

#include "base/seeded_bug.h"
#include "base/text.h"

namespace conclave::server {
namespace {

// By DataMark.
constexpr std::array kMarkNames = {"rolled_back",  "copy",      "superseded",
                                   "contradicted", "displaced", "recovering"};

std::string MarkPath(const ServerConfig& config, DataMark mark) {
  return config.data_dir + "/member/" + kMarkNames[static_cast<size_t>(mark)];
}

}  // namespace

absl::Status SetDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id,
                         DataMark mark) {
  if (mark == DataMark::kRolledBack && SEEDED_BUG(kRollbackForgotten)) return absl::OkStatus();
  return ReplaceFile(fs, MarkPath(config, mark), HexId(cluster_id));
}

bool HasDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id, DataMark mark) {
  const absl::StatusOr<std::string> text = ReadFile(fs, MarkPath(config, mark));
  return text.ok() ? *text == HexId(cluster_id) : !absl::IsNotFound(text.status());
}

absl::Status ClearDataMarks(FileSystem& fs, const ServerConfig& config) {
  for (const char* const name : kMarkNames) {
    const std::string path = config.data_dir + "/member/" + name;
    if (!fs.Exists(path)) continue;
    absl::Status status = fs.Remove(path);
    if (status.ok()) status = fs.SyncDirectory(DirectoryOf(path));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
