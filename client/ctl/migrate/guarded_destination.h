// The cluster that migrate writes to. Each transaction has the conditions that no other migrate
// has begun, and that nobody else has changed its keys: clients that were switched are never
// overwritten, and an attempt whose answer was lost is never carried out late. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/ctl/mirror/batched_writer.h"
#include "client/ctl/mirror/tree_keys.h"
#include "conclave/client.h"
#include "conclave/watch.h"
#include "kvstore/proto/raise_marker.h"

namespace conclave::ctl {

// There while a migration has not ended.
inline constexpr char kMarkerKey[] = "conclave/migration";
// Lists the users and roles that were copied, until the migration ends.
inline constexpr char kCopiedNamesKey[] = "conclave/migration/users";

// Returns true for the keys in which migrate keeps its own state, and for the marker of its
// raises. They are never copied.
inline bool IsMigrationKey(const std::string& key) {
  return key == kMarkerKey || key == kCopiedNamesKey || key == kv::kRaiseMarkerKey;
}

// Thrown: clients use the destination.
struct Switched {
  std::string how;
};

class GuardedDestination : public BatchedWriter {
 public:
  // `check` as in Patience.
  GuardedDestination(Client client, std::function<void()> check);

  // Sets the marker. Throws Failure if there are keys that no migration from this source has left
  // unfinished, unless they may be replaced.
  void Begin(std::uint64_t source_cluster, const std::string& source_endpoints, bool replace);
  // Removes the marker and kCopiedNamesKey.
  void End();

  // Returns the value of kCopiedNamesKey, which an interrupted migration may have written.
  const std::string& copied_names() const { return copied_names_; }
  // Writes kCopiedNamesKey, unless End was called. Throws like Flush.
  void SetCopiedNames(std::string names);

  // Throws Switched if anybody else has written since this process last did.
  void LookForOthers();
  // Leases with which keys went since the last call.
  std::vector<std::int64_t> TakeEnded() { return std::exchange(ended_, {}); }

  // From now on the range of the ZooKeeper tree is neither compared nor written, because the
  // cluster `name` has a tree. Warns once.
  void LeaveOutTree(std::string_view name);
  bool leaves_out_tree() const { return leaves_out_tree_; }
  // Returns true for a key that the migration ignores in both clusters.
  bool IsLeftOut(const std::string& key) const {
    return IsMigrationKey(key) || (leaves_out_tree_ && IsInTreeRange(key));
  }

  const Client& client() const { return client_; }
  // Returns the destination's newest revision that this process has seen.
  std::int64_t revision() const { return revision_; }

 private:
  void Commit(const std::vector<Write>& writes) override;
  // Returns the first keys that match `filter`, without those of a tree that is left out.
  std::vector<std::string> FirstKeys(wire::RangeRequest filter) const;
  void CheckUnused(const wire::KeyValue& marker) const;
  void CommitAlone(const Write& write);
  std::vector<Write> WithoutEndedLeases(std::vector<Write> writes);
  wire::TxnRequest Guarded(const std::vector<Write>& writes, const std::string& marker) const;
  wire::TxnResponse Try(const wire::TxnRequest& request) const;
  void Advance(std::int64_t revision);
  void JudgeRevisionsTo(std::int64_t last);
  void Judge(const Event& event);
  std::string NextMarker();

  const Client client_;
  const std::function<void()> check_;
  const std::string run_;  // this process, among all that write such markers
  std::string source_;     // how the marker names it
  std::int64_t writes_ = 0;
  std::string marker_;  // empty after End
  std::string copied_names_;
  std::int64_t revision_ = 0;  // all up to it is known
  std::string written_alone_;  // the last key without conditions
  std::vector<std::int64_t> ended_;
  bool leaves_out_tree_ = false;
};

}  // namespace conclave::ctl
