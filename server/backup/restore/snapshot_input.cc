#include "server/backup/restore/snapshot_input.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <random>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/text.h"
#include "kvstore/backup/bolt_format.h"

namespace conclave::server {

namespace {

// The first chunk holds both meta pages, whatever the page size.
constexpr unsigned kInputChunkBytes = 2 * kv::kBoltPageBytesMax;

struct ForeignFormat {
  size_t offset;
  std::string_view magic;
  std::string_view cause;
};

constexpr std::array<ForeignFormat, 6> kForeignFormats = {{
    {0, "\x28\xb5\x2f\xfd", "it is compressed with zstd; pipe it through `zstd -dc` and read `-`"},
    {0, "\xfd\x37\x7a\x58\x5a", "it is compressed with xz; pipe it through `xz -dc` and read `-`"},
    {0, "BZh", "it is compressed with bzip2; pipe it through `bzip2 -dc` and read `-`"},
    {0, "\x1f\x8b", "it is compressed with gzip twice; pipe it through `gzip -dc` and read `-`"},
    {0, "PK\x03\x04", "it is a zip archive; extract the snapshot with unzip"},
    {257, "ustar", "it is a tar archive; extract the snapshot with tar"},
}};

bool HasBoltMetaAt(std::string_view head, size_t page_offset) {
  const size_t offset = page_offset + kv::kBoltPageHeaderBytes;
  kv::BoltMeta meta;
  return offset + kv::kBoltMetaBytes <= head.size() &&
         kv::LoadBoltMeta(head.data() + offset, meta) &&
         (page_offset == 0 || page_offset == meta.page_bytes);
}

// Returns why a file that begins with `head` is not a bbolt database, or "" if it may be one.
std::string_view WhyNoDatabase(std::string_view head) {
  if (head.empty()) return "it is empty; check the command that wrote it";
  if (HasBoltMetaAt(head, 0)) return "";
  for (const ForeignFormat& format : kForeignFormats) {
    if (head.substr(std::min(format.offset, head.size())).starts_with(format.magic)) {
      return format.cause;
    }
  }
  for (size_t size = kv::kBoltPageBytesMin; size <= kv::kBoltPageBytesMax; size *= 2) {
    if (HasBoltMetaAt(head, size)) return "";
  }
  const bool is_text = std::ranges::all_of(head, [](unsigned char byte) {
    return byte >= ' ' || byte == '\n' || byte == '\r' || byte == '\t' || byte == '\x1b';
  });
  if (is_text) return "it is text; check whether a message was saved in place of the snapshot";
  return "it does not begin with a bbolt header, so it is corrupt or another kind of file";
}

absl::Status NoSnapshot(const std::string& name, std::string_view cause) {
  return absl::DataLossError(
      fmt::format("{} contains no snapshot of etcd or conclave: {}", name, cause));
}

// Reads the next chunk, which is empty at the end of the input.
absl::Status ReadInputChunk(gzFile input, const std::string& name, std::string& chunk) {
  chunk.resize(kInputChunkBytes);
  const int size = gzread(input, chunk.data(), kInputChunkBytes);
  const int system_error = errno;
  int error = Z_OK;
  gzerror(input, &error);
  if (error == Z_OK && size >= 0) {
    chunk.resize(static_cast<size_t>(size));
    return absl::OkStatus();
  }
  std::string cause = std::system_category().message(system_error);
  if (error == Z_BUF_ERROR) cause = "the gzip data is truncated; use another copy";
  if (error == Z_DATA_ERROR) cause = "the gzip data is corrupt; use another copy";
  return absl::DataLossError(fmt::format("cannot read {}: {}", name, cause));
}

absl::StatusOr<std::unique_ptr<File>> OpenUnlinkedFile(FileSystem& fs,
                                                       const std::string& directory) {
  const std::string path =
      fmt::format("{}/.conclave-snapshot-{:08x}", directory, std::random_device()());
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kMustNotExist);
  if (!file.ok()) return file;
  if (absl::Status status = fs.Remove(path); !status.ok()) return status;
  return file;
}

// Copies `chunk` and the rest of the input.
absl::StatusOr<std::unique_ptr<File>> CopyToTemporaryFile(FileSystem& fs, gzFile input,
                                                          const std::string& name,
                                                          std::string chunk,
                                                          const std::string& directory) {
  const auto cannot_copy = [&](const absl::Status& status) {
    return absl::Status(status.code(), fmt::format("cannot copy {} to a temporary file: {}", name,
                                                   MessageOf(status)));
  };
  absl::StatusOr<std::unique_ptr<File>> copy = OpenUnlinkedFile(fs, directory);
  if (!copy.ok()) return cannot_copy(copy.status());
  absl::Status written;
  uint64_t offset = 0;
  while (!chunk.empty()) {
    if (written.ok()) written = (*copy)->WriteAt(offset, chunk);
    // After a full disk, the rest is read only to find the size.
    if (!written.ok() && !absl::IsResourceExhausted(written)) break;
    offset += chunk.size();
    if (absl::Status s = ReadInputChunk(input, name, chunk); !s.ok()) return s;
  }
  if (!written.ok()) return WithSpaceNeeded(cannot_copy(written), offset);
  return copy;
}

}  // namespace

// The default is /var/tmp because /tmp is often in memory.
std::string TemporaryDirectory(FileSystem& fs) {
  const char* const chosen = std::getenv("TMPDIR");
  if (chosen != nullptr && *chosen != '\0') return chosen;
  return fs.Exists("/var/tmp") ? "/var/tmp" : "/tmp";
}

absl::Status WithSpaceNeeded(const absl::Status& status, uint64_t source_bytes) {
  if (!absl::IsResourceExhausted(status)) return status;
  constexpr uint64_t kCopies = 3;         // a snapshot, a store, and that store's compactions
  constexpr uint64_t kWalMebibytes = 32;  // two segments
  return absl::ResourceExhaustedError(
      fmt::format("{}; restoring this source needs up to {} MiB of free space on that disk",
                  MessageOf(status), (kCopies * source_bytes >> 20) + kWalMebibytes));
}

std::string NameOfSnapshotInput(const std::string& path) {
  return path == "-" ? "standard input" : path;
}

absl::StatusOr<std::unique_ptr<File>> OpenSnapshotInput(FileSystem& fs, const std::string& path,
                                                        const std::string& temporary_directory) {
  const std::string name = NameOfSnapshotInput(path);
  const bool is_standard_input = path == "-";
  std::error_code ignored;  // opening reports it
  const std::filesystem::file_status type = std::filesystem::status(path, ignored);
  if (!is_standard_input && std::filesystem::is_directory(type)) {
    // A folder that cannot be listed may be an archive or a data directory.
    if (absl::Status s = fs.List(path).status(); !s.ok()) return s;
    return NoSnapshot(name,
                      "it is a directory; name a file from `snapshot save`, or the member/snap/db "
                      "of an etcd data directory with --skip-hash-check");
  }
  // zlib passes data through unchanged if it is not gzip.
  const std::unique_ptr<gzFile_s, decltype(&gzclose)> input(
      is_standard_input ? gzdopen(0, "rb") : gzopen(path.c_str(), "rbe"), gzclose);
  if (input == nullptr) {
    const std::string cause = std::system_category().message(errno);
    return absl::FailedPreconditionError(fmt::format("cannot open {}: {}", name, cause));
  }
  std::string head;
  if (absl::Status status = ReadInputChunk(input.get(), name, head); !status.ok()) return status;
  if (const std::string_view cause = WhyNoDatabase(head); !cause.empty()) {
    return NoSnapshot(name, cause);
  }
  if (!is_standard_input && std::filesystem::is_regular_file(type) && gzdirect(input.get()) == 1) {
    return fs.Open(path, OpenMode::kReadOnly);
  }
  return CopyToTemporaryFile(fs, input.get(), name, std::move(head), temporary_directory);
}

}  // namespace conclave::server
