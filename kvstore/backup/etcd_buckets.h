// What the buckets of etcd's store are called, and the keys in them that have a name or a form
// (docs/internals/etcd/etcd-v3-snapshot-file.md sections 4 and 5). Numbers in them are big-endian.
// Pure functions, any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

inline constexpr std::string_view kKeyBucket = "key";    // by revision: all keys and their history
inline constexpr std::string_view kMetaBucket = "meta";  // must be there
inline constexpr std::string_view kLeaseBucket = "lease";  // id as eight bytes -> leasepb.Lease
inline constexpr std::string_view kAlarmBucket = "alarm";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kUserBucket = "authUsers";  // name -> authpb.User
inline constexpr std::string_view kRoleBucket = "authRoles";  // name -> authpb.Role

// In "meta": revisions in the form of keys of "key". A compaction that is scheduled and not
// finished is run when etcd starts.
inline constexpr std::string_view kScheduledCompactionKey = "scheduledCompactRev";
inline constexpr std::string_view kFinishedCompactionKey = "finishedCompactRev";
inline constexpr std::string_view kStorageVersionKey = "storageVersion";  // since 3.6: "3.6.0"
// Not in etcd: the ID of the cluster that the data is from, in hexadecimal. Only releases with the
// slow clock (kvstore/revision_clock.h) write it.
inline constexpr std::string_view kSourceClusterKey = "conclaveCluster";
// Not in etcd: the conclavepb.ClusterHistory that a restore of the file replaces.
inline constexpr std::string_view kSourceHistoryKey = "conclaveHistory";
// In "auth": a byte, and eight.
inline constexpr std::string_view kAuthEnabledKey = "authEnabled";
inline constexpr std::string_view kAuthRevisionKey = "authRevision";

// A key of "key": main revision, '_', sub-revision, and 't' if the key was deleted.
inline constexpr size_t kRevisionKeyBytes = 17;

struct RevisionKey {
  Revision revision;
  bool is_delete = false;
};

inline void AppendRevisionKey(const RevisionKey& key, std::string& out) {
  AppendOrdered64(static_cast<uint64_t>(key.revision.main), out);
  out.push_back('_');
  AppendOrdered64(static_cast<uint64_t>(key.revision.sub), out);
  if (key.is_delete) out.push_back('t');
}
// nullopt if it is none.
inline std::optional<RevisionKey> ParseRevisionKey(std::string_view bytes) {
  const bool is_delete = bytes.size() == kRevisionKeyBytes + 1 && bytes.back() == 't';
  if (!is_delete && bytes.size() != kRevisionKeyBytes) return std::nullopt;
  if (bytes[8] != '_') return std::nullopt;
  const Revision revision = {static_cast<int64_t>(LoadOrdered64(bytes.data())),
                             static_cast<int64_t>(LoadOrdered64(bytes.data() + 9))};
  return RevisionKey{revision, is_delete};
}

}  // namespace conclave::kv
