#include "server/restore/zookeeper/snapshot_reader.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "server/restore/zookeeper/file_stream.h"

namespace conclave::server::zkimport {
namespace {

using kv::tree::JuteReader;
using kv::tree::NodeKind;

constexpr int64_t kOpenAclKey = -1;
constexpr int64_t kContainerOwner = std::numeric_limits<int64_t>::min();
// The owner of a TTL node has this prefix, and then 40 bits of milliseconds.
constexpr uint64_t kTtlOwnerPrefix = 0xff0000;
constexpr int kTtlBits = 40;

void SetOwner(int64_t owner, kv::tree::NodeRecord& record) {
  if (owner == kContainerOwner) {
    record.kind = NodeKind::kContainer;
  } else if (static_cast<uint64_t>(owner) >> kTtlBits == kTtlOwnerPrefix) {
    record.kind = NodeKind::kTtl;
    record.ttl_ms = owner & ((int64_t{1} << kTtlBits) - 1);
  } else if (owner != 0) {
    record.kind = NodeKind::kEphemeral;
    record.owner = owner;
  }
}

class SnapshotReader {
 public:
  SnapshotReader(FileSystem& fs, const std::string& path) : stream_(fs, path) {}

  absl::StatusOr<SourceSnapshot> Run() {
    if (Take(4) != "ZKSN" && complete_) return absl::DataLossError("it is not a snapshot");
    if (Int() != 2 && complete_) return absl::DataLossError("its format version is not 2");
    Long();  // the database's ID
    for (int32_t sessions = Int(); sessions > 0 && complete_; --sessions) Take(12);
    ReadAcls();
    while (ReadNode()) continue;
    if (!ReadSeal()) {
      if (!stream_.status().ok()) return stream_.status();
      return absl::DataLossError(complete_ ? "checksum mismatch" : "it is truncated or corrupt");
    }
    ReadTrailer();
    return std::move(snapshot_);
  }

 private:
  // After the end of the input, complete_ is false and every field is zero or empty.
  std::string_view Take(size_t size) {
    const std::string_view bytes = complete_ ? stream_.Read(size) : std::string_view();
    complete_ = complete_ && bytes.size() == size;
    checksum_ = Adler32(bytes, checksum_);
    return complete_ ? bytes : std::string_view();
  }
  int32_t Int() { return JuteReader(Take(4)).Int(); }
  int64_t Long() { return JuteReader(Take(8)).Long(); }
  // The bytes are valid until the next field is read.
  std::optional<std::string_view> Buffer() {
    const int32_t size = Int();
    if (size < -1) complete_ = false;
    return size < 0 ? std::nullopt : std::optional(Take(static_cast<size_t>(size)));
  }

  void ReadAcls() {
    for (int32_t acls = Int(); acls > 0 && complete_; --acls) {
      const int64_t key = Long();
      const int32_t entries = Int();
      std::string bytes;
      kv::tree::PutInt(bytes, entries);
      for (int32_t left = entries; left > 0 && complete_; --left) {
        kv::tree::PutInt(bytes, Int());
        kv::tree::PutBuffer(bytes, Buffer());
        kv::tree::PutBuffer(bytes, Buffer());
      }
      JuteReader in(bytes);
      acls_[key] = kv::tree::StoreAcl(kv::tree::ReadAcl(in));
    }
  }

  // Returns false after the last node.
  bool ReadNode() {
    const std::string path(Buffer().value_or(""));
    if (!complete_ || path == "/") return false;
    SourceNode node;
    node.SetData(Buffer());
    kv::tree::NodeRecord& record = node.record;
    const auto acl = acls_.find(Long());
    node.lacks_acl = acl == acls_.end();
    if (!node.lacks_acl) record.acl = acl->second;
    for (int64_t* field : {&record.czxid, &record.mzxid, &record.ctime, &record.mtime}) {
      *field = Long();
    }
    for (int32_t* field : {&record.version, &record.creates, &record.aversion}) *field = Int();
    SetOwner(Long(), record);
    record.pzxid = Long();
    // The mzxid of the configuration is its version, which need not be a transaction.
    if (path != "/zookeeper/config") Saw(std::max({record.czxid, record.mzxid, record.pzxid}));
    snapshot_.tree.Put(path.empty() ? "/" : path, std::move(node));
    return true;
  }

  bool ReadSeal() {
    const uint32_t expected = checksum_;
    const bool matches = Long() == expected;
    return Take(5) == std::string_view("\0\0\0\1/", 5) && matches;
  }

  // Each optional part begins with the zxid at which the snapshot was finished, and has its own
  // seal. The nodes are valid without them.
  void ReadTrailer() {
    constexpr int32_t kDigestVersion = 2;
    const int64_t zxid = Long();
    const uint32_t expected = checksum_;
    const int32_t next = Int();  // the version of a digest, or the upper half of a seal
    if (next == kDigestVersion) {
      Long();
      if (ReadSeal()) Saw(zxid);
    } else if (next == 0 && static_cast<uint32_t>(Int()) == expected && complete_) {
      Saw(zxid);
    }
  }

  void Saw(int64_t zxid) { snapshot_.newest_zxid = std::max(snapshot_.newest_zxid, zxid); }

  FileStream stream_;
  bool complete_ = true;
  uint32_t checksum_ = Adler32("");
  std::map<int64_t, std::string> acls_ = {{kOpenAclKey, ""}};
  SourceSnapshot snapshot_;
};

}  // namespace

absl::StatusOr<SourceSnapshot> ReadSnapshot(FileSystem& fs, const std::string& path) {
  return SnapshotReader(fs, path).Run();
}

}  // namespace conclave::server::zkimport
