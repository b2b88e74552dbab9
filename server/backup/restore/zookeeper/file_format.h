// The constants of ZooKeeper's files, and the owner field of a snapshot, which also holds the kind
// of a node. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

#include "kvstore/tree/records.h"

namespace conclave::server::zkfile {

inline constexpr std::string_view kSnapshotMagic = "ZKSN";
inline constexpr int32_t kSnapshotVersion = 2;
inline constexpr int64_t kOpenAclKey = -1;

// The default of ZooKeeper's jute.maxbuffer, and of --zookeeper-max-frame-bytes.
inline constexpr size_t kDefaultFrameBytes = 0xfffff;
// A longer field or transaction counts as corrupt, so that a damaged length cannot exhaust the
// memory. No client could read such a node, because this is also the limit of a reply.
inline constexpr size_t kFieldBytesMax = 64 << 20;

inline constexpr int64_t kContainerOwner = std::numeric_limits<int64_t>::min();
// The owner of a TTL node has this prefix, and then 40 bits of milliseconds.
inline constexpr uint64_t kTtlOwnerPrefix = 0xff0000;
inline constexpr int kTtlBits = 40;

// Returns true for the owner of a TTL node. The sessions of server 255 can look the same.
inline bool LooksLikeTtl(int64_t owner) {
  return static_cast<uint64_t>(owner) >> kTtlBits == kTtlOwnerPrefix;
}

// Sets the kind of a persistent node, and its session or TTL, from the owner field.
inline void SetOwner(int64_t owner, kv::tree::NodeRecord& record) {
  if (owner == kContainerOwner) {
    record.kind = kv::tree::NodeKind::kContainer;
  } else if (LooksLikeTtl(owner)) {
    record.kind = kv::tree::NodeKind::kTtl;
    record.ttl_ms = owner & ((int64_t{1} << kTtlBits) - 1);
  } else if (owner != 0) {
    record.kind = kv::tree::NodeKind::kEphemeral;
    record.owner = owner;
  }
}

// Returns the owner field of a node.
inline int64_t OwnerOf(const kv::tree::NodeRecord& record) {
  if (record.kind == kv::tree::NodeKind::kContainer) return kContainerOwner;
  if (record.kind != kv::tree::NodeKind::kTtl) return record.owner;
  return static_cast<int64_t>(kTtlOwnerPrefix << kTtlBits) | record.ttl_ms;
}

}  // namespace conclave::server::zkfile
