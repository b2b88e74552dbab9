#include "server/api/maintenance/snapshot_stream.h"

#include <openssl/evp.h>

#include <array>
#include <utility>

#include "base/check.h"
#include "kvstore/backup/bolt_format.h"
#include "kvstore/kv_encoding.h"

namespace conclave::server {

namespace {

constexpr size_t kBlobBytesMax = 32 << 10;

// SnapshotResponse (etcd-v3-wire.md section 3.7).
constexpr char kRemainingTag = kv::WireTag(2, kv::kVarintWire);
constexpr char kBlobTag = kv::WireTag(3, kv::kLengthDelimitedWire);
constexpr char kStorageVersionTag = kv::WireTag(4, kv::kLengthDelimitedWire);

std::string Message(uint64_t remaining, std::string_view blob, std::string_view version) {
  constexpr size_t kNumbersMax = 24;
  std::string message;
  message.reserve(blob.size() + version.size() + kNumbersMax);
  kv::AppendNumberField(kRemainingTag, static_cast<int64_t>(remaining), message);
  kv::AppendBytesField(kBlobTag, blob, message);
  kv::AppendBytesField(kStorageVersionTag, version, message);
  return message;
}

}  // namespace

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CHECK(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1);
}

void Sha256::Add(std::string_view bytes) {
  CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Sha256::Finish() {
  std::string digest(kv::kSnapshotDigestBytes, '\0');
  CHECK(EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()),
                           nullptr) == 1);
  return digest;
}

absl::StatusOr<SnapshotStream::Piece> SnapshotStream::Next(const kv::StoreView& view,
                                                           size_t bytes) {
  if (!image_) {
    image_.emplace(view, cluster_id_);
    remaining_ = image_->size();
  }
  const absl::StatusOr<std::string> written = image_->Read(view, bytes);
  if (!written.ok()) return written.status();
  digest_.Add(*written);
  Piece piece;
  for (std::string_view rest = *written; !rest.empty();) {
    const std::string_view blob = rest.substr(0, kBlobBytesMax);
    rest.remove_prefix(blob.size());
    remaining_ -= blob.size();
    piece.messages.push_back(Message(remaining_, blob, version_));
  }
  piece.last = image_->complete();
  if (piece.last) piece.messages.push_back(Message(0, digest_.Finish(), version_));
  return piece;
}

}  // namespace conclave::server
