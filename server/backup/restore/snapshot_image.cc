#include "server/backup/restore/snapshot_image.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "kvstore/backup/bolt_format.h"
#include "server/backup/restore/snapshot_input.h"

namespace conclave::server {

namespace {

using kv::kSnapshotDigestBytes;

// A database fills whole sectors, so what is left over in a file is the digest.
constexpr uint64_t kSectorBytes = 512;
constexpr size_t kPartBytes = 1 << 20;

// Of the first `bytes`.
absl::StatusOr<std::string> DigestOf(File& file, uint64_t bytes) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> sum(EVP_MD_CTX_new(),
                                                                    EVP_MD_CTX_free);
  CHECK(EVP_DigestInit_ex(sum.get(), EVP_sha256(), nullptr) == 1);
  std::string part(kPartBytes, '\0');
  for (uint64_t at = 0; at < bytes;) {
    const size_t wanted = std::min<uint64_t>(part.size(), bytes - at);
    const absl::StatusOr<size_t> read = file.ReadInto(at, wanted, part.data());
    if (!read.ok()) return read.status();
    if (*read == 0) return absl::DataLossError("the file became shorter while it was read");
    CHECK(EVP_DigestUpdate(sum.get(), part.data(), *read) == 1);
    at += *read;
  }
  std::string digest(kSnapshotDigestBytes, '\0');
  CHECK(EVP_DigestFinal_ex(sum.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr) ==
        1);
  return digest;
}

std::string HexOf(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) text += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return text;
}

absl::Status Verify(File& file, const std::string& name, uint64_t bytes, std::string_view stored) {
  const absl::StatusOr<std::string> digest = DigestOf(file, bytes);
  if (!digest.ok() || *digest == stored) return digest.status();
  return absl::DataLossError(fmt::format("{} is corrupt: expected sha256 {}, got {}", name,
                                         HexOf(stored), HexOf(*digest)));
}

// Checks a file of `size` bytes that does not end with a digest.
absl::Status CheckWithoutDigest(const std::string& name, uint64_t size,
                                const absl::StatusOr<kv::BoltReader>& reader, DigestCheck check) {
  std::string_view cause;
  if (!reader.ok()) {
    cause = MessageOf(reader.status());
  } else if (size % kSectorBytes != 0) {
    cause = "its checksum is truncated, or other data was appended to it";
  } else if (size == reader->size_bytes()) {
    cause =
        "it was truncated just before its checksum, or is a member/snap/db from a data directory "
        "of etcd, which needs --skip-hash-check";
  } else if (check == DigestCheck::kRequired) {
    // Only a database that bbolt has written to has spare room after its last page.
    cause =
        "it looks like a member/snap/db from a data directory of etcd, which has no checksum and "
        "needs --skip-hash-check";
  } else {
    return absl::OkStatus();
  }
  return absl::DataLossError(
      fmt::format("{}: snapshot missing hash but --skip-hash-check=false: {}", name, cause));
}

}  // namespace

absl::StatusOr<SnapshotImage> OpenSnapshotImage(FileSystem& fs, const std::string& path,
                                                DigestCheck check,
                                                const std::string& temporary_directory,
                                                uint64_t concurrent_bytes_min) {
  absl::StatusOr<std::unique_ptr<File>> file = OpenSnapshotInput(fs, path, temporary_directory);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  const bool has_digest = *size % kSectorBytes == kSnapshotDigestBytes;
  const uint64_t bytes = has_digest ? *size - kSnapshotDigestBytes : *size;
  absl::StatusOr<kv::BoltReader> reader = kv::BoltReader::Open(file->get(), bytes);
  const std::string name = NameOfSnapshotInput(path);
  if (!has_digest && check != DigestCheck::kLeftOut) {
    if (absl::Status s = CheckWithoutDigest(name, *size, reader, check); !s.ok()) return s;
  }
  const bool verify = has_digest && check != DigestCheck::kLeftOut;
  absl::StatusOr<std::string> digest =
      verify ? (*file)->ReadAt(bytes, kSnapshotDigestBytes) : DigestOf(**file, bytes);
  if (!digest.ok()) return digest.status();
  std::future<absl::Status> verifying;
  if (verify && reader.ok() && bytes >= concurrent_bytes_min) {
    verifying = std::async(std::launch::async, Verify, std::ref(**file), name, bytes, *digest);
  } else if (verify) {
    if (absl::Status status = Verify(**file, name, bytes, *digest); !status.ok()) return status;
  }
  if (!reader.ok()) return reader.status();
  return SnapshotImage{.file = *std::move(file),
                       .reader = *std::move(reader),
                       .digest = *std::move(digest),
                       .verified = verify,
                       .verifying = std::move(verifying)};
}

}  // namespace conclave::server
