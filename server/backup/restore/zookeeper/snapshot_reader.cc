#include "server/backup/restore/zookeeper/snapshot_reader.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "server/backup/restore/zookeeper/file_format.h"
#include "server/backup/restore/zookeeper/file_stream.h"

namespace conclave::server::zkimport {
namespace {

using kv::tree::JuteReader;

class SnapshotReader {
 public:
  SnapshotReader(FileSystem& fs, const std::string& path, SourceTree* source)
      : stream_(fs, path), tree_(*source) {}

  absl::StatusOr<int64_t> Run() {
    if (Take(4) != zkfile::kSnapshotMagic && complete_) {
      return absl::DataLossError("it is not a snapshot");
    }
    if (Int() != zkfile::kSnapshotVersion && complete_) {
      return absl::DataLossError("its format version is not 2");
    }
    Long();  // the database's ID
    for (int32_t sessions = Int(); sessions > 0 && complete_; --sessions) {
      tree_.AddSession(Long());
      Int();  // the timeout
    }
    ReadAcls();
    while (ReadNode()) continue;
    if (!ReadSeal()) {
      if (!stream_.status().ok()) return stream_.status();
      if (too_long_) return absl::DataLossError("it is corrupt, or has a field above 64 MiB");
      return absl::DataLossError(complete_ ? "checksum mismatch" : "it is truncated or corrupt");
    }
    ReadTrailer();
    return newest_zxid_;
  }

 private:
  // After the end of the input, complete_ is false and every field is zero or empty.
  std::string_view Take(size_t size) {
    CheckLength(size);
    const std::string_view bytes = complete_ ? stream_.Read(size) : std::string_view();
    complete_ = complete_ && bytes.size() == size;
    checksum_ = Adler32(bytes, checksum_);
    return complete_ ? bytes : std::string_view();
  }
  void CheckLength(size_t size) {
    if (size <= zkfile::kFieldBytesMax) return;
    too_long_ = true;
    complete_ = false;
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
        CheckLength(bytes.size());
      }
      if (!complete_) return;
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
    zkfile::SetOwner(Long(), record);
    record.pzxid = Long();
    // The mzxid of the configuration is its version, which need not be a transaction.
    if (path != "/zookeeper/config") Saw(std::max({record.czxid, record.mzxid, record.pzxid}));
    tree_.Put(path.empty() ? "/" : path, std::move(node));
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

  void Saw(int64_t zxid) { newest_zxid_ = std::max(newest_zxid_, zxid); }

  FileStream stream_;
  SourceTree& tree_;
  bool complete_ = true;
  bool too_long_ = false;
  uint32_t checksum_ = Adler32("");
  std::map<int64_t, std::string> acls_ = {{zkfile::kOpenAclKey, ""}};
  int64_t newest_zxid_ = 0;
};

}  // namespace

absl::StatusOr<int64_t> ReadSnapshot(FileSystem& fs, const std::string& path, SourceTree& source) {
  return SnapshotReader(fs, path, &source).Run();
}

}  // namespace conclave::server::zkimport
