#include "raft/replica/commit_marks_file.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string_view>

#include "base/coding.h"
#include "base/crc32c.h"

namespace conclave::server {
namespace {

// The latest mark has a block of this size at the start of the file, and the others follow.
constexpr size_t kLatestBytes = 32;

std::string PathIn(const std::string& folder) { return folder + "/commits"; }

std::string EncodeBlock(const std::vector<CommitMark>& marks, size_t bytes_min) {
  std::string block(sizeof(uint32_t), '\0');
  EncodeMarks(marks, block);
  block.resize(std::max(block.size(), bytes_min));
  StoreFixed32(block.data(), Crc32c(std::string_view(block).substr(sizeof(uint32_t))));
  return block;
}

std::vector<CommitMark> DecodeBlock(std::string_view block) {
  if (block.size() < sizeof(uint32_t)) return {};
  const std::string_view content = block.substr(sizeof(uint32_t));
  if (Crc32c(content) != LoadFixed32(block.data())) return {};
  return DecodeMarks(content);
}

}  // namespace

std::vector<CommitMark> ReadCommitMarks(FileSystem& fs, const std::string& folder) {
  const std::string bytes = ReadFile(fs, PathIn(folder)).value_or("");
  if (bytes.size() < kLatestBytes) return {};
  std::vector<CommitMark> marks = DecodeBlock(std::string_view(bytes).substr(kLatestBytes));
  for (const CommitMark& latest : DecodeBlock(std::string_view(bytes).substr(0, kLatestBytes))) {
    marks.push_back(latest);
  }
  return marks;
}

absl::Status WriteCommitMarks(FileSystem& fs, const std::string& folder,
                              const std::vector<CommitMark>& marks) {
  const CommitMark latest = marks.empty() ? CommitMark() : marks.back();
  return ReplaceFile(fs, PathIn(folder),
                     EncodeBlock({latest}, kLatestBytes) + EncodeBlock(marks, 0));
}

absl::Status WriteLatestMark(FileSystem& fs, const std::string& folder, const CommitMark& latest) {
  const absl::StatusOr<std::unique_ptr<File>> file = fs.Open(PathIn(folder), OpenMode::kMustExist);
  if (!file.ok()) return file.status();
  return (*file)->WriteAt(0, EncodeBlock({latest}, kLatestBytes));
}

absl::Status RemoveCommitMarks(FileSystem& fs, const std::string& folder) {
  if (!fs.Exists(PathIn(folder))) return absl::OkStatus();
  const absl::Status status = fs.Remove(PathIn(folder));
  return status.ok() ? fs.SyncDirectory(folder) : status;
}

bool MayHaveOtherCommits(FileSystem& fs, const std::string& copy, const std::string& member) {
  const std::vector<CommitMark> old = ReadCommitMarks(fs, copy);
  const std::vector<CommitMark> current = ReadCommitMarks(fs, member);
  if (old.empty()) return false;
  // A new member knows the older marks only once a peer has sent them.
  if (current.empty() || current.front().index > old.back().index) return true;
  return std::ranges::any_of(old, [&current](const CommitMark& one) {
    return std::ranges::any_of(current, std::bind_front(Contradict, one));
  });
}

}  // namespace conclave::server
