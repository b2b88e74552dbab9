// Numbers and layouts of a bbolt database, the file in which etcd keeps its store and which a
// snapshot is (docs/internals/etcd/etcd-v3-snapshot-file.md section 2). Shared by who writes one
// (bolt_writer.h) and who reads one. Pure functions, any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"

namespace conclave::kv {

// etcd uses the machine's page size: 4 KiB on most, 64 KiB on ppc64le and some arm64 kernels.
inline constexpr uint32_t kBoltPageBytes = 4096;
inline constexpr uint32_t kBoltPageBytesMin = 512;
inline constexpr uint32_t kBoltPageBytesMax = 65536;

inline constexpr size_t kBoltPageHeaderBytes = 16;
inline constexpr size_t kBoltElementBytes = 16;
inline constexpr size_t kBoltKeyBytesMax = 32768;

// After the image of the database: its SHA-256.
inline constexpr size_t kSnapshotDigestBytes = 32;

enum class BoltPageKind : uint16_t { kBranch = 1, kLeaf = 2, kMeta = 4, kFreeList = 16 };

struct BoltPageHeader {
  uint64_t page = 0;  // its own number; 0 in a bucket that lies within a value
  BoltPageKind kind = BoltPageKind::kLeaf;
  uint16_t elements = 0;
  uint32_t overflow = 0;  // so many pages after it belong to it
};

inline void PutBoltPageHeader(const BoltPageHeader& header, std::string& out) {
  PutFixed64(out, header.page);
  PutFixed32(out, static_cast<uint32_t>(header.kind) | static_cast<uint32_t>(header.elements)
                                                           << 16);
  PutFixed32(out, header.overflow);
}
// Of the kBoltPageHeaderBytes at `at`.
inline BoltPageHeader LoadBoltPageHeader(const char* at) {
  const uint32_t kind_and_elements = LoadFixed32(at + 8);
  return {.page = LoadFixed64(at),
          .kind = static_cast<BoltPageKind>(kind_and_elements & 0xffff),
          .elements = static_cast<uint16_t>(kind_and_elements >> 16),
          .overflow = LoadFixed32(at + 12)};
}

// Of a record or a bucket. The key begins `position` bytes after the element does, and the value
// right after the key.
struct BoltLeafElement {
  uint32_t is_bucket = 0;  // 1: the value is a BoltBucket, and all of it if that has no page
  uint32_t position = 0;
  uint32_t key_bytes = 0;
  uint32_t value_bytes = 0;
};

inline void PutBoltLeafElement(const BoltLeafElement& element, std::string& out) {
  PutFixed32(out, element.is_bucket);
  PutFixed32(out, element.position);
  PutFixed32(out, element.key_bytes);
  PutFixed32(out, element.value_bytes);
}
inline BoltLeafElement LoadBoltLeafElement(const char* at) {
  return {LoadFixed32(at), LoadFixed32(at + 4), LoadFixed32(at + 8), LoadFixed32(at + 12)};
}

// Of a page below; the key is the first one there.
struct BoltBranchElement {
  uint32_t position = 0;  // of the key, as above
  uint32_t key_bytes = 0;
  uint64_t child = 0;
};

inline void PutBoltBranchElement(const BoltBranchElement& element, std::string& out) {
  PutFixed32(out, element.position);
  PutFixed32(out, element.key_bytes);
  PutFixed64(out, element.child);
}
inline BoltBranchElement LoadBoltBranchElement(const char* at) {
  return {LoadFixed32(at), LoadFixed32(at + 4), LoadFixed64(at + 8)};
}

// A bucket, as the value of its element: the page of its root and its sequence. Without a page a
// whole leaf follows, header and all.
inline constexpr size_t kBoltBucketBytes = 16;

// What the first two pages hold after their headers: where everything is. The valid one with the
// higher transaction counts.
inline constexpr uint32_t kBoltMagic = 0xed0cdaed;
inline constexpr uint32_t kBoltVersion = 2;
inline constexpr uint64_t kBoltNoFreeList = ~uint64_t{0};
inline constexpr size_t kBoltMetaBytes = 64;

struct BoltMeta {
  uint32_t page_bytes = kBoltPageBytes;
  uint64_t root = 0;  // the page whose elements are the buckets
  uint64_t free_list = kBoltNoFreeList;
  uint64_t pages = 0;  // of the whole image
  uint64_t transaction = 0;
};

// FNV-1a of 64 bits.
inline uint64_t BoltChecksum(std::string_view bytes) {
  uint64_t sum = 0xcbf29ce484222325;
  for (const char byte : bytes) sum = (sum ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return sum;
}

inline void PutBoltMeta(const BoltMeta& meta, std::string& out) {
  const size_t begin = out.size();
  PutFixed32(out, kBoltMagic);
  PutFixed32(out, kBoltVersion);
  PutFixed32(out, meta.page_bytes);
  PutFixed32(out, 0);  // flags
  PutFixed64(out, meta.root);
  PutFixed64(out, 0);  // the root's sequence
  PutFixed64(out, meta.free_list);
  PutFixed64(out, meta.pages);
  PutFixed64(out, meta.transaction);
  PutFixed64(out, BoltChecksum(std::string_view(out).substr(begin)));
}
// Of the kBoltMetaBytes at `at`; false if magic, version or checksum are not right.
inline bool LoadBoltMeta(const char* at, BoltMeta& meta) {
  constexpr size_t kSummed = kBoltMetaBytes - sizeof(uint64_t);
  if (LoadFixed32(at) != kBoltMagic || LoadFixed32(at + 4) != kBoltVersion) return false;
  if (LoadFixed64(at + kSummed) != BoltChecksum({at, kSummed})) return false;
  meta = {.page_bytes = LoadFixed32(at + 8),
          .root = LoadFixed64(at + 16),
          .free_list = LoadFixed64(at + 32),
          .pages = LoadFixed64(at + 40),
          .transaction = LoadFixed64(at + 48)};
  return true;
}

}  // namespace conclave::kv
