// Tests only: a cluster that is a list of revisions, and a store in memory. Both fail on request.
// Nothing here waits or reads a clock.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/proto/raise_marker.h"
#include "server/backup/agent/object_store.h"
#include "server/backup/agent/source.h"

namespace conclave::backup {

class MemoryStore : public ObjectStore {
 public:
  std::map<std::string, std::string> objects;
  std::function<bool()> fails = [] { return false; };  // a failed write may take effect
  std::function<absl::Status(const std::string& key)> admit = [](auto&) {
    return absl::OkStatus();
  };

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    if (fails()) return absl::UnavailableError("before the put");
    if (absl::Status s = admit(key); !s.ok()) return s;
    objects[key] = bytes;
    return fails() ? absl::UnavailableError("after the put") : absl::OkStatus();
  }
  absl::StatusOr<std::string> Get(const std::string& key) override {
    if (!objects.contains(key)) return absl::NotFoundError(key);
    return objects.at(key);
  }
  absl::Status Remove(const std::string& key) override {
    if (fails()) return absl::UnavailableError("before the removal");
    objects.erase(key);
    return absl::OkStatus();
  }
  absl::Status List(Visit visit) override {
    for (const auto& [key, bytes] : objects) visit(key, bytes.size());
    return absl::OkStatus();
  }
};

// The records of a snapshot's bucket "key", by their revision keys.
using Records = std::map<std::string, std::string>;

struct ModelCluster {
  uint64_t id = 0xc1;
  std::vector<std::vector<mvccpb::Event>> history = {{}, {}};  // by revision
  int64_t compacted = 0;
  std::map<uint64_t, int64_t> lease_ttls;
  conclavepb::BackupAuth auth;
  std::function<bool()> fails = [] { return false; };
  bool stalled = false;  // watches deliver nothing

  int64_t revision() const { return std::ssize(history) - 1; }

  // Commits one revision. An empty value deletes its key.
  void Write(const std::map<std::string, std::string>& changes, int64_t lease = 0) {
    history.emplace_back();
    for (const auto& [key, value] : changes) {
      mvccpb::Event& event = history.back().emplace_back();
      event.set_type(value.empty() ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
      event.mutable_kv()->set_key(key);
      event.mutable_kv()->set_value(value);
      event.mutable_kv()->set_mod_revision(revision());
      event.mutable_kv()->set_lease(value.empty() ? 0 : lease);
    }
  }

  // Raises the revision to `target`, as a server does.
  void Raise(int64_t target) {
    const std::string previous = std::to_string(revision());
    history.resize(target - 1);
    Write({{kv::kRaiseMarkerKey, previous}});
    Write({{kv::kRaiseMarkerKey, ""}});
  }

  // Adds a user. Names must ascend.
  void AddUser(const std::string& name) {
    auth.add_users()->set_name(name);
    auth.set_revision(auth.revision() + 1);
  }

  // Returns the live keys at a revision.
  Records At(int64_t last) const {
    std::map<std::string, std::pair<std::string, std::string>> live;
    for (int64_t main = 2; main <= last; ++main) {
      for (int64_t sub = 0; sub < std::ssize(history[main]); ++sub) {
        const mvccpb::KeyValue& record = history[main][sub].kv();
        live.erase(record.key());
        if (record.value().empty()) continue;
        kv::AppendRevisionKey({.revision = {main, sub}}, live[record.key()].first);
        live[record.key()].second = record.SerializeAsString();
      }
    }
    Records records;
    for (const auto& [key, record] : live) records.insert(record);
    return records;
  }
};

// A connection to the model. A watch response has three events at most, so it splits revisions.
class ModelSource : public Source {
 public:
  explicit ModelSource(const ModelCluster& cluster) : cluster_(cluster) {}

  absl::StatusOr<Checkpoint> Check(const conclavepb::BackupCheckpointRequest& request) override {
    if (cluster_.fails()) return absl::UnavailableError("no leader");
    Checkpoint checkpoint;
    checkpoint.set_cluster_id(cluster_.id);
    checkpoint.set_revision(cluster_.revision());
    checkpoint.set_auth_version(VersionOf(cluster_.auth) + 2);  // never 0
    if (checkpoint.auth_version() != request.known_auth_version())
      *checkpoint.mutable_auth() = Auth();
    for (const int64_t lease : request.leases()) {
      const auto found = cluster_.lease_ttls.find(lease);
      checkpoint.add_lease_ttls(found == cluster_.lease_ttls.end() ? 0 : found->second);
    }
    return checkpoint;
  }

  void Watch(int64_t revision) override { next_ = {.main = revision, .sub = 0}; }
  void CloseWatch() override {}

  absl::StatusOr<std::optional<etcdserverpb::WatchResponse>> Next(
      std::chrono::milliseconds) override {
    if (cluster_.fails()) return absl::UnavailableError("connection lost");
    etcdserverpb::WatchResponse response;
    response.mutable_header()->set_cluster_id(cluster_.id);
    if (next_.main < cluster_.compacted) {
      response.set_compact_revision(cluster_.compacted);
      return std::optional(response);
    }
    while (!cluster_.stalled && next_.main <= cluster_.revision() && response.events_size() < 3) {
      const std::vector<mvccpb::Event>& events = cluster_.history[next_.main];
      if (!events.empty()) *response.add_events() = events[next_.sub++];
      if (next_.sub == std::ssize(events)) next_ = {.main = next_.main + 1, .sub = 0};
    }
    response.set_fragment(next_.sub != 0);
    if (response.events_size() == 0) return std::optional<etcdserverpb::WatchResponse>();
    return std::optional(response);
  }

  absl::Status Snapshot(ByteSink sink) override {
    const SnapshotOutline outline{.revision = cluster_.revision(),
                                  .record_bytes = 1 << 15,
                                  .lease_ttls = cluster_.lease_ttls,
                                  .auth = Auth()};
    SnapshotWriter writer(outline, sink);
    for (const auto& [key, record] : cluster_.At(cluster_.revision())) {
      if (absl::Status s = writer.Add(key, record); !s.ok()) return s;
    }
    return writer.Finish();
  }

 private:
  conclavepb::BackupAuth Auth() const {
    conclavepb::BackupAuth auth = cluster_.auth;
    auth.set_revision(auth.revision() + 1);
    return auth;
  }

  const ModelCluster& cluster_;
  kv::Revision next_;
};

}  // namespace conclave::backup
