// What Maintenance/Snapshot sends, ready to be sent: the messages of the stream with the image of
// the store at one revision, and its digest at the end (etcd-v3-behaviour.md section 10.2). Made on
// a lane that may wait for the disk, one piece at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/backup/backup_image.h"
#include "kvstore/backup/store_view.h"

struct evp_md_ctx_st;

namespace conclave::server {

class Sha256 {
 public:
  Sha256();
  void Add(std::string_view bytes);
  // Of all that was added. Once.
  std::string Finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

class SnapshotStream {
 public:
  // `version` is the storage version that every message names, such as "3.6.0".
  SnapshotStream(std::string version, uint64_t cluster_id)
      : version_(std::move(version)), cluster_id_(cluster_id) {}

  struct Piece {
    std::vector<std::string> messages;  // SnapshotResponses as bytes; maybe none
    bool last = false;
  };
  // Of about `bytes` more of the store, always in the same view. Errors: as BackupImage::Read.
  absl::StatusOr<Piece> Next(const kv::StoreView& view, size_t bytes);

 private:
  const std::string version_;
  const uint64_t cluster_id_;
  std::optional<kv::BackupImage> image_;
  uint64_t remaining_ = 0;  // of the image
  Sha256 digest_;
};

}  // namespace conclave::server
