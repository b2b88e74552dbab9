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

std::string MarkPath(const std::string& member, DataMark mark) {
  return member + "/" + kMarkNames[static_cast<size_t>(mark)];
}

}  // namespace

absl::Status SetDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id,
                         DataMark mark, std::string_view detail) {
  if (mark == DataMark::kRolledBack && SEEDED_BUG(kRollbackForgotten)) return absl::OkStatus();
  std::string text = HexId(cluster_id);
  if (!detail.empty()) text.append("\n").append(detail);
  return ReplaceFile(fs, MarkPath(config.data_dir + "/member", mark), text);
}

std::optional<std::string> ReadDataMark(FileSystem& fs, const std::string& member,
                                        uint64_t cluster_id, DataMark mark) {
  const absl::StatusOr<std::string> text = ReadFile(fs, MarkPath(member, mark));
  if (absl::IsNotFound(text.status())) return std::nullopt;
  if (!text.ok()) return "";
  const size_t line_end = text->find('\n');
  if (text->substr(0, line_end) != HexId(cluster_id)) return std::nullopt;
  return line_end == std::string::npos ? "" : text->substr(line_end + 1);
}

bool HasDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id, DataMark mark) {
  return ReadDataMark(fs, config.data_dir + "/member", cluster_id, mark).has_value();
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
