#include "server/membership/startup/data_marks.h"

#include <string>

#include "base/seeded_bug.h"
#include "base/text.h"

namespace conclave::server {
namespace {

std::string MarkPath(const ServerConfig& config, DataMark mark) {
  if (mark == DataMark::kSuperseded) return config.data_dir + "/member/superseded";
  return config.data_dir + (mark == DataMark::kCopy ? "/member/copy" : "/member/rolled_back");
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
  for (const DataMark mark : {DataMark::kRolledBack, DataMark::kCopy, DataMark::kSuperseded}) {
    const std::string path = MarkPath(config, mark);
    if (!fs.Exists(path)) continue;
    absl::Status status = fs.Remove(path);
    if (status.ok()) status = fs.SyncDirectory(DirectoryOf(path));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
