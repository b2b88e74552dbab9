#include <fmt/format.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "client/backup/object_store.h"
#include "raft/base/posix_file_system.h"

namespace conclave::backup {
namespace {

class FolderStore : public ObjectStore {
 public:
  explicit FolderStore(std::string folder) : folder_(std::move(folder)) {}

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    const std::string path = PathOf(key);
    if (absl::Status s = fs_.CreateDirectory(DirectoryOf(path)); !s.ok()) return s;
    // Two agents can write the same marker at once, and then share the temporary file. Their bytes
    // are equal, so this is safe unless one truncates the file, as ReplaceFile would.
    const std::string temporary = path + std::string(kUnfinishedSuffix);
    const auto file = fs_.Open(temporary, OpenMode::kCreateOrKeep);
    if (!file.ok()) return file.status();
    absl::Status status = (*file)->WriteAt(0, bytes);
    if (status.ok()) status = (*file)->Truncate(bytes.size());
    if (status.ok()) status = (*file)->Sync();
    if (status.ok()) status = fs_.Rename(temporary, path);
    if (absl::IsNotFound(status) && fs_.Exists(path)) status = absl::OkStatus();
    return status.ok() ? fs_.SyncDirectory(DirectoryOf(path)) : status;
  }

  absl::StatusOr<std::string> Get(const std::string& key) override {
    const absl::StatusOr<std::unique_ptr<File>> file = fs_.Open(PathOf(key), OpenMode::kReadOnly);
    if (!file.ok()) return file.status();
    const absl::StatusOr<uint64_t> size = (*file)->Size();
    if (!size.ok()) return size.status();
    if (*size > kObjectBytesMax) return absl::DataLossError("it is too large");
    return (*file)->ReadAt(0, *size);
  }

  absl::Status Remove(const std::string& key) override {
    const absl::Status status = fs_.Remove(PathOf(key));
    return absl::IsNotFound(status) ? absl::OkStatus() : status;
  }

  absl::Status List(Visit visit) override {
    std::error_code error;
    std::filesystem::recursive_directory_iterator it(folder_, error);
    for (; !error && it != std::filesystem::end(it); it.increment(error)) {
      const std::string key = it->path().lexically_relative(folder_).string();
      if (!key.starts_with(kTimelinePrefix)) {
        it.disable_recursion_pending();
        continue;
      }
      std::error_code no_file;  // a folder, or a file that an agent has just removed
      const uint64_t bytes = it->file_size(no_file);
      if (!no_file) visit(key, bytes);
    }
    if (!error) return absl::OkStatus();
    return absl::FailedPreconditionError(
        fmt::format("cannot list the archive {}: {}", folder_, error.message()));
  }

 private:
  std::string PathOf(const std::string& key) const { return fmt::format("{}/{}", folder_, key); }

  const std::string folder_;
  PosixFileSystem fs_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ObjectStore>> OpenFolderStore(const std::string& folder,
                                                             bool create) {
  if (create) {
    if (absl::Status s = PosixFileSystem().CreateDirectory(folder); !s.ok()) return s;
  }
  std::error_code error;
  if (!std::filesystem::is_directory(folder, error)) {
    return absl::FailedPreconditionError(fmt::format("cannot open the archive {}: {}", folder,
                                                     error ? error.message() : "not a folder"));
  }
  return std::make_unique<FolderStore>(folder);
}

}  // namespace conclave::backup
