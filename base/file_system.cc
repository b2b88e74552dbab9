#include "base/file_system.h"

#include <algorithm>
#include <utility>

namespace conclave {
namespace {

// What a file system reads from the disk at least, and fails to read as a whole.
constexpr size_t kBlockBytes = 4 << 10;
// A disk may try for seconds before it gives up on a bad sector, so it is asked for as few of them
// as can be: only within pieces of this size that it has failed to read.
constexpr size_t kPieceBytes = 64 << 10;

// Reads what can be read of [from, from + size) into `out`, in steps of `step`.
absl::Status ReadAround(File& file, uint64_t from, size_t size, size_t step, char* out,
                        std::vector<FileRange>& unreadable) {
  for (size_t at = 0; at < size; at += step) {
    const size_t part = std::min(step, size - at);
    absl::Status status = file.ReadInto(from + at, part, out + at).status();
    if (absl::IsDataLoss(status) && step > kBlockBytes) {
      status = ReadAround(file, from + at, part, kBlockBytes, out + at, unreadable);
    } else if (absl::IsDataLoss(status)) {
      std::fill_n(out + at, part, '\0');
      const bool goes_on = !unreadable.empty() && unreadable.back().end == from + at;
      if (!goes_on) unreadable.push_back({from + at, from + at});
      unreadable.back().end = from + at + part;
      status = absl::OkStatus();
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ReplaceFile(FileSystem& fs, const std::string& path, std::string_view bytes) {
  const std::string temporary = path + ".tmp";
  {
    absl::StatusOr<std::unique_ptr<File>> file = fs.Open(temporary, OpenMode::kCreateOrKeep);
    if (!file.ok()) return file.status();
    // A crash may have left a longer one of these.
    if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
    if (absl::Status status = (*file)->WriteAt(0, bytes); !status.ok()) return status;
    if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
  }
  if (absl::Status status = fs.Rename(temporary, path); !status.ok()) return status;
  return fs.SyncDirectory(DirectoryOf(path));
}

absl::StatusOr<std::string> File::ReadAt(uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  const absl::StatusOr<size_t> read = ReadInto(offset, size, bytes.data());
  if (!read.ok()) return read.status();
  bytes.resize(*read);
  return bytes;
}

absl::StatusOr<std::string> ReadFile(FileSystem& fs, const std::string& path) {
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  return (*file)->ReadAt(0, *size);
}

absl::StatusOr<std::string> ReadDamagedFile(FileSystem& fs, const std::string& path,
                                            std::vector<FileRange>& unreadable) {
  unreadable.clear();
  absl::StatusOr<std::string> whole = ReadFile(fs, path);
  if (!absl::IsDataLoss(whole.status())) return whole;
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  std::string bytes(*size, '\0');
  absl::Status status = ReadAround(**file, 0, bytes.size(), kPieceBytes, bytes.data(), unreadable);
  if (!status.ok()) return status;
  return bytes;
}

std::string DirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace conclave
